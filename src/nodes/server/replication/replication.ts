/**
 * Replication: the role of a data node (master, or replica of another node), and the replicas that it serves.
 *
 * There is one replication stream, and each node has an offset in it. On a master, the stream is its journal, which
 * `feeds` sends to the replicas. On a replica, `replicaRole` receives the master's stream, applies it, and passes the
 * same bytes to `feeds` for the replica's own replicas. So they have the master's stream at the master's offsets. The
 * journal of a replica is used only for its append-only file. `history` identifies the stream (Redis' replid).
 *
 * A role changes only between two commands. What a demoted master does with writes that the new master lacks: it keeps
 * its data until the new master has answered its PSYNC. If the new master can continue the stream, nothing is lost.
 * Otherwise it sends a snapshot, which replaces the data, and those writes are gone. A node that is managed by config
 * servers or keeps files saves them first (control/rollback.ts).
 *
 * A replica that becomes a master gives the stream a new id and remembers the former one, so that other replicas of
 * the former master need only what they lack. Whenever the id changes, the node disconnects its own replicas; they
 * reconnect and learn the new id.
 */
import { ascii, assert, isFailpointOn, Output, type Bytes } from '../../../base';
import { Feeds, History, type ReplicaFeed } from '../../../parts/replication';
import { encodeCommand, ReplyWriter } from '../../../resp';
import type { StreamPosition } from '../../../storage';
import { Rollback } from '../control/rollback';
import type { DataNode } from '../data-node';
import { ROLE_CHANGED } from '../error-replies';
import { ReplicaRole } from './replica-role';
import { DiskBacklog } from './disk-backlog';
import { ManualFailover } from './manual-failover';
import { Marks } from './marks';
import { WriteQuorum } from './write-quorum';
import { AcknowledgementWaits, SYNC_REQUEST } from './acknowledgement-waits';
import { ReplicaSyncs } from './replica-syncs';
import { OlderReplicas } from './older-replicas';
import { StoredBacklog } from './stored-backlog';

const TICK_MS = 100;
const PUBLISH_HEADS = { channel: ascii('*3\r\n$7\r\nPUBLISH\r\n'), shard: ascii('*3\r\n$8\r\nSPUBLISH\r\n') };
const GET_SYNCED_ACK = encodeCommand(['REPLCONF', 'GETACK', SYNC_REQUEST]);

/** Address of a master. */
export interface MasterAddress {
  readonly host: string;
  readonly port: number;
}

export class Replication {
  readonly history: History;
  /** The replicas of this node, and the backlog. */
  readonly feeds: Feeds;
  readonly diskBacklog: DiskBacklog;
  readonly storedBacklog: StoredBacklog;
  readonly rollback: Rollback;
  /** Synchronizes replicas that connect. */
  readonly syncs: ReplicaSyncs;
  /** Serves replicas that cannot read everything. */
  readonly older: OlderReplicas;
  /** The work of this node as a replica. */
  readonly replicaRole: ReplicaRole;
  /** The command FAILOVER. */
  readonly manualFailover: ManualFailover;
  /** WAIT and WAITAOF. */
  readonly waits: AcknowledgementWaits;
  /** Tells proxies which commands of a lost connection are in the data. */
  readonly marks: Marks;
  /** Holds replies for `write-quorum`. */
  private readonly quorum: WriteQuorum;
  /** The master of this node; null if this node is a master. */
  master: MasterAddress | null = null;
  /** The role that the node takes after the transaction that has asked for it; else null. */
  requestedRole: { readonly master: MasterAddress | null } | null = null;
  /** The PUBLISH commands of this turn. */
  private readonly messages = new ReplyWriter(new Output());
  private cancelTick: (() => void) | null = null;
  isStopped = false;
  /** Whether this replica was allowed to change its data by itself. Under config servers, status names such a setting. */
  private mayHaveOwnChanges = false;
  private lastChange = { offset: 0, seenMs: -Infinity };
  private readonly checkFailover = (): void => this.manualFailover.check();
  private readonly checkSyncs = (): void => this.syncs.tick();

