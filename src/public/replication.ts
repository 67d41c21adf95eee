export { SlotFeed, type SlotFeedPhase, type SlotFeedSink, type SlotFeedSource } from '../parts/replication/slot-feed';
export { SlotSweep } from '../parts/replication/slot-sweep';
