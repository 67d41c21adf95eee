/**
 * sessions: what data nodes and proxies both keep about their clients: subscriptions, tracked keys and slow commands.
 */
export { channelsFrom, HEAP_BYTES_PER_SUBSCRIPTION, NAME_BYTES_MAX, writeConfirmation } from './channel-names';
export {
  DEBUG_NOT_ALLOWED,
  DISCARD_WITHOUT_MULTI,
  EXEC_ABORTED,
  EXEC_WITHOUT_MULTI,
  execAborted,
  NESTED_MULTI,
  NOT_IN_TRANSACTION,
  notForSubscribers,
  UNBLOCKED,
  WATCH_INSIDE_MULTI,
} from './errors';
export { monitorLine } from './shown-words';
export { replySlowEntries, SlowCommands, slowEntryCount, type SlowEntry, type StartedCommand } from './slow-commands';
export { FOR_SUBSCRIBERS, Subscriptions, TOPIC_KINDS, type TopicKind } from './subscriptions';
export type { Tracker } from './tracker';
export { trackingHandlers } from './tracking-handlers';
export { TrackingTable } from './tracking-table';
export { waitHandlers } from './wait-handlers';
