/**
 * ReplicaRole: what a data node does as a replica.
 *
 * It combines three parts: MasterLink keeps the connection to the master, StreamApplier applies the stream, and
 * FullSyncLoader loads a snapshot. It also knows the *position* of the data in the master's stream. If the connection
 * is lost, the position stays, and the next PSYNC asks to continue from there (partial sync). There is no position
 * while the data are being replaced, if they never came from the master, or after the master sent invalid data. Then
 * only a full sync helps:
 *
 *   1. The master answers PSYNC with +FULLRESYNC and the position of the snapshot        fullSyncAccepted
 *   2. The snapshot begins: a FullSyncLoader is created, in a mode that settings choose  snapshotBegins
 *   3. The old data are dropped, early or late depending on the mode. The position is
 *      lost, and replicas of this node are disconnected                                  replacing
 *   4. The snapshot is loaded: the position is that of step 1, and the stream follows    snapshotLoaded
 *
 * What was applied is acknowledged at the end of a turn, after it was written to the append-only file.
 */
import { assert, CacheError, isFailpointOn } from '../../../base';
import { addressText, asInsider, latestClientTls, networkOf, NO_CONNECTION, type Flushable } from '../../../net';
import {
  ANNOUNCED_VERSION,
  memberCapability,
  BUDGET_LEVEL,
  CODEC_LEVEL,
  FORMER_CODEC_LEVEL,
  STREAM_LEVEL,
  STREAM_PIECE_BYTES,
  TELL_END,
  MasterLink,
  ReadPacer,
  type Connect,
  type Introduction,
  type LinkState,
  type LinkUser,
} from '../../../parts/replication';
import type { StreamPosition } from '../../../storage';
import { AT_CHANNELS, AT_SHARDS } from '../broker';
import type { DataNode } from '../data-node';
import { SUPERUSER } from '../replay';
import { Session } from '../session';
import { SYNC_REQUEST } from './acknowledgement-waits';
import { StreamApplier } from './stream-applier';
import { FullSyncLoader, type FullSyncMode } from './full-sync-loader';
import type { MasterAddress, Replication } from './replication';

/**
 * After an error that will probably occur again, the next attempt is made after this time, and then after twice as long
 * each time.
 */
const RETRY_MS_MIN = 10_000;
const RETRY_MS_MAX = 3_600_000;
const STALLED_LOAD_MS = 1000;
/** A replica that is behind gets megabytes in one turn. It lets clients and config servers in after so much work on them. */
const CATCH_UP_MS_MAX = 4;

export class ReplicaRole implements Flushable {
  inTurn = false;
  /**
   * Why this replica cannot follow its master, although it can reach it: a command or a snapshot that this server
   * cannot carry out. '' if there is no such reason. The data stay readable, and the replica is not promoted
   * automatically (INFO shows priority 0).
   */
  error = '';
  /** The connection to the master as CLIENT LIST and CLIENT KILL see it; null until the stream arrives. */
  client: Session | null = null;
  /** Called when the state of the connection has changed. */
  onChange: () => void = () => undefined;
  /** Called when a master has answered our PSYNC. */
  onPsyncAnswered: (isAccepted: boolean) => void = () => undefined;
  /** How connections to masters are opened. A simulation replaces it. */
  connect: Connect;

  private readonly link: MasterLink;
  private readonly applier: StreamApplier;
  private readonly pacer = new ReadPacer();
  private lookups = 0;
  private catchUpMs = 0;
  private loader: FullSyncLoader | null = null;
  /** The position of the announced snapshot. */
  private snapshotPosition = { id: '', offset: 0 };
  private hasPosition = false;
  /** PSYNC asks the other node to become the master; see ManualFailover. */
  /** The file of the last full sync could not be written, so the next one does without a file. */
  private hasFileFailed = false;
  private isFailover = false;
  /** Nothing is read from the master, because the append-only file cannot be written. */
  private waitsForDisk = false;
  private readonly pausers = new Set<object>();
  private needsAcknowledgement = false;
  /** The offset of the data when `error` occurred, and the time before the attempt after it. */
  private errorOffset = 0;
  private errorAtMs = -Infinity;
  private retryMs = RETRY_MS_MIN;

