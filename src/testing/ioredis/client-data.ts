/**
 * The option `data` and the member `data` of a client, with values in the forms that ioredis-mock has for them.
 *
 * Beyond the forms of the test kit, a sorted set is a Map from members to `{ score, value }`, and a stream is a list of
 * `[id, [field, value, …]]`.
 */
import { isUtf8 } from 'node:buffer';
import { isMap } from 'node:util/types';
import { isPlainObject } from '../../base';
import { commandsOf, DescribedValue, entriesOf, isDescribed, sortedSet, type Data } from '../data';
import type { Host } from './host';
import type { ClientData } from './types';

export function storeData(host: Host, database: number, prefix: string, data: object): void {
  const entries = entriesOf(data as Data).map(([key, value]) => [prefix + key, inFormOfKit(value)]);
  for (const words of commandsOf(Object.fromEntries(entries))) host.run(database, words);
}

export function dataOf(host: Host, database: number, prefix: string): ClientData {
  const run = (...words: (string | number)[]): unknown => withTexts(host.run(database, words, true));
  return {
    get: (key) => read((name, ...args) => run(name, prefix + key, ...args) as string[]),
    set: (key, value) => storeData(host, database, prefix, { [key]: value }),
    has: (key) => run('EXISTS', prefix + key) === 1,
    delete: (key) => void run('DEL', prefix + key),
    keys: () => (run('KEYS', '*') as unknown[]).map(String).filter((key) => key.startsWith(prefix)),
    clear: () => void run('FLUSHDB'),
  };
}

function inFormOfKit(value: unknown): unknown {
  if (isDescribed(value)) return value;
  if (isMap(value) && [...value.values()].every(isPlainObject)) {
    const members = [...(value as Map<string, { score: number }>)];
    return sortedSet(Object.fromEntries(members.map(([member, { score }]) => [member, Number(score)])));
  }
  if (Array.isArray(value) && value.every((entry) => Array.isArray(entry?.[1])))
    return new DescribedValue((key) => value.map(([id, fields]) => ['XADD', key, id, ...fields]));
  if (!isPlainObject(value)) return asSent(value);
  return Object.fromEntries(Object.entries(value).map(([field, each]) => [field, asSent(each)]));
}

/** ioredis sends these values as text. */
function asSent(value: unknown): unknown {
  return typeof value === 'boolean' || typeof value === 'bigint' ? String(value) : (value ?? '');
}

function read(ask: (name: string, ...args: (string | number)[]) => string[]): unknown {
  const readers: Record<string, () => unknown> = {
    none: () => undefined,
    string: () => ask('GET'),
    list: () => ask('LRANGE', 0, -1),
    set: () => new Set(ask('SMEMBERS')),
    hash: () => Object.fromEntries(pairsOf(ask('HGETALL'))),
    zset: () =>
      new Map(
        pairsOf(ask('ZRANGE', 0, -1, 'WITHSCORES')).map(([value, score]) => [
          value,
          { score: Number(score.replace('inf', 'Infinity')), value },
        ]),
      ),
    stream: () => ask('XRANGE', '-', '+'),
  };
  // ioredis-mock has no form for the other types.
  return (readers[String(ask('TYPE'))] ?? (() => ask('DUMP')))();
}

function pairsOf(words: string[]): string[][] {
  return Array.from({ length: words.length / 2 }, (_, i) => words.slice(2 * i, 2 * i + 2));
}

/** Bytes that are not UTF-8 stay a Buffer. */
function withTexts(reply: unknown): unknown {
  if (Array.isArray(reply)) return reply.map(withTexts);
  return Buffer.isBuffer(reply) && isUtf8(reply) ? reply.toString() : reply;
}
