/**
 * NodeMemory: keeps the data of a node within `maxmemory`, and its process within `memory-limit`.
 *
 * `maxmemory` limits the blocks of the arena, which are counted exactly. Near `memory-limit` (see MemoryAccount), the node
 * takes these steps, each only if those before it were not enough:
 *
 *   1. It compacts without pauses, and shrinks the table of tracked keys.
 *   2. It evicts below `maxmemory`, if its policy evicts at all. Large buffers of clients and walks are no reason for that.
 *   3. It stops reading long requests (ClientMemory), and lets writes wait (Throttle) while memory is being won back.
 *   4. It refuses writes, and any command whose result or reply would not fit.
 *   5. It closes the clients that hold most.
 *
 * It also evicts and compacts when the arena is about to run out of segments, whatever the two limits say.
 *
 * A command from a file or from the master is never refused, because the data would differ from then on.
 */
import {
  assert,
  DATA_FACTOR,
  marginBytesOf,
  MemoryAccount,
  MIB,
  storeAsDoubles,
  sum,
  tightBytesOf,
  type AccountOwner,
  type BufferPool,
  type Output,
} from '../../../base';
import { FLAG_DENYOOM, FLAG_READONLY, FLAG_RUNS_SCRIPT, LimitReached, type CommandSpec } from '../../../commands';
import { ClientMemory, clientParts } from '../../../parts/sessions';
import type { ReceivedCommand } from '../../../resp';
import { SEGMENT_BYTES } from '../../../storage';
import type { DataNode } from '../data-node';
import { NO_ROOM_FOR_REPLY, NO_ROOM_FOR_WRITE, OUT_OF_MEMORY } from '../error-replies';

/** How long one write may evict keys. Later writes continue if memory is still over the limit. */
const EVICTION_MS_MAX = 0.5;
const KEY_BYTES_MIN = 16;
/** Shorter commands and replies always fit into the last margin. */
const UNCHECKED_BYTES_MAX = MIB;
/** So many bytes of messages may wait while a failed disk stops the replication stream. */
const STUCK_MESSAGE_BYTES_MAX = 64 * MIB;
/** What an argument may take as an element of a collection, besides its bytes. */
const ELEMENT_BYTES = 24;
/** Eviction begins when only this share of the arena's segments is left. */
const SPARE_SEGMENTS_SHARE = 1 / 32;
/** Fewer gaps beyond the budget are not worth a round of compaction. */
const EXCESS_GAP_BYTES = 32 * MIB;
/** A process that is full for so long needs the attention of an operator. */
const FULL_MS_MAX = 3000;
/** By this share of the limit, a replica that has inherited too much data may grow while it waits for its master's deletions. */
const INHERITED_GROWTH_SHARE = 1 / 8;

export class NodeMemory implements AccountOwner {
  /** The used part of V8's heap before any data were loaded. */
  startupBytes = 0;
  /** While a replica loads a snapshot, which may fail for lack of memory. */
  isSynchronising = false;
  readonly account: MemoryAccount;
  readonly clients: ClientMemory;
  readonly pool: BufferPool;

  /** When the data were largest, in ms since the epoch. */
  peakAtMs: number;

  /** Whether the process has been full for seconds, so that writes wait or are refused. */
  isShort = false;

  /** Whether `maxmemory` has changed, and the arena has been too large for it ever since. */
  private isShrinking = false;
  private peak = 0;
  private fullSinceMs = Infinity;
  /** See `noteInherited`; 0 once the process has had room. */
  private inheritedBytesMax = 0;
  /** How much data the limit of the process leaves room for. */
  private fittingBytes = Infinity;
  /** How much data the segments of the arena have room for; ∞ while enough of them are left. */
  private addressableBytes = Infinity;
  /** The lowest of these two and `maxmemory`. Every write reads it, and a field is faster than a setting. */
  private bytesMax = Infinity;
  /** This is 0 until a write needs a second victim. Most need one, and do not read the clock. */
  private evictionEndMs = 0;
  private readonly isEvictionOver = (): boolean => {
    const nowMs = this.node.world.clock.monotonicMs();
    this.evictionEndMs ||= nowMs + EVICTION_MS_MAX;
    return nowMs >= this.evictionEndMs;
  };

  constructor(private readonly node: DataNode) {
    storeAsDoubles(this, 'startupBytes', 'peak', 'evictionEndMs');
    const { arena } = node.keyspace;
    this.account = new MemoryAccount(node.world, this);
    this.clients = new ClientMemory(node, this.account);
    this.pool = arena.pool;
    this.peakAtMs = node.keyspace.nowMs;
    arena.mayGrow = (bytes) => this.mayGrow(bytes);
    node.settings.onChange('maxmemory', () => {
      this.isShrinking = true;
      this.setFitting(this.fittingBytes);
    });
    this.setFitting(Infinity);
  }

