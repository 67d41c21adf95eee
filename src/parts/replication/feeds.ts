/**
 * Feeds: all replicas of a node, and the replication stream that they are sent.
 *
 * The bytes come from the journal if the node is a master (`write`), or from its own master if it is a replica
 * (`relay`). They are copied once, to the backlog. At the end of the turn each replica that is online is sent the new
 * part with one write and no copy. If its connection has too much to send, it gets nothing until the connection has
 * `drained`; the rest waits in the backlog. The owner disconnects replicas for which more waits than the settings
 * allow. A replica that `takesBatches` is sent a dense stream only every few milliseconds.
 *
 * A master also sends messages that are not changes (PING, REPLCONF GETACK). They are inserted between two commits
 * and advance the journal's offset.
 *
 * What always holds: the end of the backlog is the journal's offset without the pending bytes. A replica that is
 * online is sent exactly the bytes from the offset at which it was attached.
 */
import { ascii, type World } from '../../base';
import { confirmedByCount } from '../../failover';
import { encodeCommand } from '../../resp';
import type { Journal, JournalSink } from '../../storage';
import { Backlog } from './backlog';
import { Batches } from './batches';
import { CAUGHT_UP } from './handshake';
import type { History } from './history';
import type { ReplicaFeed } from './replica-feed';

export interface FeedSettings {
  readonly 'repl-backlog-size': number;
  readonly 'repl-backlog-ttl': number;
  readonly 'repl-ping-replica-period': number;
  readonly 'repl-timeout': number;
}

/** Has older bytes of the stream than the backlog, for replicas that have not caught up since they connected. */
export interface BacklogExtension {
  /** The lowest offset that the backlog must keep for the extension; Infinity for none. */
  readonly neededFrom: number;
  has(offset: number): boolean;
  /** Does what `sendFrom` of the feed does, but lends the connection no memory of the backlog. */
  serve(feed: ReplicaFeed, backlog: Backlog): number;
  /** The backlog has been replaced or freed. */
  clear(): void;
}

const PING: Uint8Array = encodeCommand(['PING']);
const GET_ACK: Uint8Array = encodeCommand(['REPLCONF', 'GETACK', '*']);
/** Tells a waiting replica that the master is alive. */
const BLANK_LINE = ascii('\n');
const CAUGHT_UP_LINE = ascii(`${CAUGHT_UP}\r\n`);
const KEEP_ALIVE_MS = 1000;

export class Feeds implements JournalSink {
  /** A replica was added or removed, or has changed its state. */
  onChange: () => void = () => undefined;
  /** A replica has acknowledged a higher offset. */
  onAcknowledged: (feed: ReplicaFeed) => void = () => undefined;
  /** The replicas in the order in which they connected. */
  readonly all: ReplicaFeed[] = [];
  /** Null until the first replica connects, and again some time after the last one has gone. */
  backlog: Backlog | null = null;
  extension: BacklogExtension | null = null;
  /** Bytes of the stream that were passed to connections. */
  sentBytes = 0;
  /** The offset after the last change in a master's stream. Only messages follow it. */
  changedOffset = 0;

  private isReading = false;
  /** The end of the backlog when replicas were last sent new bytes. */
  private sentEnd = -1;
  private readonly batches: Batches;
  private willContinue = false;
  private lastPingMs = 0;
  private lastKeepAliveMs = 0;
  /** When the last replica disconnected. */
  private aloneSinceMs = 0;
  private readonly neededFrom = (): number => this.leastNeeded();

  /** @param settle commits the pending bytes of the journal; returns whether none are pending afterwards */
  constructor(
    private readonly journal: Journal,
    private readonly history: History,
    private readonly world: World,
    private readonly settings: FeedSettings,
    private readonly settle: () => boolean,
  ) {
    this.batches = new Batches(world, () => this.send('all'));
  }

  get hasBacklog(): boolean {
    return this.backlog !== null;
  }

  /** Whether the stream comes from this node's journal. */
  get isMasterStream(): boolean {
    return this.isReading;
  }

  // ── what comes in ────────────────────────────────────────────────────────────────────────────────────────────

