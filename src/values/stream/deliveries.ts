/**
 * The number of deliveries of a pending entry is an int64 for clients and files, and a double here.
 *
 * XNACK FATAL sets it to the largest int64, and XNACK SILENT counts down from there. So the largest safe integers stand
 * for the largest values of int64. Values in the gap between the two ranges become PLAIN_DELIVERIES_MAX.
 */
export const DELIVERIES_MAX = Number.MAX_SAFE_INTEGER;
/** Up to here a number stands for itself. */
export const PLAIN_DELIVERIES_MAX = DELIVERIES_MAX - 2 ** 20;
const GAP = 2n ** 63n - 1n - BigInt(DELIVERIES_MAX);

/** Converts a number above PLAIN_DELIVERIES_MAX to the value that it stands for. */
export function widenDeliveries(stored: number): bigint {
  return BigInt(stored) + GAP;
}

/** Converts a value above PLAIN_DELIVERIES_MAX to the number that stands for it. */
export function narrowDeliveries(exact: bigint): number {
  return Math.min(DELIVERIES_MAX, Math.max(PLAIN_DELIVERIES_MAX, Number(exact - GAP)));
}
