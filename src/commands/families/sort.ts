/**
 * SORT and SORT_RO: sort the elements of a list, set or sorted set, by themselves or by values under other keys.
 *
 * They belong to the generic family. They have a file of their own because their keys need a search. BY and GET
 * name patterns, which become keys only together with the elements, so no argument position has these keys. STORE
 * names a key but may stand anywhere, and the word can also be the value of another option. It is found only by
 * reading the options in order. `keysBy` finds the key that is sorted and the key to store to. A gateway must check
 * by itself that patterns stay within one slot.
 */
import { Bytes } from '../../base';
import type { Declaration } from '../declaration';
import type { CommandArguments, KeyPositions } from '../keys';

const OPTIONS = '[BY by-pattern] [LIMIT offset count] [GET get-pattern]... [ASC | DESC] [ALPHA]';
const SORT_COST = 'O(N+M*log(M)), N = elements of the key, M = elements returned; O(N) if BY disables sorting';
const CATEGORIES = 'set sortedset list dangerous';

/** Indexes of key specs: the key that is sorted, and the key to store to. Those of patterns are between them. */
const SORTED = 0;
const STORED = 2;

export const sortCommands = {
  SORT: {
    usage: `key ${OPTIONS} [STORE destination]`,
    flags: 'write denyoom',
    keys: 'ro access; ro access; ow update',
    keysBy: findSortKeys,
    reply: '(bulk | null)[] | integer',
    does: 'Sorts the elements of a list, set or sorted set; returns or stores them or values of related keys.',
    since: '1.0.0',
    cost: SORT_COST,
    effect: 'rewritten',
    categories: CATEGORIES,
    proxy: 'key patterns',
  },
  SORT_RO: {
    usage: `key ${OPTIONS}`,
    flags: 'readonly',
    keys: 'ro access; ro access',
    keysBy: findSortedKey,
    reply: '(bulk | null)[]',
    does: 'Is SORT without STORE, for use on replicas.',
    since: '7.0.0',
    cost: SORT_COST,
    categories: CATEGORIES,
    proxy: 'key patterns',
  },
} as const satisfies Record<string, Declaration>;

const option = new Bytes();

/** Finds the key that is sorted and the one that the last STORE names. */
function findSortKeys(args: CommandArguments, into: KeyPositions): number {
  into.add(1, SORTED);
  let storeAt = 0;
  for (let i = 2; i < args.argc; i++) {
    option.set(args.buffer, args.starts[i], args.ends[i]);
    if (option.is('by') || option.is('get')) i++;
    else if (option.is('limit')) i += 2;
    else if (option.is('store') && i + 1 < args.argc) storeAt = i + 1;
  }
  if (storeAt !== 0) into.add(storeAt, STORED);
  return into.count;
}

function findSortedKey(_args: CommandArguments, into: KeyPositions): number {
  into.add(1, SORTED);
  return into.count;
}
