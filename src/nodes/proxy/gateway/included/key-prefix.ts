/**
 * keyPrefix: confines each tenant to the keys and channels that begin with its prefix.
 *
 * A command passes only if it has keys, or is listed here. So a command that is added to the catalogue later is refused
 * until somebody has thought about it.
 */
import { CacheError } from '../../../../base';
import { CATEGORY_READ, CATEGORY_WRITE, commands } from '../../../../commands';
import { ReplyError, type Reply } from '../../../../resp';
import type { Command, CommandChange, Middleware } from '../middleware';

/** These show nothing of other tenants, and change nothing for them. */
const HARMLESS = new RegExp(
  '^(?:AUTH|ECHO|HELLO|PING|SELECT|TIME|UNWATCH|WAIT|WAITAOF|ASKING|READONLY|READWRITE|COMMAND.*|.* HELP|' +
    'ACL WHOAMI|SCRIPT (?:LOAD|EXISTS)|CLUSTER (?:INFO|NODES|SHARDS|SLOTS)|PROXY READ-YOUR-WRITES|' +
    'CLIENT (?:CACHING|CAPA|[GS]ETNAME|GETREDIR|ID|INFO|NO-EVICT|NO-TOUCH|SETINFO|TRACKINGINFO))$',
);
const NEVER = /^(?:MIGRATE|PFDEBUG|DEBUG )/;
/** Clients ask for these when they connect. The others count the keys and commands of all tenants. */
const INFO_SECTIONS = ['server', 'persistence', 'replication', 'cluster'];
const SCRIPT_COMMANDS = [
  ...'+@read +@write -migrate -pfdebug +publish +spublish +echo +ping +select +time'.split(' '),
  ...commands.all
    .filter(({ categories }) => (categories & (CATEGORY_READ | CATEGORY_WRITE)) !== 0)
    .filter(({ firstKey, movableKeys, subcommands }) => firstKey === 0 && !movableKeys && subcommands === null)
    .map(({ lowerCaseName }) => `-${lowerCaseName.replace(' ', '|')}`),
];

class Tenant {
  readonly prefix: Buffer;
  readonly scriptRules: readonly string[];
  private readonly pattern: Buffer;

  constructor(readonly text: string) {
    const escaped = text.replaceAll(/[*?[\]\\]/g, '\\$&');
    this.prefix = Buffer.from(text);
    this.pattern = Buffer.from(escaped);
    this.scriptRules = [`~${escaped}*`, `&${escaped}*`, ...SCRIPT_COMMANDS];
  }

  readonly add = (name: Buffer): Buffer => Buffer.concat([this.prefix, name]);
  readonly addToPattern = (pattern: Buffer = Buffer.from('*')): Buffer => Buffer.concat([this.pattern, pattern]);
  readonly strip = (name: Reply): Reply => without(this.prefix, name);
  readonly stripAll = (names: Reply): Reply => (Array.isArray(names) ? names.map(this.strip) : names);
  readonly stripFirst = (reply: Reply): Reply =>
    Array.isArray(reply) ? reply.map((each, i) => (i === 0 ? this.strip(each) : each)) : reply;

  stripPush([type, first, ...rest]: readonly Reply[]): Reply[] {
    const kind = (type as Buffer).toString();
    if (kind === 'invalidate') return [type, this.stripAll(first)];
    if (kind === 'pmessage') return [type, without(this.pattern, first), this.strip(rest[0]), rest[1]];
    return [type, without(kind.startsWith('p') ? this.pattern : this.prefix, first), ...rest];
  }
}

interface Rule {
  /** Returns null if the command cannot be confined. Without this function, only the keys get the prefix. */
  change?(command: Command, tenant: Tenant): CommandChange | null;
  reply?(reply: Reply, tenant: Tenant): Reply;
}

