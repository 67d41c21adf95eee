/**
 * Commands with many keys fetch them in groups. In pipelines, with repeated and expired keys, and while tables grow and
 * shrink, they have the results of a Map.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { encodeCommand } from '../../../src/resp';
import { rounds } from '../../rounds';
import { JournaledNode } from './journaled';

/** The keys have three slots, so that commands split and merge the pages that they have fetched. */
const key = fc.oneof(fc.nat(5), fc.nat(600)).map((number) => `{${number % 3}}${number}`);
const command = fc.record({
  name: fc.constantFrom('MGET', 'MSET', 'MSET', 'DEL', 'EXISTS', 'TOUCH', 'GET', 'PEXPIRE'),
  keys: fc.oneof(
    fc.array(key, { minLength: 1, maxLength: 6 }),
    fc.array(key, { minLength: 1, maxLength: 70, size: 'max' }),
  ),
  value: fc.string({ maxLength: 40, size: 'max' }),
});

class Model {
  private readonly values = new Map<string, string>();
  private readonly expiring = new Set<string>();

  /** The words of a command, and its reply. */
  run(name: string, keys: string[], value: string): [words: string[], reply: string] {
    const { expiring, values } = this;
    const bulk = (of: string): string =>
      values.has(of) ? `$${values.get(of)!.length}\r\n${values.get(of)}\r\n` : '$-1\r\n';
    if (name === 'GET') return [[name, keys[0]], bulk(keys[0])];
    if (name === 'MGET') return [[name, ...keys], `*${keys.length}\r\n${keys.map(bulk).join('')}`];
    if (name === 'PEXPIRE') {
      expiring.add(keys[0]);
      return [[name, keys[0], '1'], `:${Number(values.has(keys[0]))}\r\n`];
    }
    if (name === 'MSET') {
      for (const [i, each] of keys.entries()) {
        values.set(each, value + i);
        expiring.delete(each);
      }
      return [[name, ...keys.flatMap((each, i) => [each, value + i])], '+OK\r\n'];
    }
    const found = keys.filter((each) => (name === 'DEL' ? values.delete(each) : values.has(each)));
    return [[name, ...keys], `:${found.length}\r\n`];
  }

  expire(): void {
    for (const each of this.expiring) this.values.delete(each);
    this.expiring.clear();
  }
}

test('commands with many keys agree with a Map', async () => {
  const pipelines = fc.array(fc.array(command, { minLength: 1, maxLength: 20 }), { maxLength: 20, size: 'max' });
  await fc.assert(
    fc.property(pipelines, (all) => {
      const [server, model] = [new JournaledNode(), new Model()];
      const client = server.client();
      for (const pipeline of all) {
        const steps = pipeline.map(({ name, keys, value }) => model.run(name, keys, value));
        const replies = client.send(Buffer.concat(steps.map(([words]) => encodeCommand(words))));
        expect(replies).toBe(steps.map(([, reply]) => reply).join(''));
        server.nowMs += 2;
        model.expire();
      }
    }),
    { numRuns: rounds(12, 60) },
  );
});
