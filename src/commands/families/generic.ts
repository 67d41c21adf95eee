/**
 * Generic commands: operations on keys with values of any type.
 *
 * Every command that sets an expiry is journaled with an absolute time in milliseconds, or as a deletion if that
 * time has passed. A relative time ("in 10 seconds") would mean another moment when the journal is replayed.
 */
import { Bytes } from '../../base';
import { family, type Declaration } from '../declaration';
import type { CommandArguments, KeyPositions } from '../keys';
import { sortCommands } from './sort';

/**
 * DUMP and RESTORE: convert a value of any type to bytes and back. The format is Redis' own, so either side may be
 * a Redis.
 *
 * They belong to the generic family. RESTORE is journaled with the absolute time at which the key expires (ABSTTL),
 * or as a deletion if that time has passed.
 */
const dumpCommands = {
  DUMP: {
    usage: 'key',
    flags: 'readonly',
    keys: 'ro access',
    reply: 'bulk | null',
    does: 'Returns the value of a key, serialized for RESTORE.',
    since: '2.6.0',
    cost: 'O(N), N = bytes of the value',
    isTimedByHandler: true,
    tips: 'nondeterministic_output',
  },
  RESTORE: {
    usage: 'key ttl serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]',
    flags: 'write denyoom',
    keys: 'ow update',
    reply: 'OK',
    does: 'Creates a key from a value that DUMP serialized, with a time to live in milliseconds; 0 for no expiry.',
    since: '2.6.0',
    cost: 'O(N), N = bytes of the value; O(N*log(M)) for a sorted set of M members',
    isTimedByHandler: true,
    history: { '3.0.0': '`REPLACE`.', '5.0.0': '`ABSTTL`, `IDLETIME` and `FREQ`.' },
    effect: 'rewritten',
    categories: 'keyspace dangerous',
  },
} as const satisfies Record<string, Declaration>;

const migrateCommands = {
  MIGRATE: {
    usage: 'host port key db milliseconds [COPY] [REPLACE] [AUTH password | AUTH2 username password] [KEYS key...]',
    flags: 'write',
    keys: 'rw access delete',
    keysBy: migratedKeys,
    reply: 'OK | status',
    does: 'Moves keys to another server, while other writes wait; with KEYS, the first key must be empty.',
    since: '2.6.0',
    cost: 'O(N), N = bytes of the values',
    history: { '3.0.0': '`COPY` and `REPLACE`.', '3.0.6': '`KEYS`.', '4.0.7': '`AUTH`.', '6.0.0': '`AUTH2`.' },
    effect: 'rewritten',
    categories: 'keyspace dangerous',
    tips: 'nondeterministic_output',
    proxy: { refused: 'it pauses the writes of a whole group; use DUMP and RESTORE, or send it to the master' },
  },
  'RESTORE-ASKING': {
    ...dumpCommands.RESTORE,
    flags: 'write denyoom asking',
    does: 'Does the same as RESTORE; a node of a Redis Cluster sends it for MIGRATE.',
    since: '3.0.0',
  },
} as const satisfies Record<string, Declaration>;

/** A user or a password may be the word KEYS too, so the options are read from left to right. */
function migratedKeys({ argc, buffer, starts, ends }: CommandArguments, into: KeyPositions): number {
  const word = new Bytes();
  for (let i = 6; i < argc; i++) {
    word.set(buffer, starts[i], ends[i]);
    if (word.is('auth')) i += 1;
    else if (word.is('auth2')) i += 2;
    else if (word.is('keys')) {
      for (let at = i + 1; at < argc; at++) into.add(at, 1);
      return into.count;
    }
  }
  into.add(3, 0);
  return into.count;
}

const CONDITIONS = { '7.0.0': '`NX`, `XX`, `GT` and `LT`.' };
const MINUS_TWO = { '2.8.0': '-2 for a missing key.' };

