/**
 * The list of value types, in the order of their tags. A new type is a folder and one line here. The compiler then asks
 * for its lines in commands.ts and handlers.ts. These are files of their own, because the proxy loads only the
 * declarations, and users of the keyspace need no handlers.
 */
import { bloomType } from './bloom';
import { hashType } from './hash';
import { jsonType } from './json';
import { listType } from './list';
import { setType } from './set';
import { sortedSetType } from './sorted-set';
import { streamType } from './stream';
import { stringType } from './string';

export const VALUE_TYPES = [
  stringType,
  listType,
  setType,
  sortedSetType,
  hashType,
  streamType,
  bloomType,
  jsonType,
] as const;
