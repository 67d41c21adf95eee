/**
 * The moves of a cluster as one migration.
 */
import { expect, test } from 'vitest';
import { Progress, type MoveFacts } from '../../../../src/platform/admin/traffic/progress';
import type { MoveListReply, MoveReportRow } from '../../../../src/nodes/config';
import { viewOf } from '../../../nodes/proxy/cluster';

type Queued = MoveListReply['moves'][number];

const BATCH = { from: 1, to: 2, bytes: 1000, attempts: 1 };

function queued(id: number, slots: string, more: Partial<Queued> = {}): Queued {
  const figures = { percent: 0, keys: 0, 'lag-bytes': 0, 'hold-ms': 0 };
  return { ...BATCH, ...figures, id, slots, state: 'queued', phase: '', why: '', ...more };
}

function ended(id: number, slots: string, more: Partial<MoveReportRow> = {}): MoveReportRow {
  return { ...BATCH, id, slots, outcome: 'done', keys: 10, 'hold-ms': 1, 'ended-at-ms': 1, reason: '', ...more };
}

/** Group 1 owns all slots of these tests. */
function facts(list: Partial<MoveListReply>, more: Partial<MoveFacts> = {}): MoveFacts {
  const totals = { done: 0, failed: 0, cancelled: 0, left: 0, percent: 0, keys: 0, bytes: 0, 'bytes-total': 0 };
  const rates = { 'keys-per-second': 5, 'bytes-per-second': 500, 'eta-ms': 700 };
  return {
    list: { state: 'moving', 'first-id': 1, ...totals, ...rates, moves: [], leftovers: [], ...list },
    reports: [],
    view: viewOf([1, 2, 3]),
    task: null,
    slowed: '',
    limits: {},
    ...more,
  };
}

const describe = (given: MoveFacts) => new Progress().describe(given, 0);

test('without moves there is no migration, also while moves are paused', () => {
  expect(describe(facts({ state: 'paused' }, { reports: [ended(1, '0')] }))).toBeNull();
});

test('all batches of a rebalance count, but neither earlier nor cancelled ones', () => {
  const moves = [queued(7, '20-29', { state: 'copying', percent: 50, keys: 5 })];
  const reports = [ended(6, '10-19', { outcome: 'cancelled', reason: 'by request' }), ended(5, '0-9'), ended(4, '99')];
  expect(describe(facts({ 'first-id': 5, moves }, { reports }))).toMatchObject({
    state: 'running',
    reason: '',
    share: 0.75,
    slotsDone: 10,
    slotsTotal: 20,
    keysMoved: 15,
    bytesMoved: 1500,
    bytesTotal: 2000,
    bytesPerSecond: 500,
    leftMs: 700,
    moves: [
      { id: 5, state: 'done', share: 1 },
      { id: 6, state: 'cancelled', reason: 'by request' },
      { id: 7, state: 'copying', share: 0.5 },
    ],
  });
});

test('a move that has ended between the two questions counts once', () => {
  const migration = describe(facts({ moves: [queued(1, '0-9'), queued(2, '10-19')] }, { reports: [ended(1, '0-9')] }));
  expect(migration).toMatchObject({ slotsDone: 10, slotsTotal: 20, share: 0.5 });
});

test('a task counts from its first transfer to its last, although the queue was empty in between', () => {
  const task = {
    name: 't',
    isFailed: false,
    transfers: ['0-9', '10-19', '20-39'].map((slots) => ({ slots, from: 1, to: 2 })),
  };
  const reports = [ended(3, '0-9'), ended(2, '0-39', { from: 2, to: 1 }), ended(1, '0-39')];
  const migration = describe(facts({ 'first-id': 4, moves: [queued(4, '10-19')] }, { reports, task }));
  expect(migration).toMatchObject({ slotsDone: 10, slotsTotal: 40, share: 0.25, leftMs: null });
  expect(migration!.moves.map(({ id }) => id)).toEqual([3, 4]);
});

test('a task that has queued nothing yet runs, and one that has failed waits', () => {
  const transfers = [{ slots: '0-9', from: 1, to: 2 }];
  const stateOf = (isFailed: boolean) => describe(facts({}, { task: { name: 't', isFailed, transfers } }))!.state;
  expect([stateOf(false), stateOf(true)]).toEqual(['running', 'waiting']);
});

test('the share does not go back when a move begins again, but with the next migration', () => {
  const progress = new Progress();
  const shareAt = (id: number, percent: number): number =>
    progress.describe(facts({ 'first-id': id, moves: [queued(id, '0', { state: 'copying', percent })] }), 0)!.share;
  expect([shareAt(1, 50), shareAt(1, 0), shareAt(1, 100), shareAt(2, 25)]).toEqual([0.5, 0.5, 0.99, 0.25]);
});

test.each<[Partial<MoveListReply>, string, string]>([
  [{ state: 'paused', moves: [queued(1, '0', { why: 'paused' })] }, 'paused', 'An operator has paused the moves.'],
  [{ moves: [queued(1, '0', { why: 'group 2 is full' })] }, 'waiting', 'Move 1 waits: group 2 is full.'],
  [{ moves: [queued(1, '0', { state: 'copying', why: 'it lags' }), queued(2, '1', { why: 'x' })] }, 'running', 'slow'],
  [{ 'keys-per-second': 0, moves: [queued(1, '0', { state: 'copying', why: 'it lags' })] }, 'waiting', 'it lags'],
  [{ leftovers: [{ group: 1, slots: '9', keys: 3, why: '' }] }, 'waiting', 'Group 1 is removing keys'],
])('state and reason: %#', (list, state, reason) => {
  const migration = describe(facts(list, { slowed: 'slow', reports: [ended(9, '9')] }))!;
  expect([migration.state, migration.leftMs === null]).toEqual([state, state !== 'running']);
  expect(migration.reason).toContain(reason);
});

test('a minute without progress is a stall, but a pause does not count', () => {
  const progress = new Progress();
  const at = (seconds: number, state: MoveListReply['state']) =>
    progress.describe(
      facts({ state, 'keys-per-second': 0, moves: [queued(1, '0', { why: 'group 2 is full' })] }),
      seconds * 1000,
    )!;
  expect([at(0, 'moving'), at(100, 'paused'), at(159, 'moving')].map(({ state }) => state)).toEqual([
    'waiting',
    'paused',
    'waiting',
  ]);
  expect(at(161, 'moving')).toMatchObject({ state: 'stalled', reason: 'Nothing has moved for 61 s: group 2 is full.' });
});
