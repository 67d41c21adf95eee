/**
 * ReplyGate: decides how many bytes of a client's replies may leave.
 *
 * A reply to a write must not leave before the write is as safe as the settings promise. Three parts decide that, in
 * this order:
 *
 *   disk       the journal is written, and synced as `appendfsync` says (DiskHold)
 *   lease      this node still holds its lease as master, if it is managed by config servers (LeaseGuard)
 *   replicas   replicas have confirmed the write, as `write-quorum` says (WriteQuorum); a reply that shows it waits too
 *
 * The lease holds back all replies of a session, and the disk those since its last sync; replicas hold back the replies from the first unacknowledged
 * write on. The lease is checked here, immediately before the bytes leave, because the process may have been paused
 * since the command ran.
 *
 * A session whose replies never had to wait has no ReplyHold, and they leave without a check.
 */
import Denque from 'denque';
import { ascii, assert, type Output } from '../../../base';
import type { Session } from '../session';
import type { HeldTake } from './held-takes';

/** The answer of `sendableBytes` if nothing is held back. */
export const ALL_BYTES = Infinity;

interface Range {
  readonly start: number;
  readonly end: number;
}

/** What the replies of one session wait for. */
export class ReplyHold {
  /** The last write is not on disk yet. Set by DiskHold. */
  awaitsDisk = false;
  /** Positions in the output: where it ended when the last sync began, and when the last finished one began. */
  markedBytes = 0;
  syncedBytes = 0;
  hasWrittenSinceMark = false;
  /** The session tried to send replies while it waited for the disk. */
  wantsFlush = false;
  /** There are replies to writes that have not left yet; they may leave only under a lease. */
  awaitsLease = false;
  /** The replies that wait for replicas. Set by WriteQuorum. */
  readonly byReplicas = new HeldReplies();
  /** The takes among the replies. The first ones may have left. Set by HeldTakes. */
  readonly takes = new Denque<HeldTake>();

  /** The replies to these takes, which are in their order, were each replaced by one of this length. */
  replaced(replies: readonly HeldTake[], bytes: number): void {
    this.byReplicas.shift(replies, bytes);
    this.markedBytes = this.syncedBytes = 0;
    for (let count = this.takes.length, passed = 0, growth = 0; count > 0; count--) {
      const take = this.takes.shift()!;
      if (take === replies[passed]) {
        growth += bytes - (take.end - take.start);
        passed++;
      } else {
        take.start += growth;
        take.end += growth;
        this.takes.push(take);
      }
    }
  }
}

export class ReplyGate {
  /** @param lease null if this node needs no lease */
  constructor(private readonly lease: { mayAcknowledge(session: Session): boolean } | null) {}

  /** How many bytes at the start of the session's output may leave now; ALL_BYTES if nothing is held back. */
  sendableBytes(session: Session, hold: ReplyHold): number {
    const durable = hold.awaitsDisk ? hold.syncedBytes - session.outputBytes : ALL_BYTES;
    hold.wantsFlush ||= hold.awaitsDisk;
    if (durable <= 0 || (hold.awaitsLease && !this.lease!.mayAcknowledge(session))) return 0;
    if (!hold.byReplicas.isEmpty) return Math.min(durable, hold.byReplicas.start - session.outputBytes);
    if (hold.awaitsDisk) return durable;
    hold.awaitsLease = false;
    return ALL_BYTES;
  }
}

/** Numbers per reply: its start, its end, and the stream offset that replicas must acknowledge. */
const WIDTH = 3;
/** When so many numbers belong to released replies, they are removed together. */
const CUT_FROM = 1024 * WIDTH;

/**
 * Which replies of a session wait for replicas, as positions in its output.
 *
 * The bytes of the replies stay in the session's output. This list has three numbers per reply. Positions count from
 * the first byte that was ever written for the session, so they stay valid when earlier bytes are sent. No reply waits for a
 * lower offset than the one before it. They are released, or replaced by errors, up to an offset: always from the first
 * one on.
 */
