export { CacheError } from '../base';
export { keyvStore, type KeyvStore } from '../cache/keyv';
export { withSharedCache } from '../cache/next/config';
export type { FetchOptions, PartOptions, SetOptions, SharedCacheOptions } from '../cache/options';
export type { CacheCodec } from '../cache/codecs';
export { openRedis, type OpenedRedis, type OpenRedisOptions } from '../cache/open-redis';
export { openCache, type SharedCache, type SharedCacheStats } from '../cache/open-cache';
export type { CachePart } from '../cache/part';
