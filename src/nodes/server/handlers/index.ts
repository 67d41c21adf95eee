/**
 * All handlers by command name. The compiler checks each family's handlers against its declarations: a declared
 * command without a handler does not compile.
 */
import { commonClusterHandlers } from '../../../commands';
import { VALUE_HANDLERS } from '../../../values/handlers';
import { clusterHandlers } from '../cluster-clients/handlers';
import type { NodeHandler } from '../node-call';
import { connectionHandlers } from './connection';
import { genericHandlers } from './keys/generic';
import { pubsubHandlers } from './pubsub';
import { scriptingHandlers } from './scripting';
import { serverHandlers } from './server';
import { transactionHandlers } from './transactions';

export const handlers: Readonly<Record<string, NodeHandler | undefined>> = {
  ...Object.fromEntries(Object.values(VALUE_HANDLERS).flatMap((family) => Object.entries<NodeHandler>(family))),
  ...genericHandlers,
  ...commonClusterHandlers,
  ...clusterHandlers,
  ...connectionHandlers,
  ...serverHandlers,
  ...transactionHandlers,
  ...scriptingHandlers,
  ...pubsubHandlers,
};