class HeldReplies {
  private readonly numbers: number[] = [];
  /** Index of the first number that belongs to a reply that is still held. */
  private first = 0;
  /** Index after the last such number. An array that is cut to length 0 would allocate again for the next reply. */
  private end = 0;

  get isEmpty(): boolean {
    return this.first === this.end;
  }

  /** The position of the first held reply. Everything before it may leave. */
  get start(): number {
    return this.numbers[this.first];
  }

  /** The reply in the output from `start` to `end` waits until replicas have the stream up to `offset`. */
  add(start: number, end: number, offset: number): void {
    const { numbers } = this;
    const at = this.end;
    numbers[at] = start;
    numbers[at + 1] = end;
    numbers[at + 2] = this.isEmpty ? offset : Math.max(offset, numbers[at - 1]);
    this.end += WIDTH;
  }

  /** Releases the replies to writes up to `offset`. Returns whether there were any. */
  release(offset: number): boolean {
    const before = this.first;
    while (this.reaches(offset)) this.first += WIDTH;
    const hasReleased = this.first > before;
    this.compact();
    return hasReleased;
  }

  /**
   * Replaces the replies that wait for an offset up to this one by errors, and releases them. Returns whether there were
   * any.
   * @param out contains all held replies
   * @param flushedBytes how many bytes were sent before the first byte of `out`
   */
  fail(offset: number, out: Output, flushedBytes: number, errorAt: (offset: number) => string): boolean {
    if (!this.reaches(offset)) return false;
    const { numbers } = this;
    const bytes = out.take();
    let copiedTo = 0;
    for (; this.reaches(offset); this.first += WIDTH) {
      const error = errorAt(numbers[this.first + 2]);
      out.bytes(bytes, copiedTo, numbers[this.first] - flushedBytes);
      out.constant(ascii(`-${error}\r\n`));
      copiedTo = numbers[this.first + 1] - flushedBytes;
    }
    out.bytes(bytes, copiedTo, bytes.length);
    const growth = out.length - bytes.length;
    for (let i = this.first; i < this.end; i += WIDTH) {
      numbers[i] += growth;
      numbers[i + 1] += growth;
    }
    this.compact();
    return true;
  }

  /** Moves the positions, because the replies in these ascending ranges have got this length. */
  shift(ranges: readonly Range[], bytes: number): void {
    const { numbers } = this;
    let passed = 0;
    let growth = 0;
    for (let i = this.first; i < this.end; i += i % WIDTH === 0 ? 1 : 2) {
      for (; passed < ranges.length && ranges[passed].end <= numbers[i]; passed++)
        growth += bytes - (ranges[passed].end - ranges[passed].start);
      numbers[i] += growth;
    }
  }

  /** The session has dropped its output. */
  clear(): void {
    if (this.numbers.length > CUT_FROM) this.numbers.length = 0;
    this.first = this.end = 0;
  }

  /** The held replies lie between these positions of the output, and wait for offsets in this range. */
  checkInvariants(fromByte: number, toByte: number, confirmedOffset: number, heldOffset: number): void {
    let position = fromByte;
    let leastOffset = confirmedOffset + 1;
    for (let i = this.first; i < this.end; i += WIDTH) {
      const [start, end, offset] = this.numbers.slice(i, i + WIDTH);
      assert(position <= start && start < end && end <= toByte, 'held replies are unsent, and do not overlap');
      assert(
        leastOffset <= offset && offset <= heldOffset,
        'held replies wait in order, and only for unconfirmed writes',
      );
      position = end;
      leastOffset = offset;
    }
  }

  /** Whether the first held reply belongs to a write up to `offset`. */
  reaches(offset: number): boolean {
    return this.first < this.end && this.numbers[this.first + 2] <= offset;
  }

  private compact(): void {
    if (this.isEmpty) {
      this.clear();
    } else if (this.first >= CUT_FROM) {
      this.numbers.copyWithin(0, this.first, this.end);
      this.end -= this.first;
      this.first = 0;
    }
  }
}
