export {
  channelsFrom,
  FOR_SUBSCRIBERS,
  HEAP_BYTES_PER_SUBSCRIPTION,
  NAME_BYTES_MAX,
  Subscriptions,
  TOPIC_KINDS,
  writeConfirmation,
  type TopicKind,
} from '../parts/sessions/subscriptions';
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
} from '../parts/sessions/errors';
export { monitorLine } from '../parts/sessions/shown-words';
export {
  replySlowEntries,
  SlowCommands,
  slowEntryCount,
  type SlowEntry,
  type StartedCommand,
} from '../parts/sessions/slow-commands';
export { TrackingTable, type Tracker } from '../parts/sessions/tracking-table';
export { trackingHandlers } from '../parts/sessions/tracking-handlers';
export { waitHandlers } from '../parts/sessions/wait-handlers';
