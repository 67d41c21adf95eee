/**
 * sessions: what data nodes and proxies both keep about their clients: subscriptions, tracked keys, their load and slow commands.
 */
export {
  channelsFrom,
  checkChannels,
  eachChannel,
  FOR_SUBSCRIBERS,
  HEAP_BYTES_PER_SUBSCRIPTION,
  KEY_EVENT_PREFIX,
  NAME_BYTES_MAX,
  Subscriptions,
  TOPIC_KINDS,
  writeConfirmation,
  type TopicKind,
} from './subscriptions';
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
export { largestRows, LOAD_REPORT, loadReportOf, type LoadReport } from './load-report';
export {
  HOT_KEY_BYTES_MAX,
  HOT_SAMPLES_MIN,
  LOAD_TICK_MS,
  LoadSampler,
  mergeRows,
  type LoadRow,
  type Sample,
} from './load-sampler';
export { monitorLine, REDACTED, secretPositions } from './shown-words';
export { replySlowEntries, SlowCommands, slowEntryCount, type SlowEntry, type StartedCommand } from './slow-commands';
export { TrackingTable, type Tracker } from './tracking-table';
export { trackingHandlers } from './tracking-handlers';
export { waitHandlers } from './wait-handlers';
export { ClientMemory, clientParts, UNREAD_BYTES_MAX } from './client-memory';
export { FanOut, pushProtocolOf } from './fan-out';
export { Rehearsal } from './rehearsal';
export { IS_POP, putBackOf, WAITED_MS_MIN } from './pops';
export { mergeUsage, NO_USAGE, usageRowsOf, usageSamples, type UsageRow } from './usage';