  /** Begins to read the journal, as a master. Creates a backlog if there is none. */
  startReading(): void {
    const { journal } = this;
    if (!this.isReading) this.changedOffset = journal.offset - journal.pendingBytes;
    this.isReading = true;
    // The journal hands pending bytes to new readers too.
    if (this.backlog === null) this.makeBacklog(journal.offset - journal.pendingBytes);
    if (this.all.length === 0) this.aloneSinceMs = this.world.clock.monotonicMs();
    journal.addReader(this);
  }

  /** Stops reading the journal. From now on the stream comes through `relay`. The backlog stays. */
  stopReading(): void {
    this.isReading = false;
    this.journal.removeReader(this);
  }

  /** Takes bytes from the journal. */
  write(buffer: Uint8Array, start: number, end: number): void {
    this.backlog!.write(buffer, start, end);
    this.changedOffset = this.backlog!.end;
  }

  /** Takes bytes of the stream from this node's own master, for its replicas. Only whole units. */
  relay(buffer: Uint8Array, start: number, end: number): void {
    this.backlog?.write(buffer, start, end);
  }

  /**
   * The node's data now belong to another stream or another offset, so the backlog is useless. Disconnects all
   * replicas.
   */
  startOver(offset: number): void {
    this.dropAll();
    this.makeBacklog(offset);
  }

  /**
   * Inserts REPLCONF GETACK into the stream, which replicas answer at once. Not while a command runs.
   * @param isUrgent whether even those that take batches get it now
   */
  requestAcknowledgements(isUrgent = true): void {
    if (this.all.length > 0) this.insert(GET_ACK, isUrgent);
  }

  /**
   * Inserts a message of this master into the stream. A replica must not do this, because the stream belongs to its
   * master.
   */
  insert(message: Uint8Array, isUrgent = true): void {
    const { backlog, journal } = this;
    if (!this.isReading || backlog === null || !this.settle()) return;
    backlog.write(message, 0, message.length);
    journal.moveTo(journal.offset + message.length);
    this.send(isUrgent ? 'all' : 'first');
  }

  resizeBacklog(bytes: number): void {
    if (this.backlog === null) return;
    this.backlog.bytesMax = bytes;
    this.backlog.trim();
  }

  private makeBacklog(offset: number): void {
    this.backlog = new Backlog(offset, this.settings['repl-backlog-size'], this.neededFrom);
    this.extension?.clear();
    this.sentEnd = offset;
    this.changedOffset = offset;
    this.aloneSinceMs = this.world.clock.monotonicMs();
  }

  private leastNeeded(): number {
    const { extension } = this;
    let least = extension?.neededFrom ?? Infinity;
    for (const feed of this.all) {
      if (!feed.isJoining || !extension!.has(feed.position)) least = Math.min(least, feed.neededFrom);
    }
    return least;
  }

  // ── what goes out ────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Sends new bytes to the replicas at the end of a turn. Fast if there are none.
   * @param atOnce which replicas get them now, and not with the next batch; `first` are those that take no batches
   */
  send(atOnce: 'all' | 'first' | 'none' = 'first'): void {
    const { all, backlog } = this;
    if (backlog === null || (backlog.end === this.sentEnd && atOnce !== 'all')) return;
    this.sentEnd = backlog.end;
    let isBatchDue: boolean | null = null;
    for (let i = 0; i < all.length; i++) {
      const feed = all[i];
      if (feed.state !== 'online') continue;
      const mayWait = atOnce === 'none' || (atOnce === 'first' && feed.takesBatches);
      if (!mayWait || (isBatchDue ??= !this.batches.putsOff(backlog.end - feed.position))) this.sendTo(feed, backlog);
    }
  }

  /** The connection of a replica has sent everything that it had. */
  drained(feed: ReplicaFeed): void {
    // It is filled again at once, so its unsent bytes may be the same at each tick.
    feed.movedAtMs = this.world.clock.monotonicMs();
    this.continueSending(feed);
  }

