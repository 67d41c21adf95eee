/**
 * HyperLogLog commands: estimate the number of different elements that were added to a key, in at most 12 KiB.
 *
 * The values are strings, so GET, SET, COPY and similar commands work on them. PFCOUNT caches the computed count in
 * the value. It does not change any reply and is therefore not a write command, but it changes the value's bytes
 * and is therefore journaled like one.
 */
import { family } from '../../commands/declaration';

export const hyperloglog = family('hyperloglog', {
  PFADD: {
    usage: 'key [element]...',
    flags: 'write denyoom fast',
    keys: 'rw insert',
    reply: 'integer',
    does: 'Adds elements to a HyperLogLog, creating it if it does not exist; returns 1 if this changed it, else 0.',
    since: '2.8.9',
    cost: 'O(N), N = elements named',
  },
  PFCOUNT: {
    usage: 'key...',
    flags: 'readonly',
    keys: 'rw access',
    reply: 'integer',
    does: 'Returns the estimated number of different elements in a HyperLogLog, or in the union of several.',
    since: '2.8.9',
    cost: 'O(N), N = keys; O(1) for one key that has not changed since it was counted',
    effect: 'verbatim',
  },
  PFDEBUG: {
    usage: 'subcommand key',
    flags: 'write denyoom admin',
    keys: 'rw access',
    reply: 'integer[] | bulk | status | integer',
    does: 'Returns internals of a HyperLogLog (GETREG, DECODE, ENCODING) or converts it to dense (TODENSE, GETREG).',
    since: '2.8.9',
    cost: 'O(1), up to 16,384 registers',
    proxy: 'owner',
  },
  PFMERGE: {
    usage: 'destkey [sourcekey]...',
    flags: 'write denyoom',
    keys: 'rw access insert; ro access',
    reply: 'OK',
    does: 'Merges HyperLogLogs into the first one, creating it if it does not exist.',
    since: '2.8.9',
    cost: 'O(N), N = keys',
  },
  PFSELFTEST: {
    usage: '',
    flags: 'admin',
    reply: 'OK',
    does: 'Tests the HyperLogLog implementation of this server.',
    since: '2.8.9',
    cost: 'O(1), about 80 ms',
    proxy: 'any group',
  },
});