  constructor(
    private readonly node: DataNode,
    private readonly replication: Replication,
  ) {
    const { settings, world } = node;
    const network = settings.values['config-servers'].length > 0 ? asInsider(networkOf(world)) : networkOf(world);
    this.connect = (address, handler, opened) =>
      network.connect(
        address,
        handler,
        opened,
        settings.values['tls-replication'] ? latestClientTls(settings.values) : null,
      );
    this.applier = new StreamApplier(
      node,
      {
        relay: (buffer, start, end) => {
          replication.older.checkRelayed(buffer, start, end);
          replication.feeds.relay(buffer, start, end);
        },
        acknowledgementRequested: () => this.acknowledgeSoon(),
        told: (word) =>
          word === SYNC_REQUEST
            ? node.persistence.appendOnly.requestSync()
            : replication.diskBacklog.absent.heard(word),
        caughtUp: () => this.caughtUp(),
      },
      replication.marks,
    );
    this.link = new MasterLink(world, this.linkUser(), () => this.connect);
    this.link.pacer = this.pacer;
  }

  // ── status ───────────────────────────────────────────────────────────────────────────────────────────────────

  /** Whether the data have their position and the stream arrives. */
  get isConnected(): boolean {
    return this.link.state === 'connected';
  }

  /** Whether it has also caught up since it connected. Only then it tells clients that its link is up. */
  get isSynchronised(): boolean {
    return this.isConnected && !this.link.awaitsEnd;
  }

  /** The position of the data in the master's stream; null if they have none. */
  get streamPosition(): StreamPosition | null {
    if (!this.hasPosition) return null;
    return { id: this.replication.history.id, offset: this.offset, database: this.applier.databaseIndex };
  }

  /**
   * The stream offset of the data, and the offset up to which the stream was received. The first one counts whole
   * units.
   */
  get offset(): number {
    return this.applier.offset;
  }

  get readOffset(): number {
    return this.applier.readOffset;
  }

  /** The state of the connection in the words of ROLE; `sync` while a snapshot is received. */
  get linkState(): LinkState {
    return this.link.state;
  }

  /** When the master last sent something (monotonic ms); null if not connected. */
  get lastIoAtMs(): number | null {
    return this.link.state === 'connected' || this.link.state === 'sync' ? this.link.lastIoMs : null;
  }

  /** When the connection was lost (monotonic ms). */
  get downSinceMs(): number {
    return this.link.downSinceMs;
  }

  /** Why the last attempt to connect has failed; '' once the master has accepted one. */
  get linkFailure(): string {
    return this.link.failure;
  }

  get wasConnected(): boolean {
    return this.link.wasConnected;
  }

  /** Whether it has a whole copy of the data, however old. */
  get hasCopy(): boolean {
    return this.link.hasCopy && this.error === '';
  }

  /** Whether it knows that its master has gone on without it. */
  get isLeftBehind(): boolean {
    return this.link.isLeftBehind || this.error !== '';
  }

  /** Received bytes of the snapshot, and its size; 0 if unknown. */
  get syncedBytes(): number {
    return this.link.transfer?.receivedBytes ?? 0;
  }

  get totalBytes(): number {
    return this.link.transfer?.totalBytes ?? 0;
  }

  /** How much of a received snapshot has been checked, while that goes on; else 0. */
  get checkedBytes(): number {
    return this.loader?.checkedBytes ?? 0;
  }

  /** Bytes received from all masters. */
  get receivedBytes(): number {
    return this.link.receivedBytes;
  }

  // ── start and stop ───────────────────────────────────────────────────────────────────────────────────────────

  /** The data have this position in the stream of a future master. */
  resumeAt({ offset, database }: StreamPosition): void {
    this.hasPosition = true;
    this.applier.resumeAt(offset);
    this.applier.select(database);
  }

  /**
   * Connects to a master.
   * @param position the position of the data in its stream, if it accepts that; null for none
   */
  start(master: MasterAddress, position: StreamPosition | null, isFailover = false): void {
    this.link.stop();
    if (position === null) this.hasPosition = false;
    else this.resumeAt(position);
    this.isFailover = isFailover;
    this.error = '';
    this.retryMs = RETRY_MS_MIN;
    this.link.start(master);
  }

