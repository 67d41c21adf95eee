/**
 * ReplicaSyncs: synchronizes replicas that connect (PSYNC, SYNC): with the missing part of the stream, or with a
 * snapshot first.
 *
 * How a full sync goes:
 *
 *   1. The replica waits (state `waiting`). Before a streamed snapshot it waits for a few seconds, so that other
 *      replicas can share it (`repl-diskless-sync-delay`). A long copy also waits for the missing members of its group.
 *   2. Between two commands, when the journal has nothing pending, the snapshot begins. The stream offset at that
 *      moment is its position, and the replicas are told it (+FULLRESYNC). From then on the backlog keeps the stream.
 *   3. A replica that understands the EOF mark receives the snapshot while it is made (Broadcast). For others, and with
 *      `repl-diskless-sync no`, it is written to a file, which is then sent to each of them (FileTransfer).
 *   4. The stream follows from that position on: after a file at once, after a streamed snapshot when the replica has
 *      sent its first REPLCONF ACK.
 *
 * What the replica does meanwhile is described in replica-role.ts. One snapshot serves all replicas that wait for the
 * same kind, and only one is made at a time. A replica that connects meanwhile waits for the next one. A node that is
 * itself a replica serves its replicas from its master's stream, as long as its data have a position in that. Saves
 * and rewrites may run at the same time, because snapshots are independent of each other. Log messages are Redis'.
 */
import { KIB } from '../../../base';
import { Broadcast, FileTransfer, TELL_END, type ReplicaFeed } from '../../../parts/replication';
import { SnapshotFile, SnapshotStream, type StreamPosition } from '../../../storage';
import type { DataNode } from '../data-node';
import { reasonOf } from '../persistence/paths';
import { rdbOptions } from '../persistence/snapshot-options';
import { SnapshotRun } from '../persistence/snapshot-run';
import type { Session } from '../session';
import type { Replication } from './replication';
import { isLagging, syncBacklog } from './sync-backlog';

/** How long replicas may take to receive the rest of the stream when the node stops. */
const FINISH_MS_MAX = 1000;
/** A copy waits for other members for about half of the time that it takes, at this rate, but no longer than the maximum. */
const GATHER_BYTES_PER_MS = 80 * KIB;
const GATHER_MS_MAX = 10_000;

export class ReplicaSyncs {
  /** The sessions of the replicas. */
  readonly sessions = new Map<ReplicaFeed, Session>();
  /** The snapshot that is being made; null if none is. */
  run: SnapshotRun | null = null;
  /** The replicas that it is for. */
  private group: readonly ReplicaFeed[] = [];
  /** Called when the last replica has disconnected. */
  private onAllGone: () => void = () => undefined;

  constructor(
    private readonly node: DataNode,
    private readonly replication: Replication,
  ) {}

  // ── connections of replicas ──────────────────────────────────────────────────────────────────────────────────

  /**
   * PSYNC: a client becomes a replica. It has the stream `id` up to `offset`; `id` is "?" if it has none. If the
   * backlog reaches back far enough it continues from there (+CONTINUE); otherwise it waits for a snapshot.
   */
  acceptPsync(session: Session, feed: ReplicaFeed, id: string, offset: number): void {
    const { node } = this;
    const { feeds, history, older } = this.replication;
    if (feeds.canContinue(id, offset) && older.knowsStreamFrom(feed, offset)) {
      node.statistics.partialSyncs++;
      this.sessions.set(feed, session);
      answerPsync(feed, feed.knowsPsync2 ? `+CONTINUE ${history.id}` : '+CONTINUE');
      this.log(
        `Partial resynchronization request from ${feed.name} accepted. ` +
          `Sending ${feeds.backlog!.end - offset} bytes of backlog starting from offset ${offset + 1}.`,
      );
      feeds.attachAt(feed, offset);
      this.replication.startTicking();
      return;
    }
    if (id === '?') {
      this.log(`Full resync requested by replica ${feed.name}`);
    } else {
      node.statistics.partialRefusals++;
      this.log(`Partial resynchronization not accepted: ${this.reasonAgainst(id, offset)}`);
    }
    this.startFullSync(session, feed);
  }

