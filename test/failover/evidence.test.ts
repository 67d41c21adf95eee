/** The tables "When a master is replaced" and "Who becomes the master" of docs/reference/guarantees.md, row by row. */
import { expect, test } from 'vitest';
import { successionOf, verdictOn, withFork, type GroupEvidence } from '../../src/failover';
import { evidenceOf, GONE, RESTARTED, SILENT, type Member } from './evidence';

type Row = [title: string, members: Member[], expected: string, group?: Partial<GroupEvidence>];

const CLEAN: Member = { ...RESTARTED, cleanRunIds: ['run a'] };
const EMPTY: Member = { ...RESTARTED, stream: 'new', offset: 0, hasKeys: false };
const STALE: Member = { isOutOfSync: true, isLinkUp: false, offset: 50 };
const LEFT_AT_50 = { hasAtMost: { stream: 's', offset: 50 } };
const CONFIRMER: Member = { isConfirmer: true };
const QUORUM = { writeQuorum: 1 };

test.each<Row>([
  ['is well', [{}, {}], 'stays'],
  ['refuses connections', [GONE, GONE], 'automatic down'],
  ['is silent', [SILENT, {}], 'automatic down'],
  ['is silent with its whole group', [SILENT, SILENT], 'no replica that could replace it answers either'],
  ['is busy, or in a long script', [{ isResponsive: false, trouble: 'no-lease' }, {}], 'stays'],
  ['has restarted with less', [{ ...RESTARTED, offset: 50 }, {}], 'automatic restarted'],
  ['has crashed, and has as much', [RESTARTED, {}], 'automatic restarted'],
  ['has crashed, and has more', [RESTARTED, { offset: 50 }], 'stays'],
  ['has crashed, and its replica has not reported', [RESTARTED, { askedMs: -1 }], 'undecided'],
  ['has stopped cleanly', [CLEAN, GONE], 'stays'],
  ['has a disk error', [{ trouble: 'disk-error' }, {}], 'planned unwritable'],
  ['has no lease, like its replica', [{ trouble: 'no-lease' }, { trouble: 'no-lease' }], 'stays'],
  [
    'lacks a quorum that others can form',
    [{ trouble: 'no-quorum', acknowledgedOffset: 50 }, STALE, STALE],
    'automatic unwritable',
    QUORUM,
  ],
  ['lacks a quorum that others cannot form', [{ trouble: 'no-quorum' }, {}, GONE], 'stays', QUORUM],
  ['lacks a quorum, and alone has the confirmed writes', [{ trouble: 'no-quorum' }, STALE, STALE], 'stays', QUORUM],
])('a master that %s', (_, members, expected, group) => {
  const verdict = verdictOn(evidenceOf(members, group), () => null);
  expect(typeof verdict === 'string' ? verdict : (verdict.obstacle ?? `${verdict.kind} ${verdict.cause}`)).toBe(
    expected,
  );
});

test.each<Row>([
  ['a replica in sync wins, although it lags', [GONE, { offset: 50 }, GONE], 'b'],
  ['the priority decides among those in sync', [GONE, {}, { offset: 50, priority: 1 }], 'c'],
  ['but not for one that is out of sync', [GONE, {}, { ...STALE, priority: 1 }], 'b'],
  ['and not with a quorum', [GONE, {}, { offset: 50, priority: 1 }], 'b', QUORUM],
  ['a replica that is out of sync waits', [GONE, STALE], 'waits for a'],
  ['so does one that knows it by itself', [GONE, { isLeftBehind: true }], 'waits for a'],
  ['so does one that has restarted', [GONE, RESTARTED, GONE], 'waits for a,c'],
  ['a paused master returns with more', [{}, { offset: 50 }], 'a'],
  [
    'moved keys count like confirmed writes',
    [{ acknowledgedOffset: 50 }, STALE],
    'a',
    { floor: { stream: 's', offset: 80 } },
  ],
  ['a master that stopped cleanly needs nobody', [CLEAN, GONE], 'a'],
  ['one that has crashed waits', [RESTARTED, GONE], 'waits for b'],
  ['but not for a replica that left with less', [RESTARTED, { ...GONE, ...LEFT_AT_50 }], 'a'],
  ['a later stream beats a higher offset', [EMPTY, { ...RESTARTED, stream: 'old', offset: 900 }, RESTARTED], 'c'],
  ['a file from before the first replica is the older one', [{ ...EMPTY, hasKeys: true }, RESTARTED], 'b'],
  [
    'the log of a stock master beats a stale replica',
    [{ ...EMPTY, hasKeys: true, hasUnpositionedLog: true }, STALE],
    'a',
  ],
  ['an ended master without files is not awaited', [{ ...GONE, isVolatile: true }, EMPTY], 'b'],
  ['a silent one is', [{ ...SILENT, isVolatile: true, silentMs: 29_000 }, STALE], 'waits for a'],
  ['for 30 s', [{ ...SILENT, isVolatile: true, silentMs: 30_000 }, STALE], 'b'],
  ['a quorum waits for a replica that may have confirmed', [GONE, {}, GONE], 'waits for a,c', QUORUM],
  ['or for the master, if that replica has forgotten', [GONE, {}, EMPTY], 'waits for a', QUORUM],
  ['but not for one that had ended before', [GONE, {}, { ...GONE, ...LEFT_AT_50 }], 'b', QUORUM],
  ['after a recovery, a possible confirmer is awaited', [GONE, CONFIRMER, { ...GONE, ...CONFIRMER }], 'waits for a,c'],
  ['but not a replica that the recovery has not found', [GONE, CONFIRMER, GONE], 'b'],
  ['and no priority outranks it', [GONE, CONFIRMER, { ...CONFIRMER, offset: 50, priority: 1 }], 'b'],
])('succession: %s', (_, members, expected, group) => {
  const { awaited, successor } = successionOf(evidenceOf(members, group), { sinceMs: 0 });
  expect(successor?.memberId ?? `waits for ${awaited.join()}`).toBe(expected);
});

test('the limit of the wait does not apply to a quorum, but force does', () => {
  const successorBy = (writeQuorum: number, rules: object) =>
    successionOf(evidenceOf([GONE, STALE], { writeQuorum }), { sinceMs: 0, ...rules }).successor?.memberId;
  expect(successorBy(0, { isOverdue: true })).toBe('b');
  expect(successorBy(1, { isOverdue: true })).toBeUndefined();
  expect(successorBy(1, { isForced: true })).toBe('b');
});

test('a group that goes back keeps nothing of later streams', () => {
  const history = [
    { stream: 'a', since: 0, keptUntil: 10 },
    { stream: 'b', since: 10, keptUntil: 90 },
    { stream: 'c', since: 90 },
  ];
  const keptAfter = (stream: string, offset: number) =>
    withFork(history, { stream, offset }).map((entry) => `${entry.stream} ${entry.keptUntil}`);
  expect(keptAfter('b', 40)).toEqual(['a 10', 'c 0', 'b 40']);
  expect(keptAfter('foreign', 500)).toEqual(['a 0', 'b 0', 'c 0', 'foreign 500']);
});
