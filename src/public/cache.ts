export { CacheError } from '../base';
export { keyvStore, type KeyvStore } from '../cache/keyv';
export type { FetchOptions, SharedCacheOptions } from '../cache/options';
export { openCache, type SharedCache, type SharedCacheStats } from '../cache/open-cache';