  /** SYNC, or a PSYNC that cannot continue: the replica waits for a snapshot. */
  startFullSync(session: Session, feed: ReplicaFeed): void {
    const { node } = this;
    const { feeds } = this.replication;
    const { streamPosition } = this.replication;
    // The count raises an alert about replicas that start over. A backup or an analysis is no such replica.
    if (!feed.wantsOnlySnapshot) node.statistics.fullSyncs++;
    this.sessions.set(feed, session);
    if (this.replication.isReplica && !feeds.hasBacklog && streamPosition !== null)
      feeds.startOver(streamPosition.offset);
    feeds.attach(feed, !this.replication.isReplica);
    this.replication.startTicking();
    if (this.run !== null) this.log('Current snapshot has other receivers. Waiting for next snapshot for SYNC');
    node.tasks.betweenCommands(() => this.startDueSnapshot());
  }

  private reasonAgainst(id: string, offset: number): string {
    const { feeds, history } = this.replication;
    const fork = history.forks.find((each) => each.id === id);
    if (id !== history.id && fork === undefined) {
      return `Replication ID mismatch (Replica asked for '${id}', my replication IDs are '${history.id}' and '${history.formerId}')`;
    }
    if (!history.covers(id, offset)) {
      return `Requested offset for second ID was ${offset + 1}, but I can reply up to ${fork!.end + 1}`;
    }
    if (feeds.canContinue(id, offset)) return 'the backlog may contain commands that the replica does not know';
    return `for lack of backlog (Replica request was: ${offset + 1}, it has ${feeds.backlog?.start ?? 0} to ${feeds.backlog?.end ?? 0})`;
  }

  /** The connection of a replica was closed. */
  disconnected(feed: ReplicaFeed): void {
    if (this.sessions.delete(feed)) this.replication.older.left(feed);
    this.replication.feeds.remove(feed);
    this.abandonIfUnused();
    if (this.sessions.size === 0) this.onAllGone();
  }

  /**
   * The node stops. Replicas that are online receive the rest of the stream, within a time limit; the others are
   * disconnected.
   */
  disconnectAll(): Promise<void> {
    const { feeds } = this.replication;
    for (const [feed, session] of this.sessions) {
      // Commands of this replica are no longer read.
      session.closing = true;
      if (feed.state === 'online') feeds.finish(feed);
      else feeds.drop(feed);
    }
    if (this.sessions.size === 0) return Promise.resolve();
    return new Promise((resolve) => {
      const timeIsUp = (): void => this.sessions.forEach(({ connection }) => connection.destroy());
      const cancel = this.node.world.timers.after(FINISH_MS_MAX, timeIsUp, true);
      this.onAllGone = () => {
        cancel();
        resolve();
      };
    });
  }

  private abandonIfUnused(): void {
    if (this.run === null || this.group.some(({ isAttached }) => isAttached)) return;
    this.log('All replicas that waited for the snapshot have disconnected: it is abandoned');
    this.run.abandon();
    this.run = null;
  }

  /** Lets the throttle wait for the replicas that have fallen behind. */
  reviewLag(): void {
    for (const feed of this.replication.feeds.all)
      if (!feed.isCatchingUp && isLagging(this.node, feed)) this.node.throttle.add(syncBacklog(this.node, feed, null));
  }

  /** Ten times a second. */
  tick(): void {
    // Replicas may have been dropped whose connections are not closed yet.
    this.abandonIfUnused();
    this.reviewLag();
    for (const [feed, session] of this.sessions) {
      feed.heardAtMs = session.lastActiveMs;
      if (feed.isAttached) this.node.checkOutputLimit(session);
    }
    this.startDueSnapshot();
  }

  // ── snapshots ────────────────────────────────────────────────────────────────────────────────────────────────

  /** Begins a snapshot if replicas have waited long enough. Must not be called while a command runs. */
  private startDueSnapshot(): void {
    if (this.run !== null) return;
    const group = this.dueGroup();
    if (group.length === 0) return;
    const { replication } = this;
    // If the append-only file cannot take the pending changes now, their offset is not final.
    if (!replication.commitPending()) return;
    if (!replication.isReplica) this.node.journal.forgetDatabase();
    const { streamPosition } = replication;
    // This node is a replica whose data have no position. The replicas will reconnect.
    if (streamPosition === null) return this.dropGroup(group);
    this.begin(group, streamPosition);
  }

