/** The handlers of each family. A type without handlers, or handlers of a family that is not listed, do not compile. */
import type { Handler } from '../parts/call';
import type { Handlers } from '../commands';
import { bitmapHandlers } from './bitmap/handlers';
import { bloomHandlers } from './bloom/handlers';
import type { VALUE_FAMILIES } from './commands';
import { geoHandlers } from './geo/handlers';
import { hashHandlers } from './hash/handlers';
import { hyperloglogHandlers } from './hyperloglog/handlers';
import { jsonHandlers } from './json/handlers';
import { listHandlers } from './list/handlers';
import { setHandlers } from './set/handlers';
import { sortedSetHandlers } from './sorted-set/handlers';
import type { TypeName } from './standard';
import { streamHandlers } from './stream/handlers';
import { stringHandlers } from './string/handlers';

type FamilyHandlers = Handlers<(typeof VALUE_FAMILIES)[number], Handler>;

export const VALUE_HANDLERS: Record<TypeName | 'geo' | 'hyperloglog' | 'bitmap', FamilyHandlers> = {
  string: stringHandlers,
  list: listHandlers,
  hash: hashHandlers,
  set: setHandlers,
  zset: sortedSetHandlers,
  stream: streamHandlers,
  geo: geoHandlers,
  hyperloglog: hyperloglogHandlers,
  bitmap: bitmapHandlers,
  'MBbloom--': bloomHandlers,
  'ReJSON-RL': jsonHandlers,
};