  /** Disconnects from the master for good. The data will change, so they lose their position. */
  stop(): void {
    this.disconnect();
    this.hasPosition = false;
  }

  /** Disconnects from the master, because the node stops. The data keep their position. */
  disconnect(): void {
    this.link.stop();
  }

  /** The master has a new process. A link to the former one may be silent, and would last until `repl-timeout`. */
  reconnect(): void {
    this.link.fail('The master has restarted.');
    this.link.hurry();
  }

  /** A node that loads cannot be promoted. So during a failover it does not wait long for the rest of a snapshot. */
  dropStalledLoad(): void {
    const { link, node } = this;
    const isStarved = node.persistence.loading !== null && link.transfer?.isWhole === false && !link.isHeld;
    if (isStarved && node.world.clock.monotonicMs() - link.lastIoMs > STALLED_LOAD_MS)
      link.fail('The master is being replaced, and its snapshot does not go on.');
  }

  /** While any owner pauses it, nothing from the master is applied. */
  setPaused(isPaused: boolean, owner: object = this): void {
    if (this.pausers.has(owner) === isPaused) return;
    if (isPaused) this.pausers.add(owner);
    else this.pausers.delete(owner);
    this.link.setPaused(this.pausers.size > 0);
  }

  tick(): void {
    this.checkDisk();
    this.link.tick();
  }

  /** Called at the end of a turn, after the append-only file was written. */
  flush(): void {
    if (!this.needsAcknowledgement) return;
    this.needsAcknowledgement = false;
    this.link.acknowledge();
  }

  /** Whoever asks for the offset may promote this node next. By then it must have read all that has arrived. */
  noteAsked(): void {
    this.link.endRest();
  }

  /** The append-only file was synced. A WAITAOF at the master may be waiting for that. */
  noteSynced(): void {
    if (!this.isConnected) return;
    this.needsAcknowledgement = true;
    this.node.turn.join(this);
  }

  private acknowledgeSoon(): void {
    this.needsAcknowledgement = true;
    this.pacer.noteAwaited(this.link.lastIoMs);
    this.node.turn.join(this);
  }

  // ── MasterLink ───────────────────────────────────────────────────────────────────────────────────────────────

  private linkUser(): LinkUser {
    return {
      timeoutSeconds: () => this.node.settings.values['repl-timeout'],
      introduce: () => this.introduce(),
      promised: (id, offset) => this.fullSyncAccepted(id, offset),
      refused: () => this.onPsyncAnswered(false),
      arriving: (totalBytes) => this.snapshotBegins(totalBytes),
      piece: (buffer, start, end) => this.loader?.received(buffer, start, end),
      whole: () => this.loader?.ended(),
      resumed: (id) => this.resumed(id),
      stream: (buffer, start, end) => this.streamed(buffer, start, end),
      acknowledgement: () => this.acknowledgement(),
      lost: () => this.lost(),
      changed: () => {
        if (this.isConnected) this.client = this.makeClient();
        else if (!isFailpointOn('lost-master-stays-client')) this.client = null;
        // A member that loses its link must soon find out whether its master goes on without it.
        if (this.isConnected && this.node.controlPlane !== null) this.link.hurry();
        this.onChange();
      },
    };
  }

  private makeClient(): Session {
    const { link, node, replication } = this;
    const destroy = (): void =>
      node.tasks.betweenCommands(() => link.fail('The connection with the master was killed.', 0));
    const client = new Session(node.nextSessionId++, node, {
      ...NO_CONNECTION,
      remoteAddress: addressText(replication.master!),
      destroy,
    });
    client.isFromMaster = true;
    client.user = SUPERUSER;
    return client;
  }

  /** The values of REPLCONF ACK: the applied offset, and with an append-only file also the offset that is on disk. */
  private acknowledgement(): number[] {
    const { controlPlane, persistence } = this.node;
    const { defersAlways, syncedOffset, writtenOffset } = persistence.appendOnly;
    const onDisk = Math.min(syncedOffset, this.offset);
    const kept = controlPlane?.standing.isNoted === true ? Math.min(writtenOffset, this.offset) : this.offset;
    return onDisk < 0 ? [kept] : [defersAlways ? onDisk : kept, onDisk];
  }

