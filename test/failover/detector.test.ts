/**
 * Tests which nodes are down, for one observer and for the majority.
 */
import { afterEach, describe, expect, test } from 'vitest';
import { setFailpoint } from '../../src/base/failpoints';
import { Detector } from '../../src/failover';

const RULES = { downAfterMs: 1000, freshMs: 300 };
const NODE = 'a:1';
const VOTERS = [1, 2, 3];

afterEach(() => setFailpoint(null));

/** Returns an observer that runs without a stall until `untilMs`. */
function observer(untilMs = 0): Detector {
  const detector = new Detector(1, RULES, 0);
  detector.watch(NODE, 0);
  listen(detector, 0, untilMs);
  return detector;
}

function listen(detector: Detector, fromMs: number, untilMs: number): void {
  for (let nowMs = fromMs; nowMs <= untilMs; nowMs += 50) detector.tick(nowMs);
}

const down = (why: 'silent' | 'refused' = 'silent') => ({
  isWithdrawn: false,
  down: [{ memberId: NODE, forMs: 1, why }],
});

describe('one observer', () => {
  test('considers a silent node down after `downAfterMs`, until it answers', () => {
    const detector = observer(1000);
    expect(detector.opinion(NODE, 999)).toBeNull();
    expect(detector.opinion(NODE, 1000)).toEqual({ memberId: NODE, forMs: 1000, why: 'silent' });
    detector.answered(NODE, 1010);
    expect(detector.opinion(NODE, 1010)).toBeNull();
  });

  test('considers a node that refuses connections down at once, until it answers', () => {
    const detector = observer();
    detector.refused(NODE, 10);
    expect(detector.opinion(NODE, 10)).toMatchObject({ why: 'refused' });
    detector.answered(NODE, 20);
    expect(detector.opinion(NODE, 20)).toBeNull();
  });

  test('gives a new master twice the time, unless it refuses connections', () => {
    const detector = observer(500);
    detector.promoted(NODE, 500);
    listen(detector, 550, 2500);
    expect(detector.opinion(NODE, 2499)).toBeNull();
    expect(detector.opinion(NODE, 2500)).toMatchObject({ why: 'silent' });
    detector.promoted(NODE, 2500);
    detector.refused(NODE, 2501);
    expect(detector.opinion(NODE, 2501)).toMatchObject({ why: 'refused' });
  });

  test('ignores opinions about a new master from before its promotion, and those that ignore its grace period', () => {
    const detector = observer(500);
    const down = (why: 'silent' | 'refused') => ({ isWithdrawn: false, down: [{ memberId: NODE, forMs: 2000, why }] });
    for (const voter of [2, 3]) detector.heard(voter, down('refused'), 500);
    expect(detector.isObjectivelyDown(NODE, [1, 2, 3], 500)).toBe(true);
    detector.promoted(NODE, 501);
    expect(detector.isObjectivelyDown(NODE, [1, 2, 3], 502)).toBe(false);
    for (const voter of [2, 3]) detector.heard(voter, down('silent'), 503);
    expect(detector.isObjectivelyDown(NODE, [1, 2, 3], 504)).toBe(false);
    for (const voter of [2, 3]) detector.heard(voter, down('refused'), 505);
    expect(detector.isObjectivelyDown(NODE, [1, 2, 3], 506)).toBe(true);
  });

  test('after a stall of its own starts anew and withdraws its opinions', () => {
    const detector = observer(400);
    expect(detector.tick(5000)).toBe(true);
    expect(detector.opinions(5000)).toEqual({ isWithdrawn: true, down: [] });
    listen(detector, 5050, 6000);
    expect(detector.opinions(5999).isWithdrawn).toBe(true);
    expect(detector.opinions(6000)).toMatchObject({ isWithdrawn: false, down: [{ memberId: NODE }] });
  });

  test('after a stall of its own ignores opinions that may have waited', () => {
    const detector = observer(400);
    for (const from of [2, 3]) detector.heard(from, down(), 5000);
    listen(detector, 5000, 5250);
    for (const from of [2, 3]) detector.heard(from, down(), 5250);
    expect(detector.isObjectivelyDown(NODE, VOTERS, 5250)).toBe(false);
    listen(detector, 5300, 5300);
    for (const from of [2, 3]) detector.heard(from, down(), 5300);
    expect(detector.isObjectivelyDown(NODE, VOTERS, 5300)).toBe(true);
  });

  test('ignores a refusal that comes right after a stall', () => {
    const detector = observer(400);
    detector.refused(NODE, 5000);
    expect(detector.votes(NODE, VOTERS, 5000)).toEqual([]);
  });
});

describe('the majority', () => {
  test('is one of all voters, not only of those that answer', () => {
    const detector = observer(1000);
    expect(detector.isObjectivelyDown(NODE, VOTERS, 1000)).toBe(false);
    detector.heard(2, down(), 1000);
    expect(detector.isObjectivelyDown(NODE, VOTERS, 1000)).toBe(true);
    expect(detector.isObjectivelyDown(NODE, [1, 2, 3, 4], 1000)).toBe(false);
    expect(detector.votes(NODE, VOTERS, 1000)).toEqual([
      { voter: 1, why: 'silent' },
      { voter: 2, why: 'silent' },
    ]);
  });

  test('can overrule this observer, and only voters count', () => {
    const detector = observer();
    detector.heard(2, down(), 0);
    detector.heard(9, down(), 0);
    expect(detector.isObjectivelyDown(NODE, VOTERS, 0)).toBe(false);
    detector.heard(3, down('refused'), 0);
    expect(detector.isObjectivelyDown(NODE, VOTERS, 0)).toBe(true);
  });

  test('counts no opinions that are old, replaced or withdrawn', () => {
    const detector = observer(1000);
    detector.heard(2, down(), 1000);
    expect(detector.isObjectivelyDown(NODE, VOTERS, 1300)).toBe(true);
    expect(detector.isObjectivelyDown(NODE, VOTERS, 1301)).toBe(false);
    detector.heard(2, down(), 1301);
    detector.heard(2, { isWithdrawn: false, down: [] }, 1302);
    expect(detector.isObjectivelyDown(NODE, VOTERS, 1302)).toBe(false);
    detector.heard(2, { ...down(), isWithdrawn: true }, 1303);
    expect(detector.isObjectivelyDown(NODE, VOTERS, 1303)).toBe(false);
  });

  test.each(['stale-opinions-count', 'minority-is-enough'] as const)(
    'the failpoint %s changes the result',
    (failpoint) => {
      const detector = observer(1000);
      detector.heard(2, down(), 600);
      setFailpoint(failpoint);
      expect(detector.isObjectivelyDown(NODE, VOTERS, 1000)).toBe(true);
    },
  );
});
