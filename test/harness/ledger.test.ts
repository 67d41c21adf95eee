/**
 * The checker of the drills of availability must be able to fail.
 */
import { expect, test } from 'vitest';
import { audit, Ledger } from './ledger';

test.each([
  ['acknowledged', [], ['lost jobs']],
  ['acknowledged', ['a'], []],
  ['unknown', [], []],
  ['unknown', ['a'], []],
  ['unknown', ['a', 'a'], ['doubled jobs']],
  ['refused', [], []],
  ['refused', ['a'], ['refused writes that ran']],
] as const)('a job that was %s and delivered as %j gives %j', (state, found, kinds) => {
  expect(audit('jobs', new Map([['a', { state, atMs: 0 }]]), found).map(({ kind }) => kind)).toEqual(kinds);
});

test('an allowance covers only its groups, its time and its kinds', () => {
  const ledger = new Ledger();
  ledger.allowances.push({ groups: [1], fromMs: 10, toMs: 20, allows: ({ kind }) => kind === 'errors' });
  const allowed = { kind: 'errors', text: 'allowed', group: 1, atMs: 15 } as const;
  ledger.incidents.push(allowed);
  expect(ledger.failures).toEqual([]);
  for (const change of [{ group: 2 }, { atMs: 9 }, { atMs: 21 }, { kind: 'lost jobs' }] as const)
    ledger.incidents.push({ ...allowed, ...change, text: JSON.stringify(change) });
  expect(ledger.failures).toHaveLength(4);
});