  constructor(private readonly node: DataNode) {
    const { settings, world } = node;
    this.history = new History(world.random);
    this.feeds = new Feeds(node.journal, this.history, world, settings.values, () => this.commitPending());
    this.diskBacklog = this.feeds.extension = new DiskBacklog(node, this.feeds);
    this.storedBacklog = new StoredBacklog(node);
    this.rollback = new Rollback(node);
    this.marks = new Marks(node, this.feeds);
    this.syncs = new ReplicaSyncs(node, this);
    this.older = new OlderReplicas(node, this);
    this.replicaRole = new ReplicaRole(node, this);
    this.manualFailover = new ManualFailover(node, this);
    this.waits = new AcknowledgementWaits(this.feeds, settings, node.persistence.appendOnly);
    node.persistence.appendOnly.onSynced = () => {
      this.waits.check();
      this.replicaRole.noteSynced();
    };
    this.quorum = new WriteQuorum(node, this.feeds);
    const update = (): void => this.updateStates();
    this.feeds.onChange = () => {
      this.marks.isAnnouncementDue = true;
      this.diskBacklog.review();
      if (!this.isStopped) node.controlPlane?.confirmers.review();
      update();
    };
    this.feeds.onAcknowledged = (feed) => this.acknowledged(feed);
    this.replicaRole.onChange = () => {
      const isSyncing = this.replicaRole.linkState === 'sync';
      if (isSyncing && node.clusterClients !== null) this.doubtWrites(0);
      if (isSyncing) node.directPort?.doubtView();
      update();
    };
    this.replicaRole.onPsyncAnswered = (isAccepted) => this.manualFailover.psyncAnswered(isAccepted);
    settings.onChange('replica-read-only', update);
    settings.onChange('replica-serve-stale-data', update);
    settings.onChange('min-replicas-to-write', update);
    settings.onChange('min-replicas-max-lag', update);
    settings.onChange('write-quorum', update);
    settings.onChange('repl-backlog-size', (bytes) => this.feeds.resizeBacklog(bytes));
    this.updateStates();
  }

  /** Follows the master that the settings name, if any. Called after the data were loaded from disk. */
  start(): void {
    const [host, port] = this.node.settings.values['replicaof'];
    if (host !== undefined) this.follow({ host, port: Number(port) });
    this.startTicking();
  }

  /**
   * Disconnects from the master and from the replicas. Resolves when the replicas have received everything, or after a
   * timeout.
   */
  stop(): Promise<void> {
    this.isStopped = true;
    this.cancelTick?.();
    this.replicaRole.disconnect();
    this.feeds.stopReading();
    this.rollback.stop();
    this.quorum.stop();
    this.older.stop();
    this.diskBacklog.stop(this.storedBacklog.write());
    return this.syncs.disconnectAll();
  }

  /** Starts the periodic work. A node that was not started needs it only from its first replica or master on. */
  startTicking(): void {
    if (this.isStopped) return;
    this.cancelTick ??= this.node.world.timers.every(TICK_MS, () => this.tick());
  }

  private tick(): void {
    const { node } = this;
    node.tasks.timed(() => {
      // Without its backlog, a master has no position by which it could be compared with a member that returns.
      const awaitsMember = this.feeds.all.length === 0 && (node.controlPlane?.replicaCount ?? 0) > 0;
      if (this.master === null && !node.areWritesPaused && !awaitsMember) this.feeds.tendStream();
      if (this.lastChange.offset !== this.feeds.changedOffset)
        this.lastChange = { offset: this.feeds.changedOffset, seenMs: node.world.clock.monotonicMs() };
      node.tasks.outsideScripts(this.checkFailover);
      this.diskBacklog.review();
      if (this.master === null && !node.areWritesPaused) this.diskBacklog.absent.tellReplicas();
      this.feeds.tick();
      node.controlPlane?.confirmers.tick();
      node.tasks.outsideScripts(this.checkSyncs);
      this.replicaRole.tick();
      this.updateStates();
      node.heldMessages.review();
      node.gracefulShutdown.check();
    });
  }

  get isReplica(): boolean {
    return this.master !== null;
  }

  /** The stream offset of the data of this node. */
  get offset(): number {
    return this.master === null ? this.node.journal.offset : this.replicaRole.offset;
  }

