export { Backlog } from '../replication/backlog';
export { Broadcast } from '../replication/broadcast';
export { ExpiryWatch } from '../replication/slot-feed';
export { Feeds, type FeedSettings } from '../replication/feeds';
export { FileTransfer } from '../replication/file-transfer';
export { History, isStreamId, NO_OFFSET, NO_STREAM } from '../replication/history';
export { Handshake, OBSERVER, type HandshakeEnd, type Introduction } from '../replication/handshake';
export { type Connect } from '../replication/link-attempt';
export { LinkLine } from '../replication/link-attempt';
export { MasterLink, type LinkState, type LinkUser } from '../replication/master-link';
export {
  ANNOUNCED_VERSION,
  NEWEST_RELEASE,
  OLDEST_RELEASE,
  probeRelease,
  releaseOfVersion,
  RELEASES,
  SAME_VERSION,
  type Release,
} from '../replication/releases';
export { Transfer } from '../replication/transfer';
export { ReplicaFeed, type FeedState, type ReplicaConnection } from '../replication/replica-feed';
export { SlotFeed, type SlotFeedPhase, type SlotFeedSink, type SlotFeedSource } from '../replication/slot-feed';
export { SlotSweep } from '../replication/slot-sweep';
export { STREAM_LIMITS, StreamReader } from '../replication/stream-reader';
