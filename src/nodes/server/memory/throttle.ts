/**
 * Throttle: lets writers wait while their changes pile up, so that a save, a full synchronisation or a move always ends.
 *
 * During such a walk, a write costs the old value of its key, and an entry in a stream that cannot be sent yet. On a full
 * node it may also take the place of an evicted value that the walk still needs. These bytes are a *backlog*.
 *
 * Above half of its limit, only the clients that have added much to it wait. Above three quarters all writers wait, as they
 * do while the process is full and memory is being won back. Readers go on. Publishers wait if they are a cause, or by MessageFlow.
 *
 * No command waits longer than WAIT_MS_MAX, so that nobody takes the node for dead. A sink that takes nothing at all is
 * not waited for: its backlog then reaches the limit, and the walk fails. A save or rewrite then begins again, with more *patience*,
 * which multiplies both times. So it ends on any disk that works at all.
 *
 * Writers also wait, without that limit, while a slow disk changes to the next append-only file. Their writes could reach no
 * replica meanwhile, so the readers of those keys would have to wait with them.
 */
import { BUFFERS_SHARE_MAX, KIB, MIB, WALK_BYTES_MAX } from '../../../base';
import {
  FLAG_DENYOOM,
  FLAG_MAY_REPLICATE,
  FLAG_READONLY,
  FLAG_RUNS_SCRIPT,
  FLAG_WRITE,
  type CommandSpec,
} from '../../../commands';
import type { DataNode } from '../data-node';
import type { Session } from '../session';
import { MessageFlow } from './message-flow';

const WAIT_MS_MAX = 1000;
export const STALLED_MS_MAX = 5000;
const REVIEW_EVERY_MS = 5;
const REVIEW_EVERY_BYTES = 64 * KIB;
/** A client counts as a cause if it has added more than this. Its sum is halved at each tick. */
const LIGHT_BYTES_MAX = 16 * KIB;

export interface WalkBacklog {
  /** Its part of the memory account; null if it is counted elsewhere. */
  readonly part: 'snapshots' | 'moves' | null;
  readonly patience?: number;
  /** Returns null when the walk is over. `progress` is any number that changes while the sink takes bytes. */
  read(walkBytesMax: number): { bytes: number; bytesMax: number; progress: number } | null;
}

export class Throttle {
  /** Whether `holds` must be asked before each command. */
  isActive = false;
  level: 'nobody' | 'causes' | 'writers' = 'nobody';
  /** The number of commands that have waited. */
  waits = 0;
  readonly messages: MessageFlow;

  private readonly backlogs = new Map<WalkBacklog, { bytes: number; progress: number; movedMs: number }>();
  private readonly addedBytes = new Map<Session, number>();
  /** Since when each session waits. */
  private readonly waiting = new Map<Session, number>();
  private lastSession: Session | null = null;
  private countedBytes = 0;
  private reviewedBytes = 0;
  private isWakePlanned = false;
  /** When a write has last waited in vain. */
  private gaveUpMs = -Infinity;
  /** The longest wait, by the patience of the backlogs that are waited for. */
  private waitMsMax = WAIT_MS_MAX;

  constructor(private readonly node: DataNode) {
    this.messages = new MessageFlow(node);
  }

  add(backlog: WalkBacklog): void {
    this.backlogs.set(backlog, { bytes: 0, progress: NaN, movedMs: 0 });
    this.isActive = true;
  }

  /** Whether a command must wait. If so, `proceed` of its session is called later. */
  holds(session: Session, { flags, name }: CommandSpec, commandBytes: number): boolean {
    this.count(session);
    const mayWrite = (flags & (FLAG_WRITE | FLAG_RUNS_SCRIPT)) !== 0;
    // A write may publish a keyspace event.
    const mayPublish = mayWrite || (flags & FLAG_MAY_REPLICATE) !== 0 || name === 'SLOTCACHE MESSAGE';
    // A read adds to the backlog if it finds a key that has expired.
    const isConcerned =
      (mayPublish && this.messages.sinks.size > 0 && this.messages.holds(session)) ||
      (this.level !== 'nobody' &&
        ((mayWrite && this.level === 'writers') ||
          ((mayPublish || (flags & FLAG_READONLY) !== 0) && this.bytesOf(session) > LIGHT_BYTES_MAX)));
    const nowMs = this.node.statistics.measuredMs;
    const sinceMs = this.waiting.get(session);
    // A command that waits is copied.
    const mayWait = isConcerned && (commandBytes < MIB || this.node.memory.account.hasRoom(commandBytes));
    if (!mayWait || (!(mayWrite && this.awaitsFile) && this.isInVain(flags, nowMs - (sinceMs ?? nowMs), nowMs))) {
      if (sinceMs !== undefined) this.waiting.delete(session);
      return false;
    }
    if (sinceMs === undefined) this.waits++;
    this.waiting.set(session, sinceMs ?? nowMs);
    return true;
  }