  /** The replicas that wait for the same kind of snapshot and need not wait longer; empty if there are none. */
  private dueGroup(): readonly ReplicaFeed[] {
    const { feeds, older } = this.replication;
    const waiting = feeds.all.filter((feed) => feed.state === 'waiting' && older.mayBegin(feed));
    for (const first of waiting) {
      const isStreamed = this.isStreamed(first);
      const group = waiting.filter((feed) => this.isStreamed(feed) === isStreamed && this.wantSame(feed, first));
      if (!isStreamed || this.hasGathered(group)) return group;
    }
    return [];
  }

  private hasGathered(group: readonly ReplicaFeed[]): boolean {
    const { settings, world } = this.node;
    const countMax = settings.values['repl-diskless-sync-max-replicas'];
    if ((countMax > 0 && group.length >= countMax) || this.node.isShuttingDown) return true;
    const waitedMs = world.clock.monotonicMs() - group[0].waitsSinceMs;
    return waitedMs >= Math.max(settings.values['repl-diskless-sync-delay'] * 1000, this.gatherMsFor(group));
  }

  /** A member that comes just after the start of a copy would have to wait for its end, and then for a second one. */
  private gatherMsFor(group: readonly ReplicaFeed[]): number {
    const { controlPlane, isReplica, memory } = this.node;
    const isMember = (feed: ReplicaFeed): boolean => !feed.isObserver && !feed.wantsOnlySnapshot;
    const isAnyMissing = this.replication.feeds.all.filter(isMember).length < (controlPlane?.replicaCount ?? 0);
    if (isReplica || !isAnyMissing || !group.every(isMember)) return 0;
    return Math.min(GATHER_MS_MAX, memory.usedBytes() / GATHER_BYTES_PER_MS);
  }

  /** Whether a replica receives the snapshot while it is made. */
  private isStreamed(feed: ReplicaFeed): boolean {
    return feed.knowsEndMark && (this.node.settings.values['repl-diskless-sync'] || feed.wantsFiltered);
  }

  private begin(group: readonly ReplicaFeed[], position: StreamPosition): void {
    const { node } = this;
    const isStreamed = this.isStreamed(group[0]);
    const beganMs = node.world.clock.monotonicMs();
    this.log(`Starting BGSAVE for SYNC with target: ${isStreamed ? 'replicas sockets' : 'disk'}`);
    try {
      if (isStreamed) this.beginStream(group, position);
      else this.beginFile(group, position);
      this.group = group;
    } catch (error) {
      this.log(`BGSAVE for replication failed: ${reasonOf(error)}`, 'warning');
      this.dropGroup(group);
      return;
    }
    this.replication.older.snapshotBegan(group);
    node.persistence.snapshotBegan(beganMs);
  }

  /** Tells the replicas the position of the snapshot. */
  private announceSnapshot(group: readonly ReplicaFeed[], { id, offset }: StreamPosition): void {
    for (const feed of group) {
      feed.position = offset;
      if (!feed.isOld) answerPsync(feed, `+FULLRESYNC ${id} ${offset}`);
    }
  }

  private beginStream(group: readonly ReplicaFeed[], position: StreamPosition): void {
    const { node } = this;
    const { keyspace, world } = node;
    const { wantsFunctions, wantsKeys } = group[0];
    const general = rdbOptions(node, 'rdb', false);
    const functions = wantsFunctions ? general.functions : [];
    const version = this.replication.older.rdbVersionFor(group[0]);
    const options = { ...general, functions, isWithoutKeys: !wantsKeys, version, isVersionFixed: true };
    const mark = world.random.identifier();
    this.announceSnapshot(group, position);
    for (const feed of group) feed.state = 'receiving';
    const broadcast = new Broadcast(group, mark);
    this.run = new SnapshotRun(
      node,
      (done) => new SnapshotStream(keyspace, options, broadcast, done),
      (error) => node.tasks.timed(() => this.streamEnded(broadcast, error)),
    );
    for (const feed of group) node.throttle.add(syncBacklog(node, feed, this.run));
  }

