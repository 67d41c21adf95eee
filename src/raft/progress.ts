/**
 * Progress: what a leader knows about one follower, and how much it may send to it.
 *
 * There are three states, as in etcd's raft. In *probe* the leader sends one append at a time, until it
 * knows where the logs agree. In *replicate* it sends appends without waiting for replies, up to a maximum
 * in flight. In *snapshot* it sends chunks of a snapshot, one at a time, because it no longer has the
 * entries that the follower needs.
 *
 * Always: match < next. `match` only grows, because a follower keeps what it has acknowledged in this term.
 */
import type { Snapshot } from './types';

export type ProgressState = 'probe' | 'replicate' | 'snapshot';

export class Progress {
  state: ProgressState = 'probe';
  /** The last entry known to be on the follower's disk. */
  match = 0;
  /** The next entry to send. */
  next: number;
  heardAtMs: number;
  /** When it last had what was committed at the time before, and what it must have next. */
  keptUpAtMs: number;
  goal = 0;
  /** The last round of heartbeats that it has answered. */
  round = 0;
  /** The commit index in the last heartbeat, and the last one that the follower has confirmed. */
  commitSentInHeartbeat = 0;
  commitAcknowledged = 0;
  /** The commit index in the last append. */
  commitSent = 0;
  /** Sends an append even if it has nothing new, because the leader needs the reply. */
  isAppendWanted = false;
  /** The snapshot that is being sent; null in other states. */
  snapshot: Snapshot | null = null;
  /** Offset of the chunk that is being sent. */
  chunkOffset = 0;
  chunkSentAtMs = -Infinity;
  isChunkWanted = false;
  private isProbing = false;
  /** Last index of each append in flight. */
  private inFlight: number[] = [];

  constructor(next: number, nowMs: number) {
    this.next = next;
    this.heardAtMs = this.keptUpAtMs = nowMs;
  }

  /** Whether no append may be sent now. */
  isPaused(inFlightMax: number): boolean {
    if (this.state === 'probe') return this.isProbing;
    return this.state === 'snapshot' || this.inFlight.length >= inFlightMax;
  }

  /** An append with `count` entries from `next` on has been sent. */
  noteSent(count: number, commit: number): void {
    this.isAppendWanted = false;
    this.commitSent = commit;
    if (this.state === 'probe') this.isProbing = true;
    else if (count > 0) {
      this.next += count;
      this.inFlight.push(this.next - 1);
    }
  }

  /** The logs agree up to `index`. Returns whether `match` has grown. */
  noteMatch(index: number): boolean {
    const hasAdvanced = index > this.match;
    if (hasAdvanced) this.match = index;
    this.next = Math.max(this.next, index + 1);
    if (this.state === 'replicate') this.free(index);
    else if (this.state === 'probe' && index === this.match) this.replicate();
    return hasAdvanced;
  }

  /**
   * The follower rejected an append after entry `refused`; the logs may agree at `hint`. False
   * if the reply is outdated.
   */
  noteRefusal(refused: number, hint: number): boolean {
    if (this.state === 'replicate') {
      if (refused <= this.match) return false;
      this.probe(this.match + 1);
      return true;
    }
    if (this.state !== 'probe' || this.next - 1 !== refused) return false;
    this.next = Math.max(Math.min(refused, hint + 1), this.match + 1);
    this.isProbing = false;
    this.isAppendWanted = true;
    return true;
  }

  /**
   * The follower answers heartbeats. Appends in flight may be lost, so one more may be sent even
   * if the maximum is reached.
   */
  noteAlive(inFlightMax: number): void {
    this.isProbing = false;
    if (this.inFlight.length >= inFlightMax) this.inFlight.shift();
  }

  /** The leader no longer has the entries that the follower needs. */
  sendSnapshot(snapshot: Snapshot): void {
    this.state = 'snapshot';
    this.snapshot = snapshot;
    this.next = snapshot.index + 1;
    this.chunkOffset = 0;
    this.isChunkWanted = true;
  }

  /** Sends without waiting for replies, from the first entry that is not known to match. */
  replicate(): void {
    this.reset('replicate', this.match + 1);
  }

  /** Sends one append at a time, from `next` on. */
  probe(next: number): void {
    this.reset('probe', next);
    this.isAppendWanted = true;
  }

  private reset(state: ProgressState, next: number): void {
    this.state = state;
    this.next = next;
    this.isProbing = false;
    this.inFlight = [];
    this.snapshot = null;
  }

  private free(index: number): void {
    let count = 0;
    while (count < this.inFlight.length && this.inFlight[count] <= index) count++;
    if (count > 0) this.inFlight.splice(0, count);
  }
}