  private introduce(): Introduction {
    const { values } = this.node.settings;
    const { isFailover, streamPosition: position } = this;
    const { controlPlane, runId } = this.node;
    const { log } = this.node.world;
    if (position === null) log('notice', 'Partial resynchronization not possible (no cached master)');
    else log('notice', `Trying a partial resynchronization (request ${position.id}:${position.offset + 1}).`);
    const ownPort = values['tls-replication'] ? values['tls-port'] : values['port'];
    return {
      user: values['masteruser'],
      password: values['masterauth'],
      port: values['replica-announce-port'] === 0 ? ownPort : values['replica-announce-port'],
      address: values['replica-announce-ip'],
      version: ANNOUNCED_VERSION,
      capabilities: [
        STREAM_LEVEL,
        FORMER_CODEC_LEVEL,
        CODEC_LEVEL,
        TELL_END,
        BUDGET_LEVEL,
        ...(controlPlane ? [memberCapability(controlPlane.identity.node, runId)] : []),
      ],
      place: position,
      handsOver: isFailover,
      expectation: controlPlane?.expectationOf(this.replication.master!) ?? [],
    };
  }

  private lost(): void {
    this.waitsForDisk = false;
    if (this.loader !== null) {
      this.loader.abandon();
      this.loader = null;
    }
    // The master will send an incomplete unit again.
    this.applier.resumeAt(this.offset);
  }

  // ── the stream ───────────────────────────────────────────────────────────────────────────────────────────────

  private fullSyncAccepted(id: string, offset: number): void {
    this.snapshotPosition = { id, offset };
    this.isFailover = false;
    this.onPsyncAnswered(true);
    const { link } = this;
    const proceed = (refusal: string | null): void => {
      if (link.state !== 'sync' || this.loader !== null) return;
      if (refusal === null) link.release();
      else this.failWith(refusal);
    };
    if (!this.replication.rollback.allowsFullSync({ id, offset }, proceed)) link.hold();
  }

  private resumed(id: string | null): void {
    const { feeds, history } = this.replication;
    if (!this.hasPosition) {
      this.link.fail('The master wants to continue a stream that this replica does not have.');
      return;
    }
    this.isFailover = false;
    this.onPsyncAnswered(true);
    this.node.journal.alignOffset(this.offset);
    if (feeds.backlog?.end !== this.offset) feeds.startOver(this.offset);
    if (id === null || id === history.id) return;
    history.part(this.offset, id);
    this.node.world.log('notice', `Master replication ID changed to ${id}`);
    // They reconnect, and learn the new id.
    feeds.dropAll();
  }

  private streamed(buffer: Uint8Array, start: number, end: number): void {
    const { applier, client } = this;
    if (client !== null) client.lastActiveMs = this.link.lastIoMs;
    const { broker, statistics } = this.node;
    const lookups = statistics.keyspaceHits + statistics.keyspaceMisses;
    if (lookups !== this.lookups || broker.hasSubscribers) this.pacer.noteAwaited(this.link.lastIoMs);
    this.lookups = lookups;
    const startMs = end - start === STREAM_PIECE_BYTES ? this.node.world.clock.monotonicMs() : null;
    if (applier.received(buffer, start, end)) {
      this.pacer.noteCommands(applier.commands);
      if (startMs !== null) this.limitTurn(startMs);
      if (this.error !== '' && applier.offset > this.errorOffset) this.error = '';
    } else if (applier.failure === null) {
      this.hasPosition = false;
      this.link.fail(
        'WARNING: The master sent data that are not a stream of commands: closing the connection for a full resynchronization.',
      );
    } else {
      if (applier.failure.needsFullSync) this.hasPosition = false;
      this.failWith(`it cannot apply the stream: ${applier.failure.reason}`);
    }
    this.checkDisk();
  }

  private caughtUp(): boolean {
    if (!this.link.awaitsEnd) return false;
    this.link.awaitsEnd = false;
    this.onChange();
    return true;
  }