  private continueSending(feed: ReplicaFeed): void {
    if (feed.transfer !== null) {
      if (feed.transfer.advance()) this.continueLater();
    } else if (feed.state === 'online' && this.backlog !== null) {
      this.sendTo(feed, this.backlog);
    }
  }

  private sendTo(feed: ReplicaFeed, backlog: Backlog): void {
    this.sentBytes += feed.isJoining ? this.extension!.serve(feed, backlog) : feed.sendFrom(backlog);
    if (feed.mayGoOn(backlog)) this.continueLater();
    if (!feed.awaitsEnd || feed.position < backlog.end || feed.state !== 'online') return;
    feed.awaitsEnd = false;
    feed.connection.write(CAUGHT_UP_LINE);
  }

  /** Continues sending in the next event-loop iteration, because enough was sent for this one. */
  private continueLater(): void {
    if (this.willContinue) return;
    this.willContinue = true;
    this.world.timers.endOfTurn(() => {
      this.willContinue = false;
      for (const feed of this.all.slice()) this.continueSending(feed);
    });
  }

  // ── replicas ─────────────────────────────────────────────────────────────────────────────────────────────────

  /** Whether a replica that has the stream `id` up to `offset` can continue from there. */
  canContinue(id: string, offset: number): boolean {
    const isKept = this.backlog?.reaches(offset) === true || this.extension?.has(offset) === true;
    return isKept && this.history.covers(id, offset);
  }

  /**
   * Adds a replica that waits for a snapshot. The first replica of a master begins a new stream, because no other
   * node can know the old one.
   */
  attach(feed: ReplicaFeed, isMaster: boolean): void {
    if (isMaster && this.backlog === null) this.history.begin();
    if (isMaster) this.startReading();
    feed.state = 'waiting';
    feed.isJoining = this.extension !== null;
    feed.waitsSinceMs = feed.movedAtMs = this.world.clock.monotonicMs();
    this.all.push(feed);
    this.onChange();
  }

  /** Adds a replica that continues from an offset, see `canContinue`. */
  attachAt(feed: ReplicaFeed, offset: number): void {
    feed.position = offset;
    feed.isJoining = this.extension !== null;
    feed.waitsSinceMs = this.world.clock.monotonicMs();
    this.all.push(feed);
    this.putOnline(feed);
  }

  /** The replica has all data up to its position. From there on it is sent the stream. */
  putOnline(feed: ReplicaFeed): void {
    feed.state = 'online';
    feed.ackedAtMs = feed.movedAtMs = this.world.clock.monotonicMs();
    this.onChange();
    this.continueSending(feed);
  }

  /**
   * Records an acknowledgement; an invalid offset is NaN. Offsets beyond what the replica was sent are reduced to
   * that.
   */
  acknowledge(feed: ReplicaFeed, offset: number, diskOffset: number): void {
    const { position } = feed;
    if (offset > feed.ackedOffset) feed.ackedOffset = Math.min(offset, position);
    if (diskOffset > feed.ackedDiskOffset) feed.ackedDiskOffset = Math.min(diskOffset, position);
    feed.ackedAtMs = this.world.clock.monotonicMs();
    if (!feed.hasAcknowledged) feed.movedAtMs = feed.ackedAtMs;
    feed.hasAcknowledged = true;
    if (feed.state === 'received') this.putOnline(feed);
    this.onAcknowledged(feed);
  }

  /** Disconnects a replica. */
  drop(feed: ReplicaFeed): void {
    feed.connection.destroy();
    this.remove(feed);
  }

  /** Sends a replica the rest of the stream if all of that is in memory, and then the end of the connection. */
  finish(feed: ReplicaFeed): void {
    const { backlog } = this;
    if (backlog?.reaches(feed.position) === true) this.sentBytes += feed.sendRest(backlog);
    feed.connection.finish();
    this.remove(feed);
  }

  dropAll(): void {
    while (this.all.length > 0) this.drop(this.all[0]);
  }

  /** The connection of a replica is closed. */
  remove(feed: ReplicaFeed): void {
    feed.state = 'gone';
    feed.transfer?.abandon();
    feed.transfer = null;
    const at = this.all.indexOf(feed);
    if (at < 0) return;
    this.all.splice(at, 1);
    if (this.all.length === 0) this.aloneSinceMs = this.world.clock.monotonicMs();
    this.onChange();
  }

