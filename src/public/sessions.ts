export {
  channelsFrom,
  HEAP_BYTES_PER_SUBSCRIPTION,
  NAME_BYTES_MAX,
  writeConfirmation,
} from '../sessions/channel-names';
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
} from '../sessions/errors';
export { monitorLine } from '../sessions/shown-words';
export {
  replySlowEntries,
  SlowCommands,
  slowEntryCount,
  type SlowEntry,
  type StartedCommand,
} from '../sessions/slow-commands';
export { FOR_SUBSCRIBERS, Subscriptions, TOPIC_KINDS, type TopicKind } from '../sessions/subscriptions';
export type { Tracker } from '../sessions/tracker';
export { trackingHandlers } from '../sessions/tracking-handlers';
export { TrackingTable } from '../sessions/tracking-table';
export { waitHandlers } from '../sessions/wait-handlers';
