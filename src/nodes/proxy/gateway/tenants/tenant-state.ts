/**
 * TenantState: what one gateway knows of one tenant. That is its limits, its clients and commands here, and what each group
 * has reported of its keys.
 */
import { sum } from '../../../../base';
import { DELAY_MS_MAX, Rate } from '../../../../parts/acl';
import { LIMIT_NAMES, limitIn, overLimit, ScriptLimit, type LimitName } from '../../../../parts/tenants';
import type { Session } from '../../clients/session';
import { checkedLimits, type Owner, type TenantLimits } from './limits';

/** What a tenant uses. Keys and bytes are those of all groups, and the other counts are those of one gateway. */
export interface TenantUsage {
  readonly prefix: string;
  readonly keys: number;
  readonly bytes: number;
  /** The same bytes, by the number of the group. */
  readonly bytesByGroup: Readonly<Record<number, number>>;
  /** Its keys that were evicted, since the masters began to count. */
  readonly evictedKeys: number;
  readonly connections: number;
  readonly commands: number;
  /** The commands and logins that a limit has refused or interrupted, by the name of that limit. */
  readonly refusals: Readonly<Record<keyof TenantLimits, number>>;
  /** It is empty until the tenant has used this gateway. */
  readonly limits: TenantLimits;
}

/** What the master of a group has reported of a tenant. */
export type Stored = Readonly<Record<'keys' | 'bytes' | 'evictedKeys' | 'removals', number>>;

/** Unless `scriptMs` is given, these two apply only to a script that has written nothing. */
const SCRIPT_MS = 1000;
/** Without any limits, a script is ended only when it is clearly endless. */
const UNLIMITED_SCRIPT_MS = 20_000;
const LIMITS_KEPT_MS = 1000;
const LONGEST = Number.MAX_SAFE_INTEGER;

export class TenantState {
  readonly sessions = new Set<Session>();
  commands = 0;
  readonly refusals: Record<LimitName, number> = {
    bytes: 0,
    connections: 0,
    perSecond: 0,
    requestBytes: 0,
    scriptMs: 0,
  };
  limits: TenantLimits = {};
  /** For SLOTCACHE CALLER. */
  scriptLine = '';
  /** Whether a data node may make one of its scripts wait for the turns of others. */
  takesTurns = false;
  /** When the pause after its last long script at this gateway is over at the latest. */
  turnMs = 0;
  /** When it sent its last command; -Infinity while the data nodes have no limits from this gateway. */
  activeMs = -Infinity;
  /** It resolves when the data nodes know the limit of bytes. Null if no command needs to wait for that. */
  announced: Promise<void> | null = null;
  readonly byGroup = new Map<number, Stored>();
  /** The sums of all groups. While slots move, they stay as they were, or are those of the largest group. */
  readonly stored = { keys: 0, bytes: 0, evictedKeys: 0 };

  private ofLogin: TenantLimits | null = null;
  private limitsMs = -Infinity;
  /** With what the program is asked for the limits. */
  private limitsOf: Owner['limitsOf'] = null;
  private user = '';
  private readonly rate = new Rate();

  constructor(readonly prefix: string) {}

  get usage(): TenantUsage {
    const { byGroup, commands, limits, prefix, refusals, sessions } = this;
    const { bytes, evictedKeys, keys } = this.stored;
    return {
      prefix,
      keys,
      bytes,
      bytesByGroup: Object.fromEntries([...byGroup].flatMap(([id, each]) => (each.keys > 0 ? [[id, each.bytes]] : []))),
      evictedKeys,
      connections: sessions.size,
      commands,
      refusals: { ...refusals },
      limits: { ...limits },
    };
  }

  /** The limit of bytes, as a number that a data node takes. */
  get bytesMax(): number {
    return Math.min(LONGEST / 2, this.limits.bytes ?? Infinity);
  }

