/**
 * Message: a command in memory of its own, on its way through middleware.
 *
 * Middleware sees `(redacted)` in place of each password. Wherever it passes that word on, the password is put back.
 */
import { asBuffer, encodeUtf8, stringOfBytes } from '../../../base';
import { commands, findKeys, FLAG_READONLY, KeyPositions, resolve, type CommandSpec } from '../../../commands';
import { User } from '../../../parts/acl';
import { REDACTED, secretPositions } from '../../../parts/sessions';
import { Tenant } from '../../../parts/tenants';
import {
  BatchedCommand,
  checkWords,
  CommandParser,
  encodeCommand,
  NO_LIMITS,
  type CommandArgument,
  type ReceivedCommand,
} from '../../../resp';
import { isScript } from '../servers/outcomes';
import { proxySettings } from '../settings';
import { TENANT, type Command, type CommandChange } from './middleware';
import { nestedOwner, type Owner } from './tenants/limits';

export type Caller = Pick<Command, 'client' | 'database' | 'inTransaction' | 'protocol' | 'user'>;

/** Middleware may add commands. Other characters could make a name look like that of a known command. */
const OWN_NAME = /^[\w.:-]{1,64}$/;
/** Middleware does not get these. They decide how the replies of other commands arrive, or come from a proxy or a load balancer. */
const IS_RESERVED = commands.all.map(({ name }) =>
  /^(?:MULTI|EXEC|DISCARD|RESET|QUIT|CLIENT REPLY|PROXY CARD|PROXY CLIENTS|PROXY READY)$/.test(name),
);
const USES_CONNECTION = commands.all.map(
  ({ family, name }) =>
    family === 'transactions' ||
    (family === 'connection' && name !== 'PING' && name !== 'ECHO') ||
    /SUBSCRIBE$|^(?:MONITOR|READONLY|READWRITE|PROXY READ)/.test(name),
);

/** What middleware has added to a command, and what the commands inherit that later middleware makes of it. */
export interface Limits {
  /** Lines of ACL LIST for its scripts. */
  readonly rules: string;
  /** Null unless it is transparent. */
  readonly tenant: Tenant | null;
  /** It has all prefixes together. */
  readonly owner: Owner | null;
  /** Whether the rules of the client's user do not apply. */
  readonly isOfGateway: boolean;
}

/** A data node must know whose scripts these load. */
export const LOADS_SCRIPTS: ReadonlySet<string> = new Set(['SCRIPT LOAD', 'SCRIPT EXISTS']);
const NO_RULES: Limits = { rules: '', tenant: null, owner: null, isOfGateway: false };
/** `next` refuses a change of any other field of a command, because that would have no effect. */
const CHANGEABLE = ['name', 'args', 'keys', 'scriptRules'];

const parser = new CommandParser(NO_LIMITS);
/** It only tells which settings are secret. */
const declared = proxySettings();
const positions = new KeyPositions();
/** The word for which each `(redacted)` stands. */
const passwords = new WeakMap<object, Uint8Array>();
const checkedLimits = new WeakMap<readonly string[], string>();

export class Message {
  readonly bytes: BatchedCommand;
  readonly spec: CommandSpec | null;
  /** Null if the proxy will refuse the command for its form. */
  readonly name: string | null;
  /** The positions of the keys among all words. */
  readonly keyPositions: number[] = [];

  constructor(
    command: ReceivedCommand,
    readonly limits = NO_RULES,
  ) {
    this.bytes = BatchedCommand.copyOf(command);
    this.spec = resolve(commands, command);
    this.name = nameOf(this.spec, command);
    const count = this.spec === null || this.name === null ? 0 : findKeys(this.spec, command, positions);
    for (let i = 0; i < count; i++) this.keyPositions.push(positions.positions[i]);
  }

  static of(words: readonly CommandArgument[], limits = NO_RULES): Message {
    const bytes = encodeCommand(checkWords(words));
    parser.feed(bytes, 0, bytes.length);
    parser.next();
    const message = new Message(parser, limits);
    // The parser lets go of the bytes when it finds their end.
    parser.next();
    return message;
  }

  /** See `ClientState.scriptLimits`. @param ownerLine that of the tenant's ScriptLimit */
  scriptLimitsWith(ownerLine: string): string {
    const { limits, spec } = this;
    const mayLoad = spec !== null && (isScript(spec) || LOADS_SCRIPTS.has(spec.name));
    return limits.rules + (mayLoad && limits.owner !== null ? (limits.tenant?.callerLine ?? '') + ownerLine : '');
  }

  get isReserved(): boolean {
    return this.spec !== null && IS_RESERVED[this.spec.id];
  }

