/** values: one folder for each type of value, and for each family of commands over such a type. */
export { Hash } from './hash/hash';
export { List } from './list/list';
export { allocated, DICT_ENTRY_BYTES, OBJECT_BYTES, sdsBytes } from './redis-memory';
export { MemberSet } from './set/set';
export { SortedSet } from './sorted-set/sorted-set';
export { layoutsOf, StandardKeyspace, TYPE_NAMES, type TypeEvent, type TypeName } from './standard';
export { Stream } from './stream/stream';
export { StreamId } from './stream/stream-id';
export { VALUE_TYPES } from './types';
