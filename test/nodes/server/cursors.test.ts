/** Scans that go on at another process, as after a failover, a restart or a move. */
import { describe, expect, test } from 'vitest';
import { JournaledNode } from './journaled';

const NAMES = Array.from({ length: 1000 }, (_, i) => `m${i}`);

describe.each([
  ['HSCAN', 'HSET', NAMES.flatMap((name) => [name, '1'])],
  ['SSCAN', 'SADD', NAMES],
  ['ZSCAN', 'ZADD', NAMES.flatMap((name) => ['1', name])],
])('%s', (command, addition, words) => {
  /** Sends each step to the server that has the seed `seedAt(step)`. Returns the names, or an error. */
  function scanAll(seedAt: (step: number) => number, cursor = '0'): string[] | string {
    const clients = new Map<number, ReturnType<JournaledNode['client']>>();
    const found: string[] = [];
    for (let step = 0; step === 0 || cursor !== '0'; step++) {
      const client = clients.getOrInsertComputed(seedAt(step), (seed) => {
        const filled = new JournaledNode(seed).client();
        filled.say(addition, 'k', ...words);
        return filled;
      });
      const reply = client.say(command, 'k', cursor, 'COUNT', '100');
      if (reply.startsWith('-')) return reply;
      found.push(...reply.match(/m\d+/g)!);
      // Some clients keep the cursor as a number.
      cursor = String(Number(reply.split('\r\n')[2]));
    }
    return found.sort();
  }

  test('returns each element once at one server', () => {
    expect(scanAll(() => 1)).toEqual(NAMES.toSorted());
  });

  test.each([1, 7])('misses no element in %i changes of the server', (changes) => {
    expect(new Set(scanAll((step) => Math.min(changes, Math.floor(step / 5))))).toEqual(new Set(NAMES));
  });

  test('begins again with a cursor of Redis or of an older release', () => {
    expect(scanAll(() => 1, '3000000000')).toEqual(NAMES.toSorted());
  });

  test('fails if two servers are asked in turn', () => {
    expect(scanAll((step) => step % 2)).toMatch(/^-ERR this scan has changed its server 8 times/);
  });
});

test('SCAN returns each key of a crowded slot once, and misses none at another process', () => {
  const keys = Array.from({ length: 20_000 }, (_, i) => `{a}${i}`);
  const [first, second] = [1, 2].map((seed) => new JournaledNode(seed).client());
  for (const client of [first, second]) for (const key of keys) client.say('SET', key, '1');
  function scanAll(later: typeof first): string[] {
    const found: string[] = [];
    let cursor = '0';
    do {
      const reply = (found.length < keys.length / 2 ? first : later).say('SCAN', cursor, 'COUNT', '1');
      found.push(...(reply.match(/{a}\d+/g) ?? []));
      cursor = reply.split('\r\n')[2];
    } while (cursor !== '0');
    return found.sort();
  }
  expect(scanAll(first)).toEqual(keys.toSorted());
  expect(new Set(scanAll(second))).toEqual(new Set(keys));
});