  /** Like `offset`, but on a master without the messages after its last committed change. */
  get changedOffset(): number {
    return this.feeds.isMasterStream ? this.feeds.changedOffset : this.offset;
  }

  /** No write beyond this offset was acknowledged, by this master or by the one before it. */
  get acknowledgedOffset(): number {
    const confirmed = this.node.quorum?.confirmedOffset ?? Infinity;
    return Math.min(this.changedOffset, Math.max(confirmed, this.history.formerEnd));
  }

  /** For how long the data of this master have not changed, at least. */
  get unchangedMs(): number {
    const { offset, seenMs } = this.lastChange;
    const { journal, world } = this.node;
    return journal.isPending || offset !== this.feeds.changedOffset ? 0 : world.clock.monotonicMs() - seenMs;
  }

  /** The number in `write-quorum`. With `auto` it is 0, because the master can go on without any replica. */
  get fixedQuorum(): number {
    const quorum = this.node.settings.values['write-quorum'];
    return quorum === 'auto' ? 0 : quorum;
  }

  /** Whether this node evicts no keys, because its master sends the deletions. */
  get leavesEvictionToMaster(): boolean {
    return this.master !== null && this.node.settings.values['replica-ignore-maxmemory'];
  }

  /**
   * Called at the end of a turn, after the append-only file was written. Sends new bytes to the replicas, and asks
   * them to acknowledge if a reply or a client waits for that.
   */
  commit(): void {
    const { feeds, node, quorum, waits } = this;
    this.marks.commit();
    node.heldMessages.review();
    // A pause of writes holds PUBLISH too. So these messages came before it, and the next master must get them.
    if (this.messages.out.length > 0 && !node.journal.isPending && !node.suspension.isActive) {
      feeds.insert(this.messages.out.take());
      this.syncs.reviewLag();
    }
    const needsConfirmation = quorum.isHolding && quorum.closeTurn();
    if ((needsConfirmation || waits.needsRequest) && !node.journal.isPending && !node.areWritesPaused) {
      if (waits.needsSync) feeds.insert(GET_SYNCED_ACK);
      else feeds.requestAcknowledgements(waits.needsRequest);
      waits.needsRequest = waits.needsSync = false;
      quorum.requested();
    }
    feeds.send(quorum.isAnswerDue ? 'none' : 'first');
    if (feeds.backlog !== null && feeds.backlog.end >= this.diskBacklog.reviewOffset) this.diskBacklog.review();
  }

  /** Sends a PUBLISH to the replicas, after the writes of this turn. It bypasses the journal, and so the file. */
  forwardMessage(kind: 'channel' | 'shard', channel: Bytes, message: Bytes): void {
    const { messages, node } = this;
    if (this.isReplica || !this.feeds.hasBacklog) return;
    messages.raw(PUBLISH_HEADS[kind]);
    messages.bulk(channel);
    messages.bulk(message);
    // A held message leaves when a replica answers, and nothing else may end that turn.
    node.turn.join(node.heldMessages);
  }

  get waitingMessageBytes(): number {
    return this.messages.out.length;
  }

  /** Must be called when other replicas confirm writes. */
  quorumChanged(): void {
    this.updateStates();
    this.quorum.acknowledged();
  }

  private acknowledged(feed: ReplicaFeed): void {
    this.node.controlPlane?.confirmers.acknowledged(feed);
    this.quorum.acknowledged();
    this.waits.check();
    this.node.moves?.importer?.flush();
    this.node.tasks.outsideScripts(this.checkFailover);
    this.node.gracefulShutdown.check();
  }

  /**
   * Commits the pending part of the journal. Returns whether nothing is pending afterwards. Must not be called while a
   * command runs.
   */
  commitPending(): boolean {
    const { journal, persistence } = this.node;
    if (journal.isPending) persistence.commit();
    return !journal.isPending;
  }

