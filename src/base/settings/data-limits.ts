/**
 * The defaults and bounds that the storage engine shares with the settings. They lie below both, because programs without
 * data read the settings too.
 */

/**
 * Limits up to which small collections are packed, with the names of Redis' directives. A write that makes a
 * collection exceed a limit also changes its encoding. Changing a limit does not affect existing values.
 */
export interface PackingLimits {
  /** Number of fields. */
  'hash-max-listpack-entries': number;
  /** Length of a field or value in bytes. */
  'hash-max-listpack-value': number;
  /** Number of members if all are integers. */
  'set-max-intset-entries': number;
  /** Number of members. */
  'set-max-listpack-entries': number;
  /** Length of a member in bytes. */
  'set-max-listpack-value': number;
  /** Number of members. */
  'zset-max-listpack-entries': number;
  /** Length of a member in bytes. */
  'zset-max-listpack-value': number;
  /** Size of each node of a list: a positive value is a number of elements; −1 … −5 stand for 4, 8, 16, 32, 64 KiB. */
  'list-max-listpack-size': number;
  /** Size of each node of a stream in bytes; 0 for no limit. */
  'stream-node-max-bytes': number;
  /** Number of entries in each node of a stream; 0 for no limit. */
  'stream-node-max-entries': number;
}

/** Redis' defaults. */
export const DEFAULT_LIMITS: Readonly<PackingLimits> = {
  'hash-max-listpack-entries': 512,
  'hash-max-listpack-value': 64,
  'set-max-intset-entries': 512,
  'set-max-listpack-entries': 128,
  'set-max-listpack-value': 64,
  'zset-max-listpack-entries': 128,
  'zset-max-listpack-value': 64,
  'list-max-listpack-size': -2,
  'stream-node-max-bytes': 4096,
  'stream-node-max-entries': 100,
};

/** The limits of idempotent producers, with Redis' defaults and bounds. The least value of both is 1. */
export const IDMP_DURATION_SECONDS = { usual: 100, max: 86_400 };
export const IDMP_MAXSIZE = { usual: 100, max: 10_000 };

export const BLOOM_CAPACITY_MAX = 2 ** 30;
export const BLOOM_EXPANSION_MAX = 32_768;
/** A higher error rate of a Bloom filter is accepted, and lowered to this one. */
export const ERROR_RATE_MAX = 0.25;
export const ERROR_RATE_RANGE = '(0.000000, 1.000000)';

export function isErrorRate(rate: number): boolean {
  return rate > 0 && rate < 1;
}

/** In the order in which the refusal of another name lists them. */
export const EVICTION_POLICIES = [
  'volatile-lru',
  'volatile-lfu',
  'volatile-random',
  'volatile-ttl',
  'allkeys-lru',
  'allkeys-lfu',
  'allkeys-random',
  'noeviction',
  'volatile-s3fifo',
  'allkeys-s3fifo',
  'volatile-lrm',
  'allkeys-lrm',
] as const;
export type EvictionPolicy = (typeof EVICTION_POLICIES)[number];