  /** Charges what was added since the last call to the session that ran. @param next the one that runs now */
  count(next: Session | null): void {
    const { journal, keyspace, memory, replication } = this.node;
    const { lastSession } = this;
    const bytes =
      journal.offset + replication.waitingMessageBytes + keyspace.walks.preImageBytes + memory.overdrawnBytes;
    if (lastSession !== null && bytes > this.countedBytes)
      this.addedBytes.set(lastSession, this.bytesOf(lastSession) + bytes - this.countedBytes);
    this.lastSession = next;
    this.countedBytes = bytes;
    if (Math.abs(bytes - this.reviewedBytes) > REVIEW_EVERY_BYTES) this.review();
  }

  /** Must be called about ten times a second while it is active. */
  tick(): void {
    for (const [session, bytes] of this.addedBytes) {
      if (bytes < KIB) this.addedBytes.delete(session);
      else if (!this.waiting.has(session)) this.addedBytes.set(session, bytes / 2);
    }
    this.review();
  }

  review(): void {
    const { memory, replication, world } = this.node;
    const awaitsRoom = memory.account.isFull && memory.isRecovering && !memory.awaitsDeletions;
    const load = Math.max(this.highestLoad(), Number(awaitsRoom));
    this.reviewedBytes = this.countedBytes;
    this.level = load > 3 / 4 || this.awaitsFile ? 'writers' : load > 1 / 2 ? 'causes' : 'nobody';
    const holdsPublishers = this.messages.review();
    this.isActive =
      this.backlogs.size + this.messages.sinks.size > 0 || this.waiting.size > 0 || this.level !== 'nobody';
    if (!this.isActive) this.addedBytes.clear();
    if (this.holdsMaster) replication.replicaRole.setPaused(true, this);
    if (
      this.isWakePlanned ||
      (this.level === 'nobody' && !this.holdsMaster && !holdsPublishers && this.waiting.size === 0)
    )
      return;
    this.isWakePlanned = true;
    world.timers.after(REVIEW_EVERY_MS, () => this.wake());
  }

  parts(): { snapshots: number; moves: number } {
    const parts = { snapshots: 0, moves: 0 };
    for (const [{ part }, { bytes }] of this.backlogs) if (part !== null) parts[part] += bytes;
    return parts;
  }

  private get awaitsFile(): boolean {
    const { appendOnly } = this.node.persistence;
    return appendOnly.isSwitching && appendOnly.isDiskSlow && this.node.quorum !== null;
  }

  /** A replica cannot refuse a write. So it falls behind if the data of its master do not fit. */
  private get holdsMaster(): boolean {
    return this.node.isReplica && (this.level === 'writers' || this.node.memory.isExhaustedByMaster);
  }

  /** After one wait that has brought no room, a write that would be refused is refused at once. A pipeline would wait for each. */
  private isInVain(flags: number, waitedMs: number, nowMs: number): boolean {
    const isOver = waitedMs >= this.waitMsMax;
    if ((!isOver && nowMs - this.gaveUpMs >= WAIT_MS_MAX) || (flags & FLAG_DENYOOM) === 0) return isOver;
    const isRefused = this.node.memory.refusal() !== null;
    if (isOver && isRefused) this.gaveUpMs = nowMs;
    return isOver || isRefused;
  }

  private bytesOf(session: Session): number {
    return this.addedBytes.get(session) ?? 0;
  }

  private highestLoad(): number {
    const nowMs = this.node.world.clock.monotonicMs();
    const walkBytesMax = Math.min(WALK_BYTES_MAX, this.node.memory.account.limitBytes * BUFFERS_SHARE_MAX);
    const overdrawnLoad = this.node.memory.overdrawnBytes / walkBytesMax;
    let load = 0;
    this.waitMsMax = WAIT_MS_MAX;
    for (const [backlog, seen] of this.backlogs) {
      const now = backlog.read(walkBytesMax);
      if (now === null) {
        this.backlogs.delete(backlog);
        continue;
      }
      if (now.progress !== seen.progress) seen.movedMs = nowMs;
      seen.progress = now.progress;
      seen.bytes = now.bytes;
      const { patience = 1 } = backlog;
      if (nowMs - seen.movedMs >= patience * STALLED_MS_MAX) continue;
      load = Math.max(load, now.bytes / now.bytesMax, overdrawnLoad);
      this.waitMsMax = Math.max(this.waitMsMax, patience * WAIT_MS_MAX);
    }
    return load;
  }

  private wake(): void {
    const { memory, replication, world } = this.node;
    const nowMs = world.clock.monotonicMs();
    this.isWakePlanned = false;
    memory.account.check(nowMs);
    this.review();
    if (!this.holdsMaster) replication.replicaRole.setPaused(false, this);
    for (const [session, sinceMs] of [...this.waiting].sort(([a], [b]) => this.bytesOf(a) - this.bytesOf(b))) {
      const mayGo = this.level === 'nobody' || (this.level === 'causes' && this.bytesOf(session) <= LIGHT_BYTES_MAX);
      if ((mayGo && !this.messages.holds(session)) || nowMs - sinceMs >= this.waitMsMax) session.proceed();
      if (session.deferral !== 'throttle') this.waiting.delete(session);
    }
  }
}