  /** Whether it reads or changes the state of the client's connection. */
  get usesConnection(): boolean {
    return this.spec !== null && USES_CONNECTION[this.spec.id];
  }

  get isWrite(): boolean {
    const { spec } = this;
    return spec !== null && mayWrite(spec);
  }

  /** The message must have a name. */
  describe({ client, database, inTransaction, protocol, user }: Caller): Command {
    const { argc, buffer, starts, ends } = this.bytes;
    const name = this.name!;
    const first = name.includes(' ') ? 2 : 1;
    const args: Buffer[] = [];
    for (let i = first; i < argc; i++) args.push(asBuffer(buffer).subarray(starts[i], ends[i]));
    for (const at of this.secrets) {
      const placeholder = Buffer.from(REDACTED);
      passwords.set(placeholder, args[at - first]);
      args[at - first] = placeholder;
    }
    const keys = this.keyPositions.map((at) => args[at - first]);
    // A change in place would be ignored, so it must fail.
    Object.freeze(args);
    Object.freeze(keys);
    const command = { name, args, keys, isWrite: this.isWrite, inTransaction, user, database, protocol, client };
    return Object.freeze(this.limits.owner === null ? command : { ...command, prefix: this.limits.owner.text });
  }

  /** Makes a message of words that middleware has given while it had this one. */
  successor(words: readonly CommandArgument[], limits = this.limits): Message {
    const { bytes, secrets } = this;
    if (secrets.length === 0) return Message.of(words, limits);
    const inOrder = secrets.map((at) => bytes.buffer.subarray(bytes.starts[at], bytes.ends[at]));
    const restored = words.map((word) => {
      if (String(word) !== REDACTED) return word;
      // Middleware may have turned the words into texts. Then only their order tells them apart.
      const next = inOrder.shift();
      return passwords.get(word as object) ?? next ?? word;
    });
    return Message.of(restored, limits);
  }

  private get secrets(): readonly number[] {
    return this.spec === null ? [] : secretPositions(this.spec, this.bytes, declared);
  }

  /** @param command its description */
  changed(command: Command, change: CommandChange | readonly CommandArgument[]): Message {
    if (Array.isArray(change)) return this.successor(change as CommandArgument[]);
    if (typeof change !== 'object') throw new TypeError('next() takes a command, or an array of words');
    for (const [field, value] of Object.entries(change))
      if (!CHANGEABLE.includes(field) && value !== command[field as keyof Command])
        throw new TypeError(
          `next() cannot change \`${field}\`${field === 'user' ? '; the option `login` decides that' : ''}`,
        );
    const { args = command.args, keys = command.keys, name = command.name, scriptRules } = change as CommandChange;
    const words = [...name.split(' '), ...args];
    if (keys !== command.keys) {
      const { keyPositions } = args === command.args && name === command.name ? this : Message.of(words);
      if (keys.length !== keyPositions.length) throw new TypeError('`keys` needs one name for each key of the command');
      for (const [i, at] of keyPositions.entries()) words[at] = keys[i];
    }
    const { isOfGateway, owner, rules, tenant: inner } = this.limits;
    const added = (change as { [TENANT]?: Tenant & Owner })[TENANT];
    const outer = added?.isTransparent === true ? added : null;
    return this.successor(words, {
      rules: rules + (scriptRules === undefined ? '' : limitOf(scriptRules)),
      tenant: inner !== null && outer !== null ? new Tenant(outer.text + inner.text, true) : (outer ?? inner),
      owner: added === undefined ? owner : nestedOwner(owner, added),
      isOfGateway,
    });
  }
}

function nameOf(spec: CommandSpec | null, { argc, buffer, starts, ends }: ReceivedCommand): string | null {
  if (spec === null) {
    const name = stringOfBytes(buffer, starts[0], Math.min(ends[0], starts[0] + 100));
    return OWN_NAME.test(name) ? name.toUpperCase() : null;
  }
  const isKnown = spec.subcommands === null || argc === 1;
  return isKnown && argc >= spec.argcMin && argc <= spec.argcMax ? spec.name : null;
}

function limitOf(rules: readonly string[]): string {
  if (!checkedLimits.has(rules)) {
    const user = new User('gateway');
    const error = user.change(rules.map((rule) => encodeUtf8(rule)));
    if (error !== null) throw new TypeError(`a script cannot be limited by the rule '${error.rule}'`);
    checkedLimits.set(rules, `\n${String(user)}`);
  }
  return checkedLimits.get(rules)!;
}

/** A script counts as a write unless its command is read-only. */
export function mayWrite(spec: CommandSpec): boolean {
  return spec.isWrite || (isScript(spec) && (spec.flags & FLAG_READONLY) === 0);
}
