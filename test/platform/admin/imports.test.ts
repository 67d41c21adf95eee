/**
 * The plans and the status of an import. test/platform/daemons/production/import.ts runs one.
 */
import { expect, test } from 'vitest';
import { checked } from '../../../src/platform/admin/api/inputs';
import { IMPORT_INPUT, serverOf } from '../../../src/platform/admin/imports/input';
import { beginning, ending } from '../../../src/platform/admin/imports/plans';
import { statusOf } from '../../../src/platform/admin/imports/status';
import { serverWords } from '../../../src/platform/admin/imports/steps';
import type { Step } from '../../../src/platform/admin/plans/plan';
import { perform } from '../../../src/nodes/config/api/commands';
import { ConfigState } from '../../../src/nodes/config/state/state';
import { sealAccess } from '../../../src/parts/external';
import { NO_MIRROR, type Running } from '../../../src/operations';

const IN: Running = {
  mode: 'source-first',
  phase: 'running',
  source: 'old:6379',
  target: 'this cluster',
  state: 'following',
  problem: '',
};
const OUT: Running = { ...IN, source: IN.target, target: IN.source };
const EQUAL = { state: 'complete', checked: 9, differing: 0, changing: 0, keys: [] } as const;

test.each([
  'old',
  'redis://S3CRET@old:7000',
  'rediss://a%3Ab%40:S3CRET@/%@[::1]:7000',
  'redis+sentinel://app:S3CRET@one,two/orders',
])('the step for %s has no password, and asks the config servers the same as the URL', (from) => {
  const input = checked(IMPORT_INPUT, { name: 'shop', from });
  const given = serverOf(input);
  const step = beginning(given, input, false) as Step<'begin-import'>;
  expect(JSON.stringify(step)).not.toContain('S3CRET');
  const words = serverWords(step, {
    secret: 's',
    ...(given.access && { importAccess: sealAccess(given.access, 's') }),
  });
  const [sent, direct] = [words, [from]].map((rest) =>
    perform(ConfigState.empty, ['DUALWRITE', 'START', 'FROM', ...rest]),
  );
  expect(direct.kind).not.toBe('error');
  expect(sent).toEqual(direct);
});

test.each([
  ['finishing an import', IN, 'target', false],
  ['cancelling an import', IN, 'source', true],
  ['finishing a move out', OUT, 'target', true],
  ['cancelling a move out', OUT, 'source', false],
] as const)('%s switches before it stops, and says where clients must be', (_, shown, keeps, isForced) => {
  const { steps, warnings } = ending(shown, { keeps, verifies: false });
  expect(steps).toMatchObject([{ mode: `${keeps}-first` }, { does: 'stop-import', isForced }]);
  expect(warnings[0]).toContain(isForced ? 'must use old:6379 directly' : 'must use this cluster');
});

test('an end without the other server needs no switch', () => {
  expect(ending(IN, { keeps: null, verifies: false }).steps).toMatchObject([{ does: 'stop-import', isForced: true }]);
});

test.each<[Partial<Running>, string, string]>([
  [{ state: 'copying', scanned: 1, total: 4 }, 'wait', 'done running pending pending pending'],
  [{ state: 'unknown', problem: NO_MIRROR }, 'repair', 'done stalled pending pending pending'],
  [{}, 'verify', 'done done waiting pending pending'],
  [{ verification: { ...EQUAL, differing: 1 } }, 'verify', 'done done waiting pending pending'],
  [{ verification: EQUAL }, 'switch', 'done done done waiting pending'],
  [{ verification: EQUAL, mode: 'target-first' }, 'finish', 'done done done done waiting'],
])('after %j the next action is to %s', (change, next, states) => {
  const status = statusOf({ ...IN, ...change }, 'shop-mirror-1', false);
  expect([status.next, status.steps.map(({ state }) => state).join(' ')]).toEqual([next, states]);
});

test('a mirror that is left over is to be removed', () => {
  expect(statusOf({ mode: 'off' }, 'shop-mirror-1', false).next).toBe('cancel');
});
