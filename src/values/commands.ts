/** The commands of each type, and the families over a string or a sorted set, in the order of the manual. */
import { bitmap } from './bitmap/commands';
import { bloom } from './bloom/commands';
import { geo } from './geo/commands';
import { hash } from './hash/commands';
import { hyperloglog } from './hyperloglog/commands';
import { json } from './json/commands';
import { list } from './list/commands';
import { set } from './set/commands';
import { sortedSet } from './sorted-set/commands';
import { stream } from './stream/commands';
import { string } from './string/commands';

export const VALUE_FAMILIES = [
  string,
  list,
  hash,
  set,
  sortedSet,
  stream,
  geo,
  hyperloglog,
  bitmap,
  bloom,
  json,
] as const;
