/**
 * analysis: what an RDB file contains, by prefix, type, size, time to live and slot, without loading it.
 */
export {};