  addUpGroups(isMoving: boolean): void {
    const { stored } = this;
    for (const name of ['keys', 'bytes', 'evictedKeys'] as const) {
      const parts = Array.from(this.byGroup.values(), (each) => each[name]);
      stored[name] = isMoving ? Math.max(stored[name], ...parts) : sum(parts);
    }
  }

  /** The newest login decides for all connections of the tenant. */
  loggedIn(limits: TenantLimits | null): void {
    if (limits === null && this.ofLogin === null) return;
    this.ofLogin = limits;
    this.limitsMs = -Infinity;
  }

  /** Must be called before each command. */
  noteUse({ limitsOf }: Owner, user: string, nowMs: number): void {
    this.limitsOf = limitsOf;
    this.user = user;
    this.activeMs = nowMs;
  }

  /** An operator has removed the tenant, at this gateway or at another. */
  removed(): void {
    for (const session of this.sessions) session.kill();
    this.commands = 0;
    for (const name of LIMIT_NAMES) this.refusals[name] = 0;
  }

  /** Asks the program again if the limits are old. Returns whether that of bytes has changed. It throws what the program throws. */
  renewLimits(nowMs: number): boolean {
    if (nowMs - this.limitsMs < LIMITS_KEPT_MS) return false;
    const { bytes } = this.limits;
    const given = this.limitsOf?.({ user: this.user, prefix: this.prefix }) ?? null;
    const hasLimits = given !== null || this.ofLogin !== null;
    this.limits = { ...checkedLimits('the result of limits()', given ?? {}), ...this.ofLogin };
    this.limitsMs = nowMs;
    const ms = Math.min(LONGEST, Math.ceil(this.limits.scriptMs ?? (hasLimits ? SCRIPT_MS : UNLIMITED_SCRIPT_MS)));
    const owner = Buffer.from(this.prefix).toString('hex');
    // Turns cost the pipelining of scripts, and bound nobody's wait while a script that has written may run for ever.
    this.takesTurns = (this.limits.scriptMs ?? Infinity) < Infinity;
    this.scriptLine = new ScriptLimit(owner, ms, this.takesTurns).callerLine;
    return this.limits.bytes !== bytes;
  }

  /** Adds a connection, or returns the error reply. */
  admitClient(session: Session): string | null {
    const { connections = Infinity } = this.limits;
    if (this.sessions.size >= connections) return overLimit('connections', `is ${connections}`);
    this.sessions.add(session);
    return null;
  }

  /** How long the next command must wait for the rate. */
  waitMs(nowMs: number): number {
    return this.rate.waitMs(this.limits.perSecond ?? Infinity, nowMs);
  }

  /** The error reply to a command of this size that would have to wait for so long; else null. */
  refusalOf(bytes: number, waitMs: number): string | null {
    const { perSecond, requestBytes = Infinity } = this.limits;
    if (bytes > requestBytes) return overLimit('requestBytes', `is ${requestBytes}, and the request has ${bytes}`);
    // A sum of fractional times may be a little above its exact value.
    if (Math.round(waitMs) <= DELAY_MS_MAX) return null;
    return overLimit('perSecond', `is ${perSecond}, and the command would wait for over ${DELAY_MS_MAX} ms`);
  }

  /** @param isFree the rate does not apply to the command */
  countCommand(isFree: boolean, nowMs: number): void {
    const { perSecond = Infinity } = this.limits;
    if (perSecond < Infinity && !isFree) this.rate.take(perSecond, nowMs);
    this.commands++;
  }

  /** Must be called with the time that the reply to a script, or to a transaction with scripts, has taken. */
  noteScript(elapsedMs: number, nowMs: number): void {
    if (!this.takesTurns || elapsedMs <= ScriptLimit.BURST_MS) return;
    this.turnMs = Math.max(this.turnMs, nowMs + Math.min(elapsedMs, this.limits.scriptMs!));
  }

  /** Must be called with each error that a client of the tenant gets. */
  noteError(text: string): void {
    const name = limitIn(text);
    if (name !== null) this.refusals[name]++;
  }
}
