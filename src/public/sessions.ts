export {
  channelsFrom,
  FOR_SUBSCRIBERS,
  HEAP_BYTES_PER_SUBSCRIPTION,
  NAME_BYTES_MAX,
  Subscriptions,
  TOPIC_KINDS,
  writeConfirmation,
  type TopicKind,
} from '../sessions/subscriptions';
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
export { TrackingTable, type Tracker } from '../sessions/tracking-table';
export { trackingHandlers } from '../sessions/tracking-handlers';
export { waitHandlers } from '../sessions/wait-handlers';
