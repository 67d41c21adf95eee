/**
 * The version of this package; a test compares it with package.json.
 */
export const VERSION = '0.6.0';

/**
 * The Redis version that clients see, unless `redis-version` sets another. Clients choose features by it, so it is the
 * highest one whose core commands all exist here: 8.8 has arrays.
 */
export const REDIS_VERSION = '8.6.2';
