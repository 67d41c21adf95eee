/** No successor lacks a write that its master has called confirmed, whichever members answer afterwards. */
import * as fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { setFailpoint } from '../../src/base/failpoints';
import { confirmedByCount, confirmedByRecords, successionOf, wantedConfirmers } from '../../src/failover';
import { rounds } from '../rounds';
import { evidenceOf, GONE, RESTARTED, SILENT, type Member } from './evidence';

const WRITTEN = 100;
const offset = fc.integer({ min: 2, max: WRITTEN });

/** A replica has at least what it has acknowledged. It then answers, is away, or has restarted with less. */
const replica = fc.record({
  ackedOffset: offset,
  offset,
  fate: fc.constantFrom('answers', 'answers', 'silent', 'gone', 'restarted'),
  priority: fc.constantFrom(1, 100),
});
type Replica = typeof replica extends fc.Arbitrary<infer Value> ? Value : never;
const replicas = fc.array(replica, { minLength: 1, maxLength: 4 });

const acknowledgementsOf = (all: Replica[]) =>
  all.map(({ ackedOffset }, i) => ({ runId: `run ${'bcde'[i]}`, state: 'online', ackedOffset }));

function memberOf({ ackedOffset, fate, offset, priority }: Replica): Member {
  if (fate === 'restarted') return { ...RESTARTED, priority, offset: Math.min(ackedOffset, offset) };
  return { priority, offset: Math.max(ackedOffset, offset), ...{ answers: {}, silent: SILENT, gone: GONE }[fate] };
}

/** The master is silent, so it could return with everything. Returns the offset of the successor, if there is one. */
function successorOffset(members: Member[], group: Parameters<typeof evidenceOf>[1]): number {
  return successionOf(evidenceOf([SILENT, ...members], group), { sinceMs: 0 }).successor?.offset ?? Infinity;
}

const BY_COUNT = fc.property(replicas, fc.integer({ min: 1, max: 3 }), (all, writeQuorum) => {
  const confirmed = confirmedByCount(writeQuorum, acknowledgementsOf(all));
  return successorOffset(all.map(memberOf), { writeQuorum }) >= confirmed;
});

/** The master has asked for further records, and the failover finds any one of them. */
const BY_RECORDS = fc.property(
  replicas,
  fc.array(fc.subarray(['run b', 'run c', 'run d', 'run e']), { minLength: 1, maxLength: 3 }),
  fc.nat(),
  offset,
  (all, wanted, found, floor) => {
    const acknowledgements = acknowledgementsOf(all);
    const records = wanted.map((ids) => ({
      runIds: ids.filter((id) => acknowledgements.some(({ runId }) => runId === id)),
    }));
    const confirmed = Math.min(WRITTEN, confirmedByRecords(records, acknowledgements));
    const { runIds } = records[found % records.length];
    const members = all.map((each, i) => ({
      ...memberOf(each),
      isConfirmer: runIds.includes(acknowledgements[i].runId),
    }));
    const confirmers = { runIds, floor: { stream: 's', offset: floor } };
    return successorOffset(members, { confirmers }) >= Math.max(confirmed, floor);
  },
);

const RUNS = { numRuns: rounds(2000, 50_000) };

test('with a number', () => fc.assert(BY_COUNT, RUNS));
test('with auto', () => fc.assert(BY_RECORDS, RUNS));

test.each([
  ['quorum-not-awaited', BY_COUNT],
  ['confirmer-not-awaited', BY_RECORDS],
] as const)('the bug %s is found', async (bug, property) => {
  setFailpoint(bug);
  onTestFinished(() => setFailpoint(null));
  await expect(fc.assert(property as typeof BY_COUNT, RUNS)).rejects.toThrow('Counterexample');
});

test.each([
  ['all that keep up', 'a:0 b:0', 'a b'],
  ['not one that lags', 'a:0 b:1500', 'a'],
  ['the last one until the patience ends', 'a:2999 b:3000', 'a'],
  ['none after that', 'a:3000 b:Infinity', ''],
  ['only those in other zones', 'a:0 B:0 C:0', 'B C'],
  ['another zone even if it lags', 'a:0 B:2000', 'B'],
  ['the own zone instead of none', 'a:0 B:3000', 'a'],
])('the confirmers are %s', (_, lags, expected) => {
  const all = lags.split(' ').map((each) => each.split(':'));
  const lagging = all.map(([runId, lagMs]) => ({ runId, lagMs: Number(lagMs), isInOtherZone: /[A-Z]/.test(runId) }));
  expect(wantedConfirmers(lagging, 3000).join(' ')).toBe(expected);
});