export const generic = family(
  'generic',
  {
    COPY: {
      usage: 'source destination [DB destination-db] [REPLACE]',
      flags: 'write denyoom',
      keys: 'ro access; ow update',
      reply: 'integer',
      does: 'Copies the value and expiry of one key to another.',
      since: '6.2.0',
      cost: 'O(N), N = elements of the value; O(1) for strings',
    },
    DEL: {
      usage: 'key...',
      flags: 'write',
      keys: 'rm delete',
      reply: 'integer',
      does: 'Deletes keys and returns how many existed.',
      since: '1.0.0',
      cost: 'O(N), N = keys named; large values are freed afterwards',
      fanout: 'by key',
      merge: 'sum',
    },
    ...dumpCommands,
    ...migrateCommands,
    EXISTS: {
      usage: 'key...',
      flags: 'readonly fast',
      keys: 'ro',
      reply: 'integer',
      does: 'Returns how many of the keys exist; a key that is named twice counts twice.',
      since: '1.0.0',
      cost: 'O(N), N = keys named',
      history: { '3.0.3': 'Several keys.' },
      fanout: 'by key',
      merge: 'sum',
    },
    EXPIRE: {
      usage: 'key seconds [NX | XX | GT | LT]',
      flags: 'write fast',
      keys: 'rw update',
      reply: 'integer',
      does: 'Sets the time to live of a key in seconds.',
      since: '1.0.0',
      cost: 'O(1)',
      history: CONDITIONS,
      effect: 'rewritten',
    },
    EXPIREAT: {
      usage: 'key unix-time-seconds [NX | XX | GT | LT]',
      flags: 'write fast',
      keys: 'rw update',
      reply: 'integer',
      does: 'Sets the time at which a key expires, as Unix time in seconds.',
      since: '1.2.0',
      cost: 'O(1)',
      history: CONDITIONS,
      effect: 'rewritten',
    },
    EXPIRETIME: {
      usage: 'key',
      flags: 'readonly fast',
      keys: 'ro access',
      reply: 'integer',
      does: 'Returns the Unix time in seconds at which a key expires; -1 for no expiry, -2 for a missing key.',
      since: '7.0.0',
      cost: 'O(1)',
    },
    KEYS: {
      usage: 'pattern',
      flags: 'readonly',
      reply: 'bulk[]',
      does: 'Returns all keys that match a pattern; in production, prefer SCAN.',
      since: '1.0.0',
      cost: 'O(N), N = keys of the database',
      fanout: 'all groups',
      merge: 'concatenate',
      tips: 'nondeterministic_output_order',
      categories: 'keyspace dangerous',
    },
    MOVE: {
      usage: 'key db',
      flags: 'write fast',
      keys: 'rw access update',
      reply: 'integer',
      does: 'Moves a key to another database, unless that has a key with this name.',
      since: '1.0.0',
      cost: 'O(1)',
    },
    'OBJECT ENCODING': {
      usage: 'key',
      flags: 'readonly',
      keys: 'ro',
      reply: 'bulk | null',
      does: 'Returns the encoding of the value of a key, by the names that Redis uses.',
      since: '2.2.3',
      cost: 'O(1)',
      tips: 'nondeterministic_output',
      proxy: 'master only',
    },
    'OBJECT FREQ': {
      usage: 'key',
      flags: 'readonly',
      keys: 'ro',
      reply: 'integer | null',
      does: 'Returns the access frequency of a key: the logarithmic counter of the LFU policies.',
      since: '4.0.0',
      cost: 'O(1)',
      tips: 'nondeterministic_output',
      proxy: 'master only',
    },
    'OBJECT HELP': {
      usage: '',
      flags: 'loading stale',
      reply: 'status[]',
      does: 'Explains the subcommands of OBJECT.',
      since: '6.2.0',
      cost: 'O(1)',
    },
    'OBJECT IDLETIME': {
      usage: 'key',
      flags: 'readonly',
      keys: 'ro',
      reply: 'integer | null',
      does: 'Returns the time in seconds since a key was last used.',
      since: '2.2.3',
      cost: 'O(1)',
      tips: 'nondeterministic_output',
      proxy: 'master only',
    },
    'OBJECT REFCOUNT': {
      usage: 'key',
      flags: 'readonly',
      keys: 'ro',
      reply: 'integer | null',
      does: 'Returns the reference count of the value of a key.',
      since: '2.2.3',
      cost: 'O(1)',
      tips: 'nondeterministic_output',
      proxy: 'master only',
    },
    PERSIST: {
      usage: 'key',
      flags: 'write fast',
      keys: 'rw update',
      reply: 'integer',
      does: 'Removes the expiry of a key.',
      since: '2.2.0',
      cost: 'O(1)',
    },
    PEXPIRE: {
      usage: 'key milliseconds [NX | XX | GT | LT]',
      flags: 'write fast',
      keys: 'rw update',
      reply: 'integer',
      does: 'Sets the time to live of a key in milliseconds.',
      since: '2.6.0',
      cost: 'O(1)',
      history: CONDITIONS,
      effect: 'rewritten',
    },
    PEXPIREAT: {
      usage: 'key unix-time-milliseconds [NX | XX | GT | LT]',
      flags: 'write fast',
      keys: 'rw update',
      reply: 'integer',
      does: 'Sets the time at which a key expires, as Unix time in milliseconds.',
      since: '2.6.0',
      cost: 'O(1)',
      history: CONDITIONS,
      effect: 'rewritten',
    },
    PEXPIRETIME: {
      usage: 'key',
      flags: 'readonly fast',
      keys: 'ro access',
      reply: 'integer',
      does: 'Returns the Unix time in milliseconds at which a key expires; -1 for no expiry, -2 for a missing key.',
      since: '7.0.0',
      cost: 'O(1)',
    },
    PTTL: {
      usage: 'key',
      flags: 'readonly fast',
      keys: 'ro access',
      reply: 'integer',
      does: 'Returns the remaining time to live of a key in milliseconds; -1 for no expiry, -2 for a missing key.',
      since: '2.6.0',
      cost: 'O(1)',
      history: MINUS_TWO,
      tips: 'nondeterministic_output',
    },
    RANDOMKEY: {
      usage: '',
      flags: 'readonly',
      reply: 'bulk | null',
      does: 'Returns the name of a random key.',
      since: '1.0.0',
      cost: 'O(1)',
      tips: 'request_policy:all_shards response_policy:special nondeterministic_output',
    },
    RENAME: {
      usage: 'key newkey',
      flags: 'write',
      keys: 'rw access delete; ow update',
      reply: 'OK',
      does: 'Renames a key, replacing any key that has the new name.',
      since: '1.0.0',
      cost: 'O(1)',
    },
    RENAMENX: {
      usage: 'key newkey',
      flags: 'write fast',
      keys: 'rw access delete; ow insert',
      reply: 'integer',
      does: 'Renames a key, unless a key with the new name exists.',
      since: '1.0.0',
      cost: 'O(1)',
      history: { '3.2.0': 'The same name twice is no error.' },
    },
    SCAN: {
      usage: 'cursor [MATCH pattern] [COUNT count] [TYPE type]',
      flags: 'readonly',
      reply: 'any[]',
      does: 'Iterates over the keys of the database, some per call.',
      since: '2.8.0',
      cost: 'O(1) per call, O(N) for a complete iteration, N = keys of the database',
      history: { '6.0.0': '`TYPE`.' },
      tips: 'nondeterministic_output request_policy:special response_policy:special',
      proxy: 'master only',
    },
    ...sortCommands,
    TOUCH: {
      usage: 'key...',
      flags: 'readonly fast',
      keys: 'ro',
      reply: 'integer',
      does: 'Marks keys as just used and returns how many exist.',
      since: '3.2.1',
      cost: 'O(N), N = keys named',
      fanout: 'by key',
      merge: 'sum',
      proxy: 'master only',
    },
    TTL: {
      usage: 'key',
      flags: 'readonly fast',
      keys: 'ro access',
      reply: 'integer',
      does: 'Returns the remaining time to live of a key in seconds; -1 for no expiry, -2 for a missing key.',
      since: '1.0.0',
      cost: 'O(1)',
      history: MINUS_TWO,
      tips: 'nondeterministic_output',
    },
    TYPE: {
      usage: 'key',
      flags: 'readonly fast',
      keys: 'ro',
      reply: 'status',
      does: 'Returns the type of the value of a key, or "none" if there is no such key.',
      since: '1.0.0',
      cost: 'O(1)',
    },
    UNLINK: {
      usage: 'key...',
      flags: 'write fast',
      keys: 'rm delete',
      reply: 'integer',
      does: 'Deletes keys and frees large values in the background, so that the client does not wait.',
      since: '4.0.0',
      cost: 'O(N), N = keys named; large values are freed afterwards',
      fanout: 'by key',
      merge: 'sum',
    },
    WAIT: {
      usage: 'numreplicas timeout',
      flags: 'blocking',
      reply: 'integer',
      does: "Waits until a number of replicas have the connection's writes, or a timeout; returns how many have them.",
      since: '3.0.0',
      cost: 'O(1)',
      categories: 'connection',
      types: { timeout: 'integer' },
      tips: 'request_policy:all_shards response_policy:agg_min',
    },
    WAITAOF: {
      usage: 'numlocal numreplicas timeout',
      flags: 'blocking',
      reply: 'integer[]',
      does: "Waits until this server and some replicas have synced the connection's writes to disk, or a timeout.",
      since: '7.2.0',
      cost: 'O(1)',
      categories: 'connection',
      types: { numlocal: 'integer', timeout: 'integer' },
      tips: 'request_policy:all_shards response_policy:agg_min',
    },
  },
  {
    OBJECT: { does: 'Inspects how values are stored.', since: '2.2.3' },
  },
);