  /** Bytes of keys, values and their indexes, with those of the eviction policy. */
  usedBytes(): number {
    const used = this.node.keyspace.eviction.usedBytes;
    if (used <= this.peak) return used;
    this.peak = used;
    this.peakAtMs = this.node.keyspace.nowMs;
    return used;
  }

  /** What the data would take without compression. Their files are about as large. */
  get plainBytes(): number {
    return this.node.keyspace.compression.plainBytes;
  }

  /** The highest `usedBytes` that was seen. */
  peakBytes(): number {
    this.usedBytes();
    return this.peak;
  }

  get reservedBytes(): number {
    return this.usedBytes() + this.node.keyspace.walks.retainedBytes;
  }

  /** By how much deleted data that wait for a walk keep the arena above its limit. */
  get overdrawnBytes(): number {
    const { retainedBytes } = this.node.keyspace.walks;
    return Math.max(0, retainedBytes - Math.max(0, this.bytesMax - this.usedBytes()));
  }

  /** A round of compaction allocates before it releases, and must not exhaust the process. */
  get movedBytesMax(): number {
    const { exhaustedBytes, marginBytes, usedBytes } = this.account;
    if (this.isAboveLimit) return Math.max(SEGMENT_BYTES, marginBytes);
    return Math.max(SEGMENT_BYTES, 0.7 * Math.min(marginBytes, exhaustedBytes - usedBytes));
  }

  /** Then no kernel enforces the limit, and it matters more to get below it soon than not to grow. */
  private get isAboveLimit(): boolean {
    return this.account.usedBytes > this.account.limitBytes;
  }

  /** Whether a replica must stop applying the writes of its master. */
  get isExhaustedByMaster(): boolean {
    return this.account.isExhausted && this.usedBytes() >= this.inheritedBytesMax;
  }

  /** Whether this is a replica with more data than fit, which only the deletions of its master can mend. */
  get awaitsDeletions(): boolean {
    const { isReplica, settings } = this.node;
    const usedBytes = this.usedBytes();
    return isReplica && usedBytes < this.inheritedBytesMax && usedBytes > (settings.values['maxmemory'] || Infinity);
  }

  /**
   * Must be called after a load and after a new limit. If the data of a replica exceed the limit then, only the stream of its master
   * can bring the deletions that make them fit.
   */
  noteInherited(): void {
    const { account, node } = this;
    if (account.limitBytes === Infinity) return;
    account.invalidate();
    account.check(node.world.clock.monotonicMs());
    if (account.isExhausted) this.inheritedBytesMax = this.usedBytes() + account.limitBytes * INHERITED_GROWTH_SHARE;
  }

  /** Whether a full process is going to have room again without help. */
  get isRecovering(): boolean {
    const { compactor, needsReclaim, walks } = this.node.keyspace;
    return (
      compactor.isRunning ||
      needsReclaim ||
      walks.isAny ||
      this.clients.areLarge ||
      this.node.tracing.tracking.spareBytes > 0
    );
  }

  /** Evicts keys until memory is within its limit or time is up. Returns false if the policy permits no more evictions. */
  makeRoom(isTimeUp: () => boolean, isForWrite = false): boolean {
    const { isKeyspaceFrozen, keyspace, replication } = this.node;
    return (
      isKeyspaceFrozen ||
      replication.leavesEvictionToMaster ||
      keyspace.eviction.makeRoom(this.bytesMax, isTimeUp, isForWrite)
    );
  }

  /** Evicts keys if necessary. Returns the error reply to a write that needs memory, or null if it may run. */
  refusal(command: ReceivedCommand | null = null): string | null {
    if (command !== null && command.commandEnd - command.commandStart > UNCHECKED_BYTES_MAX && !this.fits(command))
      return NO_ROOM_FOR_WRITE;
    if (this.bytesMax === Infinity) return null;
    const isWithin = this.usedBytes() <= this.bytesMax && this.bytesMax >= KEY_BYTES_MIN;
    return isWithin && !this.account.isExhausted ? null : this.refusalAfterEviction();
  }

  /** A message that other nodes must get is refused if there is no room to keep it for them. */
  refusalOfMessage(bytes: number): string | null {
    const { clusterClients, replication, states } = this.node;
    if (clusterClients === null && !replication.feeds.hasBacklog) return null;
    if (states.misconfiguration !== null && replication.waitingMessageBytes > STUCK_MESSAGE_BYTES_MAX)
      return states.misconfiguration;
    const fits = bytes > UNCHECKED_BYTES_MAX ? this.account.hasRoom(3 * bytes) : !this.account.isExhausted;
    return fits ? null : NO_ROOM_FOR_WRITE;
  }

