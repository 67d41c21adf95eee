/**
 * All handlers by command name. The compiler checks each family's handlers against its declarations: a declared
 * command without a handler does not compile.
 */
import type { NodeHandler } from '../node-call';
import { commonClusterHandlers } from '../../commands';
import { bitmapHandlers } from './bitmap';
import { connectionHandlers } from './connection';
import { genericHandlers } from './generic';
import { geoHandlers } from './geo';
import { hashHandlers } from './hash';
import { hyperloglogHandlers } from './hyperloglog';
import { listHandlers } from './list';
import { pubsubHandlers } from './pubsub';
import { scriptingHandlers } from './scripting';
import { serverHandlers } from './server';
import { setHandlers } from './set';
import { sortedSetHandlers } from './sorted-set';
import { streamHandlers } from './stream';
import { stringHandlers } from './string';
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