  // ── roles ────────────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Becomes a replica of another master. Called between two commands, or within REPLICAOF.
   * @param isFailover the other node is still a replica, and is asked to become the master (FAILOVER)
   * @param knownPosition the position of the data in the new master's stream, if it differs from that in our own
   */
  follow(master: MasterAddress, isFailover = false, knownPosition: StreamPosition | null = null): void {
    const { feeds, replicaRole, node } = this;
    let position = knownPosition ?? this.streamPosition ?? replicaRole.streamPosition;
    if (this.master === null) {
      // The data contain changes that could not be committed, so they match no position in a stream.
      if (!node.persistence.appendOnly.commitNow()) position = null;
      feeds.stopReading();
      this.marks.demoted();
      this.quorum.giveUp();
      node.heldMessages.drop('this node is no longer a master');
      node.directPort?.roleChanging();
      for (const session of node.sessions.values()) {
        if (session.isApplication) node.clusterClients?.waits.adopt(session);
        if (!node.gracefulShutdown.sessions.has(session) && node.clusterClients?.sendsOn(session) !== true)
          session.unblock(ROLE_CHANGED);
      }
      this.doubtWrites(position?.offset ?? 0);
    }
    this.master = master;
    this.diskBacklog.absent.heard('');
    this.saveMasterSetting(master.host, String(master.port));
    node.world.log('notice', `Connecting to MASTER ${master.host}:${master.port}`);
    replicaRole.start(master, position, isFailover);
    this.startTicking();
    this.updateStates();
    node.controlPlane?.roleChanged();
  }

  /**
   * The new master may lack the writes of our clients, and its offsets may not be ours. So WAIT must not count them as
   * acknowledged. Only cluster clients keep their connection in a change of master, and their writes count up to `keptOffset`.
   */
  private doubtWrites(keptOffset: number): void {
    const { clusterClients, sessions } = this.node;
    for (const session of sessions.values())
      if (session.lastWriteOffset > (clusterClients?.waits.serves(session) ? keptOffset : 0))
        session.lastWriteOffset = Infinity;
  }

  /** Becomes a master. The data stay, and the stream continues under a new id. */
  promote(): void {
    const { feeds, replicaRole, history, node } = this;
    if (this.master === null) return;
    const { offset } = this;
    // Otherwise the other replicas would continue, and never get those changes.
    const hadPosition = replicaRole.streamPosition !== null && !this.mayHaveOwnChanges;
    this.mayHaveOwnChanges = false;
    replicaRole.stop();
    node.directPort?.roleChanging();
    this.marks.promoted(hadPosition);
    if (node.controlPlane !== null) node.broker.keepFirstMessages(`${this.master.host}:${this.master.port}`);
    this.master = null;
    this.saveMasterSetting('no', 'one');
    const { journal, persistence } = node;
    const isCommitted = persistence.appendOnly.commitNow();
    if (hadPosition) journal.alignOffset(offset);
    // Replicas that continue from here have selected a database by the master's stream. So the journal begins with a
    // SELECT.
    journal.forgetDatabase();
    feeds.dropAll();
    if (hadPosition && isCommitted) {
      // A demoted master may have gone back before its last pings, which are still in its backlog.
      if (feeds.backlog?.end !== offset) feeds.startOver(offset);
      history.part(offset);
      node.world.log(
        'notice',
        `Setting secondary replication ID to ${history.formerId}, valid up to offset: ${offset + 1}. New replication ID is ${history.id}`,
      );
    } else {
      // The data match no position in a stream that another node knows.
      history.begin();
      feeds.startOver(journal.offset - journal.pendingBytes);
    }
    feeds.startReading();
    this.diskBacklog.review();
    persistence.resume();
    this.updateStates();
    node.controlPlane?.roleChanged();
  }

  /** A managed node that waited for its role is a master. The stream of its data continues under a new id. */
  resumeAsMaster(): void {
    const { streamPosition: position } = this.replicaRole;
    if (this.master !== null || position === null) return;
    this.replicaRole.stop();
    this.history.part(position.offset);
    const { journal } = this.node;
    const committed = journal.offset - journal.pendingBytes;
    if (this.feeds.hasBacklog && this.feeds.backlog!.end !== committed) this.feeds.startOver(committed);
    this.feeds.startReading();
  }