  // ── time ─────────────────────────────────────────────────────────────────────────────────────────────────────

  /** Must be called ten times a second. */
  tick(): void {
    const nowMs = this.world.clock.monotonicMs();
    const keepsAlive = nowMs - this.lastKeepAliveMs >= KEEP_ALIVE_MS;
    if (keepsAlive) this.lastKeepAliveMs = nowMs;
    for (const feed of this.all.slice()) {
      feed.watch(nowMs);
      if (this.isSilent(feed, nowMs)) {
        this.world.log('warning', `Disconnecting timedout replica (${wordFor(feed)}): ${feed.name}`);
        this.drop(feed);
      } else {
        if (keepsAlive && (feed.state === 'waiting' || feed.state === 'saving')) feed.connection.write(BLANK_LINE);
        this.continueSending(feed);
      }
    }
  }

  /** Whether the replica was silent for too long, or its connection has unsent bytes and does not progress. */
  private isSilent(feed: ReplicaFeed, nowMs: number): boolean {
    const timeoutMs = this.settings['repl-timeout'] * 1000;
    // A large snapshot takes longer to load than the timeout.
    if (feed.isServed && !feed.hasAcknowledged && nowMs - feed.heardAtMs <= timeoutMs) return false;
    if (nowMs - feed.movedAtMs > timeoutMs) return true;
    return feed.isServed && !feed.isOld && nowMs - feed.ackedAtMs > timeoutMs;
  }

  /** Must be called ten times a second by a master. Sends pings, and frees the backlog when it is due. */
  tendStream(): void {
    const { backlog, settings } = this;
    const nowMs = this.world.clock.monotonicMs();
    if (this.all.length > 0) {
      if (nowMs - this.lastPingMs < settings['repl-ping-replica-period'] * 1000) return;
      this.lastPingMs = nowMs;
      this.insert(PING);
      return;
    }
    const freedAfterSeconds = settings['repl-backlog-ttl'];
    // A node that waits for its role has a backlog, but must keep the id of its stream.
    const isLeft = backlog !== null && this.isReading && nowMs - this.aloneSinceMs > freedAfterSeconds * 1000;
    if (!isLeft || freedAfterSeconds === 0) return;
    // Without a new stream ID, a returning replica could ask for bytes that no backlog has any more.
    this.history.begin();
    this.stopReading();
    this.backlog = null;
    this.extension?.clear();
    this.world.log(
      'notice',
      `Replication backlog freed after ${freedAfterSeconds} seconds without connected replicas.`,
    );
  }

  // ── what is known ────────────────────────────────────────────────────────────────────────────────────────────

  /** Returns how many replicas have acknowledged this offset. */
  countAcknowledged(offset: number): number {
    let count = 0;
    for (const feed of this.all) if (feed.state === 'online' && feed.ackedOffset >= offset) count++;
    return count;
  }

  /** Returns the highest offset that so many replicas have acknowledged; 0 if fewer are online. */
  offsetAcknowledgedBy(count: number): number {
    return confirmedByCount(count, this.all);
  }

  /** Returns how many replicas have everything up to this offset on disk. */
  countOnDisk(offset: number): number {
    let count = 0;
    for (const feed of this.all) if (feed.state === 'online' && feed.ackedDiskOffset >= offset) count++;
    return count;
  }

  /** Returns how many replicas are online and were heard of within so many seconds. */
  countGood(seconds: number): number {
    const nowMs = this.world.clock.monotonicMs();
    let count = 0;
    for (const feed of this.all) {
      // In whole seconds, as in all places that show this lag.
      if (feed.isServed && !feed.isObserver && Math.floor((nowMs - feed.ackedAtMs) / 1000) <= seconds) count++;
    }
    return count;
  }
}

/** Returns Redis' word for what the replica was doing. */
function wordFor({ isServed, state }: ReplicaFeed): string {
  if (isServed) return 'streaming sync';
  return state === 'receiving' ? 'full sync' : 'rdb transfer';
}
