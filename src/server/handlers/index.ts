/**
 * All handlers by command name. The compiler checks each family's handlers against its declarations: a declared
 * command without a handler does not compile.
 */
import type { NodeHandler } from '../node-call';
import { commonClusterHandlers } from '../../commands';
import { bitmapHandlers } from '../../values/bitmap/handlers';
import { connectionHandlers } from './connection';
import { genericHandlers } from './keys/generic';
import { geoHandlers } from '../../values/geo/handlers';
import { hashHandlers } from '../../values/hash/handlers';
import { hyperloglogHandlers } from '../../values/hyperloglog/handlers';
import { listHandlers } from '../../values/list/handlers';
import { pubsubHandlers } from './pubsub';
import { scriptingHandlers } from './scripting';
import { serverHandlers } from './server';
import { setHandlers } from '../../values/set/handlers';
import { sortedSetHandlers } from '../../values/sorted-set/handlers';
import { streamHandlers } from '../../values/stream/handlers';
import { stringHandlers } from '../../values/string/handlers';
import { transactionHandlers } from './transactions';

export const handlers: Readonly<Record<string, NodeHandler | undefined>> = {
  ...stringHandlers,
  ...hashHandlers,
  ...listHandlers,
  ...setHandlers,
  ...sortedSetHandlers,
  ...streamHandlers,
  ...geoHandlers,
  ...hyperloglogHandlers,
  ...bitmapHandlers,
  ...genericHandlers,
  ...commonClusterHandlers,
  ...connectionHandlers,
  ...serverHandlers,
  ...transactionHandlers,
  ...scriptingHandlers,
  ...pubsubHandlers,
};