  private limitTurn(startMs: number): void {
    const { clock, timers } = this.node.world;
    this.catchUpMs += clock.monotonicMs() - startMs;
    if (this.catchUpMs < CATCH_UP_MS_MAX) return;
    this.catchUpMs = 0;
    this.link.hold();
    timers.endOfTurn(() => {
      if (this.isConnected && !this.waitsForDisk) this.link.release();
    });
  }

  /** Disconnects because of an error that the next attempt will probably meet again. */
  private failWith(error: string): void {
    const nowMs = this.node.world.clock.monotonicMs();
    if (nowMs - this.errorAtMs > 2 * RETRY_MS_MAX) this.retryMs = RETRY_MS_MIN;
    this.errorAtMs = nowMs;
    this.error = error;
    this.errorOffset = this.offset;
    this.node.statistics.unexpectedErrors++;
    this.link.fail(
      `== CRITICAL == This replica stops following its master: ${error}. Its data stay as they are. Next attempt in ${this.retryMs / 1000} s.`,
      this.retryMs,
    );
    this.retryMs = Math.min(2 * this.retryMs, RETRY_MS_MAX);
    this.onChange();
  }

  /** Stops reading from the master while the append-only file cannot be written, and continues when it can. */
  private checkDisk(): void {
    const { settings, states } = this.node;
    const isRefused = states.misconfiguration !== null && !settings.values['replica-ignore-disk-write-errors'];
    if (isRefused === this.waitsForDisk || this.link.state !== 'connected') return;
    this.waitsForDisk = isRefused;
    if (isRefused) this.link.hold();
    else this.link.release();
  }

  // ── full sync ────────────────────────────────────────────────────────────────────────────────────────────────

  private snapshotBegins(totalBytes: number | null): void {
    const { history } = this.replication;
    const isOurs = this.hasPosition && this.snapshotPosition.id === history.id;
    this.loader = new FullSyncLoader(this.node, this.loadMode(), this.snapshotPosition, totalBytes, isOurs, {
      replacing: () => this.replacing(),
      pause: () => this.link.hold(),
      resume: () => this.link.release(),
      done: (error, database) => this.snapshotLoaded(error, database),
    });
    this.loader.begin();
  }

  private loadMode(): FullSyncMode {
    const { keyspace, settings } = this.node;
    const setting = settings.values['repl-diskless-load'];
    if (setting === 'swapdb' || this.hasFileFailed) return 'shadow';
    const isEmpty = keyspace.usedDatabases().every((database) => database.size === 0);
    return setting === 'on-empty-db' && isEmpty ? 'stream' : 'file';
  }

  private replacing(): void {
    this.hasPosition = false;
    this.replication.feeds.dropAll();
  }

  private snapshotLoaded(error: Error | null, database: number): void {
    const { applier, link, node, snapshotPosition } = this;
    this.loader = null;
    this.hasFileFailed = !this.hasFileFailed && error instanceof CacheError && error.code === 'FILE_FAILED';
    if (this.hasFileFailed) return link.fail(`The snapshot will be loaded without a file: ${error!.message}`, 0);
    if (error !== null) {
      this.failWith(`it cannot load the snapshot: ${error.message}`);
      return;
    }
    this.error = '';
    this.replication.marks.forget();
    if (link.wasConnected || node.controlPlane !== null)
      node.broker.closeSubscribers(AT_CHANNELS | AT_SHARDS, 'this replica needed a full synchronisation');
    this.replication.history.follow(snapshotPosition.id);
    applier.resumeAt(snapshotPosition.offset);
    applier.select(database);
    this.hasPosition = true;
    node.journal.alignOffset(snapshotPosition.offset);
    this.replication.feeds.startOver(snapshotPosition.offset);
    node.persistence.resume();
    node.world.log('notice', 'MASTER <-> REPLICA sync: Finished with success');
    link.synchronized();
    link.release();
  }

  checkInvariants(): void {
    const { isConnected, link } = this;
    assert(this.replication.isReplica || link.state === 'connect', 'a master has no link');
    assert(!isConnected || this.hasPosition, 'a stream is applied only to data that have a position in it');
    assert(isConnected === (this.client !== null), 'the master is a client while its stream arrives');
    assert(this.loader === null || link.state === 'sync', 'a snapshot is loaded only during its synchronisation');
    assert(this.offset <= this.readOffset, 'nothing is applied that has not arrived');
  }
}
