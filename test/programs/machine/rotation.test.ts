import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { acceptedOf, fingerprintOf, type Keys } from '../../../src/programs/machine/credentials';
import { nextKeys } from '../../../src/programs/machine/rotation';

const HOSTS = ['a', 'b', 'c'];
const KEYS = ['aa', 'bb', 'cc'];
const NAMES = new Map(KEYS.map((key) => [key, fingerprintOf(key)]));
const nameOf = (key: string): string => NAMES.get(key)!;

test('however the files are changed, each machine accepts what the others use, and all end with the last secret', async () => {
  const event = fc.record({ host: fc.nat(2), file: fc.option(fc.constantFrom(...KEYS), { freq: 2 }) });
  await fc.assert(
    fc.property(fc.array(event, { maxLength: 80, size: 'max' }), fc.constantFrom(...KEYS), (events, last) => {
      const keys: Keys[] = HOSTS.map(() => ({ used: KEYS[0], other: null }));
      const files = HOSTS.map(() => KEYS[0]);
      const step = (i: number): void => {
        const cards = keys.map((each, k) => ({
          host: HOSTS[k],
          uses: [nameOf(each.used)],
          accepts: acceptedOf(each).map(nameOf),
        }));
        const next = nextKeys(keys[i], files[i], HOSTS, cards);
        if (next !== null && 'used' in next) keys[i] = next;
        if (keys.some(({ used }) => keys.some((each) => !acceptedOf(each).includes(used))))
          throw new Error('a key is refused');
      };
      for (const { file, host } of events) {
        if (file === null) step(host);
        else files[host] = file;
      }
      files.fill(last);
      for (let i = 0; i < 30; i++) step(i % HOSTS.length);
      expect(keys).toEqual(HOSTS.map(() => ({ used: last, other: null })));
    }),
    { numRuns: 300 },
  );
});

test('a machine without a card holds the change up', () => {
  const cards = ['a', 'b'].map((host) => ({
    host,
    uses: [fingerprintOf('aa')],
    accepts: ['aa', 'bb'].map(fingerprintOf),
  }));
  expect(nextKeys({ used: 'aa', other: 'bb' }, 'bb', HOSTS, cards)).toEqual({ waitsFor: ['c'] });
});
