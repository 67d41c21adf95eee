/**
 * Tests that a lease counts from the sending of its renewal, however late the answer comes.
 */
import * as fc from 'fast-check';
import { afterEach, describe, expect, test } from 'vitest';
import { setFailpoint } from '../../../src/base/failpoints';
import { Lease } from '../../../src/parts/views';

afterEach(() => setFailpoint(null));

test('a lease ends lease-ms after its renewal was sent, however late the answer came', () => {
  const lease = new Lease();
  expect(lease.isHeld(0)).toBe(false);
  lease.renewed(100, 800, 650);
  expect([lease.isHeld(899), lease.isHeld(900), lease.leftMs(850), lease.leftMs(2000)]).toEqual([true, false, 50, 0]);
});

test('a renewal for 0 ms changes nothing', () => {
  const lease = new Lease();
  lease.renewed(100, 800, 150);
  lease.renewed(200, 0, 250);
  expect(lease.untilMs).toBe(900);
});

test('a lease that was given up is restored only by a renewal that was sent later', () => {
  const lease = new Lease();
  lease.renewed(100, 800, 150);
  lease.lapse(300);
  expect(lease.isHeld(301)).toBe(false);
  lease.renewed(299, 800, 310);
  expect(lease.isHeld(311)).toBe(false);
  lease.renewed(300, 800, 320);
  expect(lease.isHeld(321)).toBe(true);
});

interface Renewal {
  readonly sentMs: number;
  readonly delayMs: number;
  readonly leaseMs: number;
}

/**
 * Checks that the holder never acts for longer than the leader assumes: until `leaseMs` after the sending of a
 * renewal.
 */
async function neverOutlastsItsGrants(): Promise<void> {
  const renewal = fc.record({
    sentMs: fc.nat(5000),
    delayMs: fc.nat(3000),
    leaseMs: fc.integer({ min: 1, max: 1000 }),
  });
  await fc.assert(
    fc.property(fc.array(renewal, { minLength: 1 }), fc.nat(10_000), (renewals: Renewal[], atMs) => {
      const lease = new Lease();
      const arriving = renewals
        .map((each) => ({ ...each, arrivedMs: each.sentMs + each.delayMs }))
        .filter(({ arrivedMs }) => arrivedMs <= atMs)
        .sort((a, b) => a.arrivedMs - b.arrivedMs);
      for (const { arrivedMs, leaseMs, sentMs } of arriving) lease.renewed(sentMs, leaseMs, arrivedMs);
      const grantedUntil = Math.max(-Infinity, ...arriving.map(({ leaseMs, sentMs }) => sentMs + leaseMs));
      return lease.isHeld(atMs) === atMs < grantedUntil;
    }),
    { numRuns: 300 },
  );
}

describe('with any order and delay of the answers', () => {
  test('the holder acts exactly as long as its renewals grant', neverOutlastsItsGrants);

  test('a holder that counts from the answer would be found', async () => {
    setFailpoint('lease-counted-from-reply');
    await expect(neverOutlastsItsGrants()).rejects.toThrow('Property failed');
  });
});