  /** The journal and the backlog have a copy each. */
  private fits({ argc, commandEnd, commandStart }: ReceivedCommand): boolean {
    return this.account.hasRoom(
      (commandEnd - commandStart) * (this.node.journal.isActive ? 3 : 1) + argc * ELEMENT_BYTES,
    );
  }

  private refusalAfterEviction(): string | null {
    // Tests of applications set `maxmemory 1` to get OOM, also from an empty server.
    if (this.bytesMax < KEY_BYTES_MIN && this.usedBytes() === 0) return OUT_OF_MEMORY;
    this.evictionEndMs = 0;
    if (!this.makeRoom(this.isEvictionOver, true)) {
      if (this.usedBytes() > (this.node.settings.values['maxmemory'] || Infinity)) return OUT_OF_MEMORY;
      // Data that cannot be evicted may also have the room that is meant for gaps, and may make memory tight.
      if (this.usedBytes() > this.fittingBytes * DATA_FACTOR + this.account.marginBytes / 2) return NO_ROOM_FOR_WRITE;
    }
    return this.account.isExhausted ? NO_ROOM_FOR_WRITE : null;
  }

  measured(): void {
    const { account, clients, node } = this;
    const { arena, compactor } = node.keyspace;
    if (account.isTight) node.threads?.makeRoom();
    clients.measured();
    node.tracing.tracking.measured(account, node.world);
    compactor.mayMove = account.usedBytes < (account.exhaustedBytes + account.limitBytes) / 2 || this.isAboveLimit;
    if (!account.isFull) this.inheritedBytesMax = 0;
    const passingBytes =
      clients.totalBytes + (node.clusterClients?.messages.unsentBytes ?? 0) + sum(Object.values(node.throttle.parts()));
    const roomBytes =
      tightBytesOf(account.limitBytes) -
      account.usedBytes +
      Math.max(0, passingBytes - account.marginBytes) +
      node.tracing.tracking.spareBytes;
    const arenaBytes = Math.min(arena.committedBytes, account.usedBytes - account.socketBytes - account.startBytes);
    let fittingBytes = (arenaBytes + roomBytes) / DATA_FACTOR;
    // Garbage is collected only when memory is tight. Before that, it must not displace keys.
    if (!account.isTight) fittingBytes = Math.max(fittingBytes, this.fittingBytes);
    else if (compactor.hurry(this.movedBytesMax)) node.periodicWork.hurry();
    else if (account.isFull && !this.isRecovering) fittingBytes = Math.min(fittingBytes, this.usedBytes() + roomBytes);
    this.setFitting(Math.max(SEGMENT_BYTES, fittingBytes));
    if (account.isFull) node.throttle.review();
  }

  /** Must be called about once a second. */
  review(): void {
    this.reviewShortage();
    this.reviewGaps();
    if (this.spareSegmentsTaken < 0) this.setAddressable(Infinity);
    else this.node.keyspace.compactor.hurry(this.movedBytesMax);
  }

  /**
   * Compacts to the gaps that the budget allows, where others count on that before memory is tight: on the host of a node
   * without a limit, and after `maxmemory` was lowered, as when a move gives the memory to another node of the machine.
   */
  private reviewGaps(): void {
    const { arena, compactor } = this.node.keyspace;
    const { activedefrag, maxmemory } = this.node.settings.values;
    const exceeds = (dataBytes: number): boolean => arena.committedBytes > dataBytes * DATA_FACTOR + EXCESS_GAP_BYTES;
    if (maxmemory === 0 || !exceeds(maxmemory)) this.isShrinking = false;
    else if (activedefrag && (this.isShrinking || this.account.limitBytes === Infinity) && exceeds(arena.usedBytes))
      compactor.hurry(Math.min(this.movedBytesMax, marginBytesOf(maxmemory)));
  }

  private reviewShortage(): void {
    const { account, node } = this;
    const nowMs = node.world.clock.monotonicMs();
    this.fullSinceMs = account.isFull ? Math.min(this.fullSinceMs, nowMs) : Infinity;
    const wasShort = this.isShort;
    this.isShort = nowMs - this.fullSinceMs >= FULL_MS_MAX;
    if (this.isShort === wasShort) return;
    if (!this.isShort) return node.world.log('notice', "This node has room within 'memory-limit' again");
    const [used, limit, data] = [account.usedBytes, account.limitBytes, this.usedBytes()].map((bytes) =>
      Math.ceil(bytes / MIB),
    );
    const effect = node.isReplica ? 'The writes of its master may have to wait' : 'Writes wait or are refused';
    node.world.log(
      'warning',
      `This node has ${used} MiB, ${data} of them data, and 'memory-limit' is ${limit} MiB. ${effect}`,
    );
  }

