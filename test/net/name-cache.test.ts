import type { LookupAddress } from 'node:dns';
import { setImmediate as settle } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { NameCache } from '../../src/net/name-cache';
import { VirtualTime } from '../sim/virtual-time';

/** A cache that remembers the name `member`, with a resolver that answers when the test says so. */
function setUp() {
  const time = new VirtualTime();
  const questions: { resolve(addresses: LookupAddress[]): void; reject(error: unknown): void }[] = [];
  const cache = new NameCache(time.timers, () => new Promise((resolve, reject) => questions.push({ resolve, reject })));
  cache.remember('member');
  const answer = (text: string): Promise<void> => {
    const question = questions.shift()!;
    if (text.startsWith('E')) question.reject({ code: text });
    else question.resolve([{ address: text, family: 4 }]);
    return settle();
  };
  const lookUp = () =>
    new Promise((resolve) => cache.lookupOf('member')!('member', {}, (error, found) => resolve(error?.code ?? found)));
  return { time, questions, cache, answer, lookUp };
}

test.for([
  ['a new address is used at once', '192.0.2.2', '192.0.2.2'],
  ['a resolver that fails is bridged', 'EAI_AGAIN', '192.0.2.1'],
  ['a name that no longer exists fails', 'ENOTFOUND', 'ENOTFOUND'],
])('%s', async ([, second, expected]) => {
  const { answer, lookUp } = setUp();
  await answer('192.0.2.1');
  const result = lookUp();
  await answer(second);
  expect(await result).toBe(expected);
});

test('a silent resolver gets one question, and its late answer serves the next connection', async () => {
  const { time, questions, answer, lookUp } = setUp();
  for (const address of ['192.0.2.1', '192.0.2.2']) {
    await answer(address);
    const results = Promise.all([lookUp(), lookUp()]);
    time.run(100);
    expect(await results).toEqual([address, address]);
    expect(questions).toHaveLength(1);
  }
});

test('a name without a former answer waits for the resolver', async () => {
  const { time, answer, lookUp } = setUp();
  const result = lookUp();
  time.run(5000);
  await settle();
  await answer('192.0.2.1');
  expect(await result).toBe('192.0.2.1');
});

test('other names and plain addresses are left to node:net', () => {
  const { cache } = setUp();
  cache.remember('192.0.2.1');
  expect(['stock', '192.0.2.1'].map((host) => cache.lookupOf(host))).toEqual([undefined, undefined]);
});
