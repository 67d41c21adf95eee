/**
 * The data of a test as JavaScript values, and the commands that store them.
 */
import { isMap, isPromise, isSet, isUint8Array } from 'node:util/types';
import { demand, isPlainObject } from '../base';

type Scalar = string | number | Uint8Array;

/** Text, a number or bytes become a string. An object or a Map becomes a hash, an array a list, and a Set a set. */
export type DataValue =
  | Scalar
  | readonly Scalar[]
  | ReadonlySet<Scalar>
  | ReadonlyMap<Scalar, Scalar>
  | { readonly [field: string]: Scalar }
  | DescribedValue;
/** Keys with their values, such as `{ visits: 1, user: { name: 'Ada' } }`. */
export type Data = Readonly<Record<string, DataValue>>;

/** The result of `sortedSet` and `expiring`. */
export class DescribedValue {
  constructor(readonly commandsFor: (key: string) => Scalar[][]) {}
}

/**
 * A sorted set, from members and their scores.
 * @example
 * server.seed({ ranking: sortedSet({ ada: 3, bob: 1 }) });
 */
export function sortedSet(scores: Readonly<Record<string, number>>): DataValue {
  demand(
    isPlainObject(scores) &&
      Object.values(scores).every((score) => !Number.isNaN(Number(score)) || /^[+-]?inf$/.test(String(score))),
    'sortedSet() takes members with their scores, such as { ada: 3 }',
  );
  return new DescribedValue((key) =>
    adding(
      'ZADD',
      key,
      Object.entries(scores).flatMap(([member, score]) => [score, member]),
    ),
  );
}

/**
 * A value with a time to live, in milliseconds.
 * @example
 * server.seed({ session: expiring({ user: 'ada' }, 60_000) });
 */
export function expiring(value: DataValue, ttlMs: number): DataValue {
  demand(/^-?\d+$/.test(String(ttlMs)), 'expiring() takes a value, and then whole milliseconds');
  return new DescribedValue((key) => [...commandsFor(key, value), ['PEXPIRE', key, ttlMs]]);
}

/** Returns the commands that store the data. The second word of each is its key. @throws CacheError BAD_SETTING */
export function commandsOf(data: Data): Scalar[][] {
  return entriesOf(data).flatMap(([key, value]) => [['DEL', key], ...commandsFor(key, value)]);
}

export function entriesOf(data: Data): [string, DataValue][] {
  // The namespace of a module with fixtures is such an object too.
  const isObject = typeof data === 'object' && data !== null && !(Symbol.iterator in data) && !isPromise(data);
  demand(isObject, "data are an object of keys and values, such as { greeting: 'hello' }");
  return Object.entries(data);
}

/** The value may come from another copy of this module, if a test has both imported and required it. */
export function isDescribed(value: unknown): value is DescribedValue {
  return typeof (value as Partial<DescribedValue> | null)?.commandsFor === 'function';
}

export function isScalar(word: unknown): word is Scalar {
  return typeof word === 'string' || typeof word === 'number' || isUint8Array(word);
}

function commandsFor(key: string, value: DataValue): Scalar[][] {
  if (isDescribed(value)) return value.commandsFor(key);
  if (Array.isArray(value)) return adding('RPUSH', key, value);
  if (isSet(value)) return adding('SADD', key, [...value]);
  if (isMap(value)) return adding('HSET', key, [...(value as Map<unknown, unknown>)].flat());
  return isPlainObject(value) ? adding('HSET', key, Object.entries(value).flat()) : adding('SET', key, [value]);
}

/** Redis has no empty collections. */
function adding(command: string, key: string, words: readonly unknown[]): Scalar[][] {
  demand(
    words.every(isScalar),
    `the data of '${key}' may contain only strings, numbers and Buffers; use JSON.stringify`,
  );
  return words.length === 0 ? [] : [[command, key, ...words]];
}
