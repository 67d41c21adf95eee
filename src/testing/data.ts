/**
 * The data of a test as JavaScript values, and the commands that store them.
 */
import { isMap, isSet, isUint8Array } from 'node:util/types';
import { CacheError } from '../base';

type Scalar = string | number | Uint8Array;

/** A scalar is a string, an object or a Map a hash, an array a list, and a Set a set. */
export type DataValue =
  | Scalar
  | readonly Scalar[]
  | ReadonlySet<Scalar>
  | ReadonlyMap<Scalar, Scalar>
  | { readonly [field: string]: Scalar }
  | DescribedValue;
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
  return new DescribedValue((key) => [...commandsFor(key, value), ['PEXPIRE', key, ttlMs]]);
}

/** Returns the commands that store the data. The second word of each is its key. @throws CacheError BAD_SETTING */
export function commandsOf(data: Data): Scalar[][] {
  return Object.entries(data).flatMap(([key, value]) => [['DEL', key], ...commandsFor(key, value)]);
}

function commandsFor(key: string, value: DataValue): Scalar[][] {
  if (value instanceof DescribedValue) return value.commandsFor(key);
  if (Array.isArray(value)) return adding('RPUSH', key, value);
  if (isSet(value)) return adding('SADD', key, [...value]);
  if (isMap(value)) return adding('HSET', key, [...(value as Map<unknown, unknown>)].flat());
  const isPlain = Object.prototype.toString.call(value) === '[object Object]';
  return isPlain ? adding('HSET', key, Object.entries(value).flat()) : adding('SET', key, [value]);
}

/** Redis has no empty collections. */
function adding(command: string, key: string, words: readonly unknown[]): Scalar[][] {
  if (!words.every((word) => typeof word === 'string' || typeof word === 'number' || isUint8Array(word)))
    throw new CacheError(
      'BAD_SETTING',
      `the data of '${key}' may contain only strings, numbers and Buffers; use JSON.stringify`,
    );
  return words.length === 0 ? [] : [[command, key, ...words]];
}
