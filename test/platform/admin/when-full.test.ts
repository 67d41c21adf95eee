import { expect, test } from 'vitest';
import { DEFAULT_SPEC, specOf, type SpecInput } from '../../../src/platform/admin/clusters/spec';
import { mistakesOf } from '../../../src/platform/admin/plans/mistakes';

const policy = (name: string) => ({ settings: { 'maxmemory-policy': name } });
const [EVICT, REFUSE] = [{ 'when-full': 'evict' }, { 'when-full': 'refuse' }] as const;

test.each<[string, Partial<SpecInput>[], string | undefined]>([
  ['no answer leaves the default', [{}], undefined],
  ['a cache gets the best policy', [EVICT], 'allkeys-s3fifo'],
  ['a cache keeps a policy that its owner has named', [policy('allkeys-lfu'), EVICT], 'allkeys-lfu'],
  ['other directives do not undo the answer', [EVICT, { settings: { timeout: '5' } }], 'allkeys-s3fifo'],
  ['a cache becomes a store', [EVICT, REFUSE], 'noeviction'],
  ['a later policy replaces the answer', [EVICT, policy('noeviction'), { groups: 3 }], 'noeviction'],
])('%s', (_, changes, expected) => {
  for (const keepsDirectives of [false, true]) {
    const spec = changes.reduce<typeof DEFAULT_SPEC>(
      (base, given) => specOf(base, { ...given, name: 'a' }, keepsDirectives),
      DEFAULT_SPEC,
    );
    expect(spec.settings['maxmemory-policy']).toBe(expected);
  }
});

test('an answer that contradicts the policy is refused', () => {
  expect(() => specOf(DEFAULT_SPEC, { name: 'a', ...REFUSE, ...policy('allkeys-lru') })).toThrow(
    "when-full: 'refuse' contradicts the maxmemory-policy allkeys-lru",
  );
});

test('a form gets the mistakes of all its fields at once', () => {
  const store = {
    get: (_: unknown, name: string) => (name === 'shop' ? {} : undefined),
    all: () => [{ business: 'shared' }],
  };
  const bob = { by: 'bob', sees: (business: string) => business === 'shared' };
  const find = (given: object) => mistakesOf(store as never, bob as never, { ...given });
  expect(find({ name: 'pages', replicas: '2', settings: { 'write-quorum': '2' } })).toEqual({});
  expect(find({ name: 'shop', business: 'bank', groups: '0', settings: { dir: '/' } })).toEqual({
    name: 'is the name of another cluster',
    business: 'bob has no rights in business bank',
    groups: 'must be a whole number from 1 to 128',
    settings: 'dir: is set by the platform',
  });
  expect(mistakesOf(store as never, { sees: () => true } as never, { name: 'a', business: 'shraed' })).toEqual({
    business: 'no host has the business shraed; there are shared',
  });
});