const RULES_BY_NAMES: Readonly<Record<string, Rule>> = {
  'BLPOP, BRPOP, BZPOPMIN, BZPOPMAX, LMPOP, BLMPOP, ZMPOP, BZMPOP': {
    reply: (reply, { stripFirst }) => stripFirst(reply),
  },
  'XREAD, XREADGROUP': {
    reply(reply, { strip, stripFirst }) {
      if (reply instanceof Map) return new Map([...reply].map(([key, entries]) => [strip(key), entries]));
      return Array.isArray(reply) ? reply.map(stripFirst) : reply;
    },
  },
  'KEYS, PUBSUB CHANNELS, PUBSUB SHARDCHANNELS': {
    change: ({ args: [pattern, ...rest] }, { addToPattern }) => ({ args: [addToPattern(pattern), ...rest] }),
    reply: (reply, { stripAll }) => stripAll(reply),
  },
  SCAN: {
    // Each option has one value, and the last MATCH counts.
    change({ args: [cursor, ...options] }, { addToPattern }) {
      const own = options.map((word, i) =>
        i % 2 === 1 && isWord(options[i - 1], 'MATCH') ? addToPattern(word) : word,
      );
      const areKnown = options.every((word, i) => i % 2 === 1 || isWord(word, 'MATCH', 'COUNT', 'TYPE'));
      return areKnown ? { args: [cursor, 'MATCH', addToPattern(), ...own] } : null;
    },
    reply: (reply, { stripAll }) => (Array.isArray(reply) ? reply.map(stripAll) : reply),
  },
  'SORT, SORT_RO': { change: confineSort },
  'EVAL, EVAL_RO, EVALSHA, EVALSHA_RO, FCALL, FCALL_RO': {
    change: ({ keys }, { add, scriptRules }) => ({ keys: keys.map(add), scriptRules }),
  },
  PUBLISH: { change: ({ args: [channel, message] }, { add }) => ({ args: [add(channel), message] }) },
  'SUBSCRIBE, UNSUBSCRIBE, SSUBSCRIBE, SUNSUBSCRIBE': {
    change: ({ args }, { add }) => (args.some(isOfServer) ? null : { args: args.map(add) }),
  },
  'PSUBSCRIBE, PUNSUBSCRIBE': {
    change: ({ args }, { addToPattern }) => (args.some(isOfServer) ? null : { args: args.map(addToPattern) }),
  },
  'PUBSUB NUMSUB, PUBSUB SHARDNUMSUB': {
    change: ({ args }, { add }) => ({ args: args.map(add) }),
    reply: (reply, { stripAll }) => stripAll(reply),
  },
  'CLIENT TRACKING': {
    change: ({ args }) => (args.every((word) => isWord(word, 'ON', 'OFF', 'OPTIN', 'OPTOUT', 'NOLOOP')) ? {} : null),
  },
  INFO: { change: () => ({ args: INFO_SECTIONS }) },
};

const RULES = new Map(
  Object.entries(RULES_BY_NAMES).flatMap(([names, rule]) => names.split(', ').map((name) => [name, rule] as const)),
);

/**
 * Middleware that gives each tenant its own keys and channels, and refuses the commands that would reach beyond them.
 * @param prefixOf returns the prefix for a command, or null to pass it unchanged. No prefix may begin with that of another tenant.
 * @example
 * keyPrefix(({ user }) => `${user}:`);
 */
export function keyPrefix(prefixOf: (command: Command) => string | null): Middleware {
  if (typeof prefixOf !== 'function')
    throw new CacheError('BAD_SETTING', "keyPrefix() takes a function, such as ({ user }) => user + ':'");
  const tenants = new WeakMap<Command['client'], Tenant>();
  const listeners = new WeakMap<Command['client'], Tenant>();
  return async (command, next) => {
    const { client, name } = command;
    const text = HARMLESS.test(name) ? null : prefixOf(command);
    if (text === null) return next(command);
    if (typeof text !== 'string' || text === '')
      throw new TypeError('the function of keyPrefix() has returned no prefix');
    if (tenants.get(client)?.text !== text) tenants.set(client, new Tenant(text));
    const tenant = tenants.get(client)!;
    const rule = RULES.get(name);
    const change = rule?.change === undefined ? confineKeys(command, tenant) : rule.change(command, tenant);
    if (change === null)
      throw new ReplyError(`NOPERM this gateway cannot confine this ${name} to the keys of a tenant`);
    if (name.endsWith('SUBSCRIBE') || name === 'CLIENT TRACKING') {
      if (!listeners.has(client)) client.onPush((values) => listeners.get(client)!.stripPush(values));
      listeners.set(client, tenant);
    }
    try {
      const reply = await next(change);
      return rule?.reply?.(reply, tenant) ?? reply;
    } catch (error) {
      // Some errors quote a key.
      const { code, message } = error as CacheError;
      throw code === 'REPLY' ? new ReplyError(message.replaceAll(`'${text}`, "'")) : error;
    }
  };
}

function confineKeys({ keys, name }: Command, { add }: Tenant): CommandChange | null {
  return keys.length === 0 || NEVER.test(name) ? null : { keys: keys.map(add) };
}

/** The first star of a pattern stands for an element, so one in the prefix would let the tenant choose another prefix. */
function confineSort({ args }: Command, { add, text }: Tenant): CommandChange | null {
  const words = [add(args[0]), ...args.slice(1)];
  for (let at = 1; at < words.length; at++) {
    const option = words[at];
    if (isWord(option, 'LIMIT')) {
      at += 2;
    } else if (isWord(option, 'BY', 'GET', 'STORE') && at + 1 < words.length && !text.includes('*')) {
      at++;
      if (!isWord(option, 'GET') || !isWord(words[at], '#')) words[at] = add(words[at]);
    } else if (!isWord(option, 'ASC', 'DESC', 'ALPHA')) {
      return null;
    }
  }
  return { args: words };
}

/** Keyspace events and invalidations have channels without a prefix, so a tenant would wait for them in vain. */
function isOfServer(channel: Buffer): boolean {
  return /^__(?:key|subkey|redis__)/.test(channel.toString('latin1', 0, 10));
}

function isWord(word: Buffer, ...choices: string[]): boolean {
  return word.length < 16 && choices.includes(word.toString('latin1').toUpperCase());
}

function without(prefix: Buffer, name: Reply): Reply {
  return Buffer.isBuffer(name) && prefix.equals(name.subarray(0, prefix.length)) ? name.subarray(prefix.length) : name;
}
