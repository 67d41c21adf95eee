/**
 * What gateways and data nodes must agree on about the limits of tenants: the refusals, and how a limit reaches a node.
 *
 * The code of a refusal says what has happened. After OVERLIMIT and OOM the command has changed nothing. After INTERRUPTED
 * a script has written, and those writes stay.
 */

export const LIMIT_NAMES = ['bytes', 'connections', 'perSecond', 'requestBytes', 'scriptMs'] as const;
export type LimitName = (typeof LIMIT_NAMES)[number];

/** What SLOTCACHE TENANTS takes in place of a limit of bytes. */
export const ONLY_COUNTED = 0;
export const IDLE = -1;
export const REMOVED = -2;

const NAMED_LIMIT = /^-?[A-Z]+ the limit '(\w+)' of this tenant/;
const SCRIPT_PAUSE = /^-?OVERLIMIT the limit 'scriptMs' of this tenant .* try again in (\d+) ms/;
/** A data node of 0.6.0 does not know the last part, and so never ends such a script. */
const CALLER_NAME = /^limit:(\d+):(\w+):((?:[\da-f]{2})+)$/;

/** @param rest continues the sentence "the limit … of this tenant" */
export function overLimit(name: LimitName, rest: string, code = name === 'bytes' ? 'OOM' : 'OVERLIMIT'): string {
  return `${code} the limit '${name}' of this tenant ${rest}`;
}

/** The same refusal for a script that has written. */
export function interrupted(refusal: string): string {
  return `${refusal.replace(/^\w+/, 'INTERRUPTED')}; the earlier writes of the script stay.`;
}

/** The limit that an error reply names; null if it is no refusal of this kind. */
export function limitIn(error: string): LimitName | null {
  const name = NAMED_LIMIT.exec(error)?.[1];
  return LIMIT_NAMES.find((each) => each === name) ?? null;
}

export function scriptPause(waitMs: number): string {
  return overLimit('scriptMs', `gives others a turn after a long script; try again in ${Math.ceil(waitMs)} ms`);
}

/** The time in an error of `scriptPause`; null for any other. */
export function scriptPauseIn(error: string): number | null {
  const text = SCRIPT_PAUSE.exec(error)?.[1];
  return text === undefined ? null : Number(text);
}

/** Whose scripts follow on a connection to a data node, and how long each may run. */
export class ScriptLimit {
  /** The scripts of a tenant may take so much time in a row before others get a turn. */
  static readonly BURST_MS = 30;

  /**
   * @param owner the prefix of the tenant, in hexadecimal digits
   * @param isStrict whether a script is ended although it has written, and the next one must wait after a long one
   */
  constructor(
    readonly owner: string,
    readonly ms: number,
    readonly isStrict: boolean,
  ) {}

  /** Returns null if this is not the name of a user in a `callerLine`. */
  static ofCaller(name: string): ScriptLimit | null {
    const parts = CALLER_NAME.exec(name);
    return parts && new ScriptLimit(parts[3], Number(parts[1]), parts[2] === '1');
  }

  /** A line for SLOTCACHE CALLER. To an older data node this is a user with all rights, so it changes nothing there. */
  get callerLine(): string {
    return `\nuser limit:${this.ms}:${this.isStrict ? 1 : 'readers'}:${this.owner} ~* &* +@all`;
  }
}
