/**
 * replication: the stream between master and replicas. `Feeds` and `Backlog` are the side of the master, `MasterLink` is
 * that of the replica. `SlotFeed` copies single slots to another server.
 */
export type { Backlog } from './backlog';
export { BACKLOG_FILE_BYTES, BacklogFiles, FRAME_BYTES, type BacklogFilesState } from './backlog-files';
export { Broadcast } from './broadcast';
export { ExpiryWatch } from './slot-feed';
export { commandsToUndoFlush } from './slot-flush';
export { Feeds, type BacklogExtension } from './feeds';
export { FileTransfer } from './file-transfer';
export { History, isStreamId, NO_OFFSET } from './history';
export { CAUGHT_UP, memberCapability, memberIn, OBSERVER, TAKES_STALE, TELL_END, type Introduction } from './handshake';
export { type Connect } from './link-attempt';
export { LinkLine, STREAM_PIECE_BYTES } from './link-attempt';
export { MasterLink, type LinkState, type LinkUser } from './master-link';
export {
  commonModules,
  modulesOfReader,
  modulesOfVersion,
  moduleTypesIn,
  readsModulePayload,
  supportOfCommand,
  supportOfType,
} from './module-types';
export {
  ANNOUNCED_VERSION,
  GUESSED_RELEASE,
  hasOurJson,
  knowsVersion,
  NEWEST_RELEASE,
  OLDEST_RELEASE,
  probeRelease,
  releaseOfVersion,
  REDIS_7_4,
  RELEASES,
  BUDGET_LEVEL,
  CODEC_LEVEL,
  FORMER_CODEC_LEVEL,
  STREAM_LEVEL,
  type Release,
} from './releases';
export { Transfer } from './transfer';
export { ReplicaFeed, type FeedState } from './replica-feed';
export { SlotFeed, type SlotFeedSink } from './slot-feed';
export { SlotSweep } from './slot-sweep';
export { STREAM_LIMITS, StreamReader } from './stream-reader';
export { ReadPacer } from './read-pacer';