  private streamEnded(broadcast: Broadcast, error: Error | null): void {
    const { feeds } = this.replication;
    const present = broadcast.present;
    this.run = null;
    if (error !== null) {
      this.log(`SYNC failed: ${reasonOf(error)}`, 'warning');
      return this.dropGroup(present);
    }
    broadcast.end();
    feeds.sentBytes += broadcast.sentBytes;
    for (const feed of present) {
      feed.hasSnapshot = true;
      if (this.endsWithSnapshot(feed)) continue;
      feed.state = 'received';
      feed.ackedAtMs = this.node.world.clock.monotonicMs();
      this.log(
        `Streamed replica with replica ${feed.name} succeeded (socket). ` +
          'Waiting for REPLCONF ACK from replica to enable streaming',
      );
    }
    feeds.onChange();
  }

  /** Disconnects a replica that wanted only a snapshot. Returns false for others. */
  private endsWithSnapshot(feed: ReplicaFeed): boolean {
    if (!feed.wantsOnlySnapshot) return false;
    this.log(`RDB transfer completed, rdb only replica (${feed.name}) should be disconnected asap`);
    feed.connection.end();
    this.disconnected(feed);
    return true;
  }

  private beginFile(group: readonly ReplicaFeed[], position: StreamPosition): void {
    const { node } = this;
    const { keyspace, persistence, world } = node;
    persistence.lockDirectory();
    const path = persistence.saves.temporaryPath();
    const version = this.replication.older.rdbVersionFor(group[0]);
    const options = { ...rdbOptions(node, 'rdb', false), version, isVersionFixed: true };
    this.run = new SnapshotRun(
      node,
      (done) => new SnapshotFile(keyspace, world.files, path, options, done),
      (error) => node.tasks.timed(() => this.fileWritten(group, path, error)),
    );
    this.announceSnapshot(group, position);
    for (const feed of group) feed.state = 'saving';
    for (const feed of group) node.throttle.add(syncBacklog(node, feed, this.run));
  }

  private fileWritten(group: readonly ReplicaFeed[], path: string, error: Error | null): void {
    const present = group.filter(({ isAttached }) => isAttached);
    this.run = null;
    try {
      if (error !== null) throw error;
      for (const feed of present) this.beginTransfer(feed, path);
    } catch (cause) {
      this.log(`SYNC failed. BGSAVE returned an error: ${reasonOf(cause)}`, 'warning');
      this.dropGroup(present);
    }
    // Transfers that have opened the file can still read it.
    this.node.world.files.removeLater(path, () => undefined);
    this.replication.feeds.onChange();
  }

  private beginTransfer(feed: ReplicaFeed, path: string): void {
    const { feeds } = this.replication;
    const file = this.node.world.files.open(path);
    feed.state = 'fetching';
    feed.transfer = new FileTransfer(file, feed.connection, (error) => {
      feed.transfer = null;
      feed.hasSnapshot = true;
      feeds.sentBytes += file.size;
      if (error !== null) {
        this.log(`Failed sending the RDB to replica ${feed.name}: ${reasonOf(error)}`, 'warning');
        feeds.drop(feed);
      } else if (!this.endsWithSnapshot(feed)) {
        this.log(`Synchronization with replica ${feed.name} succeeded`);
        feeds.putOnline(feed);
      }
    });
    feeds.drained(feed);
  }

  /** Whether two replicas can share a snapshot. */
  private wantSame(one: ReplicaFeed, other: ReplicaFeed): boolean {
    const { older } = this.replication;
    return (
      one.wantsKeys === other.wantsKeys &&
      one.wantsFunctions === other.wantsFunctions &&
      older.rdbVersionFor(one) === older.rdbVersionFor(other)
    );
  }

  private dropGroup(group: readonly ReplicaFeed[]): void {
    for (const feed of group) this.replication.feeds.drop(feed);
  }

  private log(message: string, level: 'notice' | 'warning' = 'notice'): void {
    this.node.world.log(level, message);
  }
}

function answerPsync({ awaitsEnd, connection }: ReplicaFeed, answer: string): void {
  connection.write(Buffer.from(`${answer}${awaitsEnd ? ` ${TELL_END}` : ''}\r\n`));
}