  /**
   * The data of this master are about to be deleted outside the stream. It begins a new one at offset 0, because a failover
   * takes a node with a higher offset for one with data. The append-only file must be closed.
   */
  leaveStream(): void {
    const { feeds, history, node, replicaRole } = this;
    replicaRole.stop();
    node.journal.commit();
    history.begin();
    node.journal.moveTo(0);
    node.journal.forgetDatabase();
    feeds.startOver(0);
    feeds.startReading();
  }

  /** Keeps the setting `replicaof` up to date, for CONFIG REWRITE. */
  private saveMasterSetting(...words: readonly string[]): void {
    this.node.settings.set('replicaof', words, 'client');
  }

  /**
   * The position of the current data in the stream; null if no replica could continue from it. Valid only between two
   * commands.
   */
  get streamPosition(): StreamPosition | null {
    const { feeds, replicaRole, history, node } = this;
    // A managed node that waits for its role keeps the position that it loaded.
    if (this.master !== null || replicaRole.streamPosition !== null) return replicaRole.streamPosition;
    // Within a transaction there is no such position. This happens if FLUSHALL saves at once.
    if (!feeds.hasBacklog || node.journal.hasPartialUnit) return null;
    return { id: history.id, offset: this.offset, database: node.journal.selectedDatabase };
  }

  /**
   * The data loaded from disk have this position in a stream. As a replica, this node needs only what came after it.
   */
  resumeAt(position: StreamPosition): void {
    const { feeds, replicaRole, history, node } = this;
    node.journal.moveTo(position.offset);
    history.follow(position.id);
    this.storedBacklog.read(position);
    // A restarted master continues under a new id, because it may have lost the end of what it had sent.
    if (node.settings.values['replicaof'].length > 0 || node.controlPlane !== null) {
      replicaRole.resumeAt(position);
      return;
    }
    history.part(position.offset);
    feeds.startReading();
  }

  // ── what clients may do ──────────────────────────────────────────────────────────────────────────────────────

  updateStates(): void {
    const { feeds, node } = this;
    const { keyspace, states } = node;
    const { values } = node.settings;
    const isReplica = this.master !== null;
    const replicasNeeded = isReplica ? 0 : values['min-replicas-to-write'];
    const isFaithful = values['replica-read-only'] && values['replica-ignore-maxmemory'];
    this.mayHaveOwnChanges ||= isReplica && !isFaithful && node.controlPlane === null;
    states.isReadOnly = this.isReadOnly;
    states.isStale = this.isStale;
    states.readsNeedLease = !isReplica && !isFailpointOn('reads-without-lease');
    const quorum = isReplica ? 0 : values['write-quorum'];
    this.quorum.require(quorum === 'auto' ? (node.controlPlane?.confirmers.quorum ?? 0) : quorum);
    states.quorumRefusal = this.quorum.refusal;
    states.lacksReplicas = replicasNeeded > 0 && feeds.countGood(values['min-replicas-max-lag']) < replicasNeeded;
    this.older.update();
    keyspace.expiredKeyPolicy = this.expiredKeyPolicy;
    node.statesChanged();
  }

  private get isReadOnly(): boolean {
    return this.isReplica && this.node.settings.values['replica-read-only'];
  }

  private get isStale(): boolean {
    return this.isReplica && !this.node.settings.values['replica-serve-stale-data'] && !this.replicaRole.isSynchronised;
  }

  /** A later command of a file may remove an expiry. A writable replica deletes the expired keys that its clients find. */
  private get expiredKeyPolicy(): 'keep' | 'hide' | 'delete' {
    const { isKeyspaceFrozen, persistence, states } = this.node;
    if (states.isLoading && !persistence.hasStarted) return 'keep';
    return this.isReadOnly || isKeyspaceFrozen ? 'hide' : 'delete';
  }

  checkInvariants(): void {
    const { keyspace, states } = this.node;
    assert(!this.isReplica || !this.feeds.isMasterStream, 'a replica passes on the stream of its master, not its own');
    assert(states.isReadOnly === this.isReadOnly && states.isStale === this.isStale, 'the gate follows the role');
    assert(keyspace.expiredKeyPolicy === this.expiredKeyPolicy, 'keys expire only where they may be deleted');
    for (const part of [this.replicaRole, this.quorum, this.node.controlPlane?.confirmers]) part?.checkInvariants();
  }
}
