export { Backlog } from '../parts/replication/backlog';
export { Broadcast } from '../parts/replication/broadcast';
export { ExpiryWatch } from '../parts/replication/slot-feed';
export { Feeds, type FeedSettings } from '../parts/replication/feeds';
export { FileTransfer } from '../parts/replication/file-transfer';
export { History, isStreamId, NO_OFFSET, NO_STREAM } from '../parts/replication/history';
export { Handshake, OBSERVER, type HandshakeEnd, type Introduction } from '../parts/replication/handshake';
export { type Connect } from '../parts/replication/link-attempt';
export { LinkLine } from '../parts/replication/link-attempt';
export { MasterLink, type LinkState, type LinkUser } from '../parts/replication/master-link';
export {
  ANNOUNCED_VERSION,
  NEWEST_RELEASE,
  OLDEST_RELEASE,
  probeRelease,
  releaseOfVersion,
  RELEASES,
  SAME_VERSION,
  type Release,
} from '../parts/replication/releases';
export { Transfer } from '../parts/replication/transfer';
export { ReplicaFeed, type FeedState, type ReplicaConnection } from '../parts/replication/replica-feed';
export { SlotFeed, type SlotFeedPhase, type SlotFeedSink, type SlotFeedSource } from '../parts/replication/slot-feed';
export { SlotSweep } from '../parts/replication/slot-sweep';
export { STREAM_LIMITS, StreamReader } from '../parts/replication/stream-reader';