  outputGrows(out: Output, bytes: number): void {
    const call = this.node.dispatch.runningCall;
    if (call?.reply.out !== out || out.length + bytes <= UNCHECKED_BYTES_MAX) return;
    // A long reply must not make the process full. Its client would be closed, and that may be a proxy.
    if (this.account.hasRoom(bytes + Math.min(out.length, 1.25 * this.account.marginBytes))) return;
    // The commands for strings reply before they change anything. Other writes must not be interrupted.
    if (isRead(call.spec) || call.spec.family === 'string') throw new LimitReached(NO_ROOM_FOR_REPLY);
    if (out === call.session.out) call.session.kill();
  }

  bufferWanted(bytes: number, isScratch: boolean): void {
    const spec = this.node.dispatch.runningCall?.spec;
    if (spec !== undefined && (isScratch || isRead(spec)) && !this.account.hasRoom(bytes))
      throw new LimitReached(NO_ROOM_FOR_REPLY);
  }

  parts(): Record<string, number> {
    const { keyspace, persistence, replication, sessions, throttle } = this.node;
    const backlogs = throttle.parts();
    const { replies, requests } = clientParts([...sessions.values()].filter(({ isReplica }) => !isReplica));
    return {
      data: this.usedBytes(),
      gaps: keyspace.arena.committedBytes - keyspace.arena.usedBytes,
      requests,
      replies,
      snapshots: backlogs.snapshots + keyspace.walks.retainedBytes,
      moves: backlogs.moves,
      replication: (replication.feeds.backlog?.memoryBytes ?? 0) + persistence.appendOnly.pendingBytes,
    };
  }

  private setFitting(bytes: number): void {
    this.fittingBytes = bytes;
    this.bytesMax = this.lowestLimitBytes;
  }

  private get lowestLimitBytes(): number {
    return Math.min(this.fittingBytes, this.addressableBytes, this.node.settings.values['maxmemory'] || Infinity);
  }

  /** It is negative while more segments than the spare ones are left. */
  private get spareSegmentsTaken(): number {
    const { segmentsLeft, segmentsMax } = this.node.keyspace.arena;
    return segmentsMax * SPARE_SEGMENTS_SHARE - segmentsLeft;
  }

  /**
   * The data may not grow into the spare segments. Evicting small keys frees no segment until they are compacted, so
   * each further spare one that is taken lowers the limit by more than the one before.
   */
  private limitBySegments(): void {
    const taken = this.spareSegmentsTaken;
    if (taken < 0) return this.setAddressable(Infinity);
    const bytes = Math.max(SEGMENT_BYTES, this.usedBytes() - (taken * SEGMENT_BYTES) / 2);
    this.setAddressable(Math.min(this.addressableBytes, bytes));
  }

  private setAddressable(bytes: number): void {
    this.addressableBytes = bytes;
    this.setFitting(this.fittingBytes);
  }

  private mayGrow(bytes: number): boolean {
    this.limitBySegments();
    const { fullBytes, marginBytes, startBytes } = this.account;
    // The source of a long value is resident now, but it is freed while the value is stored.
    if (this.isSynchronising && bytes > SEGMENT_BYTES)
      return startBytes + this.node.keyspace.arena.committedBytes + bytes <= fullBytes;
    const spec = this.node.dispatch.runningCall?.spec;
    // A deletion may need a smaller page for its table, and must succeed all the same.
    const mayFail = spec !== undefined && (bytes > SEGMENT_BYTES || !spec.isWrite || (spec.flags & FLAG_DENYOOM) !== 0);
    // A write that was admitted may take the last margin, so that only one of an unforeseen size is interrupted.
    const graceBytes = bytes > SEGMENT_BYTES ? 0 : marginBytes / 2;
    this.account.announce(bytes);
    return !(mayFail || this.isSynchronising) || this.account.hasRoom(bytes - graceBytes);
  }

  checkInvariants(): void {
    const { arena, walks } = this.node.keyspace;
    assert(this.bytesMax === this.lowestLimitBytes, 'the limit of writes is up to date');
    assert(arena.usedBytes >= 0 && arena.usedBytes <= arena.committedBytes, 'the blocks fit into their segments');
    assert(walks.isAny || walks.retainedBytes === 0, 'deleted data are kept only for a walk');
    this.account.checkInvariants();
  }
}

function isRead({ flags }: CommandSpec): boolean {
  return (flags & (FLAG_READONLY | FLAG_RUNS_SCRIPT)) === FLAG_READONLY;
}
