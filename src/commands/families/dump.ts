/**
 * DUMP and RESTORE: convert a value of any type to bytes and back. The format is Redis' own, so either side may be
 * a Redis.
 *
 * They belong to the generic family. RESTORE is journaled with the absolute time at which the key expires (ABSTTL),
 * or as a deletion if that time has passed.
 */
import type { Declaration } from '../declaration';

export const dumpCommands = {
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
