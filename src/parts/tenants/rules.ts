/**
 * What each command needs in order to stay within a tenant.
 *
 * A command passes only if it has keys, or is listed here. So a command that is added to the catalogue later is refused
 * until somebody has thought about it.
 */
import { commands, type CommandSpec } from '../../commands';
import type { Reply } from '../../resp';
import type { Tenant } from './tenant';

/** `args` are the words after the name, and `keys` are among them. */
type Command = Readonly<{ name: string; args: readonly Buffer[]; keys: readonly Buffer[] }>;
type CommandChange = Readonly<{ args?: readonly (Buffer | string)[]; keys?: readonly Buffer[] }>;

/** These concern all keys of a tenant. `confine` leaves them unchanged, so its caller must replace them by other commands. */
export const SWEEPS: readonly string[] = ['DBSIZE', 'FLUSHALL', 'FLUSHDB', 'RANDOMKEY'];

/** These show nothing of other tenants, and change nothing for them. */
const HARMLESS = new RegExp(
  '^(?:AUTH|ECHO|HELLO|LASTSAVE|PING|SELECT|TIME|UNWATCH|WAIT|WAITAOF|ASKING|READONLY|READWRITE|COMMAND.*|.* HELP|' +
    'ROLE|SENTINEL .*|ACL WHOAMI|SCRIPT (?:LOAD|EXISTS)|CLUSTER (?:INFO|NODES|SHARDS|SLOTS)|PROXY READ-YOUR-WRITES|' +
    'CLIENT (?:CACHING|CAPA|[GS]ETNAME|GETREDIR|ID|INFO|NO-EVICT|NO-TOUCH|SETINFO))$',
);
const NEVER = /^(?:MIGRATE|PFDEBUG|DEBUG )/;
/** Clients ask for these when they connect. The others count the keys and commands of all tenants. */
const INFO_SECTIONS = ['server', 'persistence', 'replication', 'cluster'];
/** Job queues and caches read the eviction policy and the hits without naming a section. */
const USUAL_SECTIONS = [...INFO_SECTIONS, 'clients', 'memory', 'stats'];
/** A transparent tenant may also ask for the counters, as the user of one database can. They have no names of keys. */
const SHARED_SECTIONS = [...USUAL_SECTIONS, 'cpu', 'commandstats'].map((name) => name.toUpperCase());
/** Frameworks check these settings. They are no secrets. */
const PUBLIC_SETTINGS = /^(?:appendonly|databases|maxmemory(?:-policy)?|notify-keyspace-events|save|timeout)$/i;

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
    change: ({ args: [script, count, ...rest], keys }, { add, isTransparent, routingKey }) =>
      isTransparent && routingKey !== null && isWord(count, '0')
        ? { args: [script, '1', routingKey, ...rest] }
        : { keys: keys.map(add) },
  },
  'DBSIZE, RANDOMKEY, FLUSHDB, FLUSHALL': {
    change: ({ args }, { isTransparent }) =>
      isTransparent && args.length <= 1 && args.every((word) => isWord(word, 'SYNC', 'ASYNC')) ? {} : null,
    reply: (reply, { strip }) => strip(reply),
  },
  PUBLISH: { change: ({ args: [channel, message] }, { add }) => ({ args: [add(channel), message] }) },
  'SUBSCRIBE, UNSUBSCRIBE, SSUBSCRIBE, SUNSUBSCRIBE, PSUBSCRIBE, PUNSUBSCRIBE': {
    change({ args, name }, tenant) {
      const topics = args.map((each) => tenant.topicOf(each, name.startsWith('P')));
      return topics.every((each) => each !== null) ? { args: topics } : null;
    },
  },
  'PUBSUB NUMSUB, PUBSUB SHARDNUMSUB': {
    change: ({ args }, { add }) => ({ args: args.map(add) }),
    reply: (reply, { stripAll }) => stripAll(reply),
  },
  'CLIENT TRACKING': { change: confineTracking },
  'CLIENT TRACKINGINFO': {
    change: () => ({}),
    reply(reply, { stripAll }) {
      if (reply instanceof Map) return new Map([...reply].map(([field, value]) => [field, stripAll(value)]));
      return Array.isArray(reply) ? reply.map(stripAll) : reply;
    },
  },
  'CONFIG GET': {
    change: ({ args }, { isTransparent }) =>
      isTransparent && args.every((word) => PUBLIC_SETTINGS.test(word.toString('latin1', 0, 32))) ? {} : null,
  },
  INFO: {
    change({ args }, { isTransparent }) {
      if (!isTransparent) return { args: INFO_SECTIONS };
      const asked = args.filter((word) => isWord(word, ...SHARED_SECTIONS));
      return { args: asked.length > 0 && asked.length === args.length ? asked : [...USUAL_SECTIONS, ...asked] };
    },
  },
};

const RULES = new Map(
  Object.entries(RULES_BY_NAMES).flatMap(([names, rule]) => names.split(', ').map((name) => [name, rule] as const)),
);

const HAS_ONLY_KEYS = commands.all.map(
  ({ firstKey, name }) => firstKey > 0 && !RULES.has(name) && !NEVER.test(name) && !isHarmless(name),
);

/** Whether the command passes as it is. */
export function isHarmless(name: string): boolean {
  return HARMLESS.test(name);
}

/** Whether it is enough to give the prefix to the keys of this command. */
export function hasOnlyKeys({ id }: CommandSpec): boolean {
  return HAS_ONLY_KEYS[id];
}

/** Returns null if the command cannot be confined. */
export function confine(command: Command, tenant: Tenant): CommandChange | null {
  const rule = RULES.get(command.name);
  return rule?.change === undefined ? confineKeys(command, tenant) : rule.change(command, tenant);
}

/** Returns undefined if the reply to this command has no names. */
export function replyChangeOf(name: string, tenant: Tenant): ((reply: Reply) => Reply) | undefined {
  const rule = RULES.get(name);
  return rule?.reply && ((reply) => rule.reply!(reply, tenant));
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

/** Without a PREFIX of its own, a client with BCAST would hear of all keys. The caller must check the target of REDIRECT. */
function confineTracking({ args }: Command, { add, isTransparent, prefix }: Tenant): CommandChange | null {
  const words: (Buffer | string)[] = [...args];
  let isBroadcast = false;
  let hasPrefix = false;
  for (let at = 0; at < args.length; at++) {
    const option = args[at];
    if (isWord(option, 'ON', 'OFF', 'OPTIN', 'OPTOUT', 'NOLOOP')) continue;
    if (!isTransparent) return null;
    if (isWord(option, 'BCAST')) {
      isBroadcast = true;
      continue;
    }
    at++;
    if (at === args.length || !isWord(option, 'PREFIX', 'REDIRECT')) return null;
    if (isWord(option, 'REDIRECT')) continue;
    words[at] = add(args[at]);
    hasPrefix = true;
  }
  return { args: isBroadcast && !hasPrefix ? [...words, 'PREFIX', prefix] : words };
}

function isWord(word: Buffer, ...choices: string[]): boolean {
  return word.length < 16 && choices.includes(word.toString('latin1').toUpperCase());
}
