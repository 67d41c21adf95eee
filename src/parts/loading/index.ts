/**
 * loading: how many processes load a missing key once, for `readThrough` and for `fetch` of a shared cache.
 */
export { isLease, LEASE_SUFFIX, leaseOf, withoutLeases } from './leases';
export { Miss, type Loader } from './miss';
