/**
 * Marks: tell a proxy which commands of a lost connection are in the data, so that it can send the others again.
 *
 * A proxy has the commands of each connection numbered (SLOTCACHE NUMBER). The master records those that have an effect,
 * with their replies (effect-log.ts). It ends each commit with a *mark*: a PING whose argument is its *term*, which names
 * one period of one process as a master, and the new records. Like every PING, a mark is only in the stream to replicas
 * and not in the journal. So files and moves never see it, and other servers ignore it.
 *
 * What always holds:
 * - A mark is written only while no numbered command runs. So the marks up to it account for all writes before it.
 * - A promoted replica trusts its log only if no write has followed the last mark. That rules out a stream that was cut
 *   within a commit, and a master that writes no marks.
 * - A log has no gap. It is dropped with the data, at a mark of another term, and by a restart. A master repeats the
 *   position of each open connection when a replica comes online.
 * - No command of a connection runs after an answer about it. A master closes the connection before it answers, and a
 *   node that becomes a master again closes those of its earlier term.
 */
import { ascii, copyBytes, CR, DOLLAR, EMPTY_BUFFER, isFailpointOn, LF, readInt32, widen } from '../../../base';
import { commands, FLAG_READONLY, type CommandSpec } from '../../../commands';
import type { Feeds } from '../../../parts/replication';
import { HEAD_BYTES_MAX, writeHead } from '../../../resp';
import type { DataNode } from '../data-node';
import type { Session } from '../session';
import { EffectLog, RECORD_REPLY_BYTES_MAX, Records, type Effect } from './effect-log';

const PING = ascii('*2\r\n$4\r\nPING\r\n');
const TERM_BYTES = 8;
const FRAME_BYTES_MAX = PING.length + HEAD_BYTES_MAX + TERM_BYTES + 2;
/** A record carries replies up to this size, and some more for each command. Replicas must receive them all. */
const REPLY_BYTES_MAX = 4096;
const REPLY_BYTES_PER_COMMAND = 16;
/** SLOTCACHE PUTBACK changes earlier replies, so these must be recorded before it. */
const ENDS_RUN = commands.all.map(({ flags, name }) => (flags & FLAG_READONLY) !== 0 || name === 'SLOTCACHE PUTBACK');
const CONNECTIONS_PER_TERM_MAX = 2 ** 31 - 1;

/** One period of one process as a master. */
class Term {
  readonly log = new EffectLog();
  /** The records that no mark has carried yet. */
  readonly pending = new Records();
  connections = 0;
  openRuns = 0;
  private readonly low: number;
  private readonly high: number;

  constructor(readonly id: Buffer) {
    this.low = readInt32(widen(id), 0);
    this.high = readInt32(id, 4);
  }

  isAt(buffer: Uint8Array, at: number): boolean {
    return readInt32(buffer, at) === this.low && readInt32(buffer, at + 4) === this.high;
  }

  nameOf(connection: number): string {
    return `${this.id.toString('hex')}-${connection}`;
  }
}

/** Numbers the commands of one connection. Consecutive commands that are no reads, a *run*, share one record. */
export class Numbering {
  /** The number of the next command. */
  next = 0;
  private isInRun = false;
  private first = 0;
  private progress = 0;
  private repliedBytes = 0;

  constructor(
    private readonly marks: Marks,
    private readonly session: Session,
    readonly term: Term,
    readonly connection: number,
  ) {}

  /** Must be called before a command runs. */
  begin({ id }: CommandSpec): void {
    if (ENDS_RUN[id]) {
      if (this.isInRun) this.endRun();
    } else if (!this.isInRun) {
      this.isInRun = true;
      this.term.openRuns++;
      this.first = this.next;
      this.progress = this.marks.progress;
      this.repliedBytes = this.session.repliedBytes;
    }
    this.next++;
  }

  /** Must be called when the session stops running commands. */
  endRun(): void {
    if (!this.isInRun) return;
    const { first, marks, session, term } = this;
    this.isInRun = false;
    term.openRuns--;
    if (marks.progress === this.progress && !session.isSuspended) return;
    const { buffer, position } = session.out;
    const count = this.finished - first;
    const length = session.repliedBytes - this.repliedBytes;
    const lengthMax = Math.min(position, REPLY_BYTES_MAX + count * REPLY_BYTES_PER_COMMAND, RECORD_REPLY_BYTES_MAX);
    const hasReplies = length <= lengthMax && !session.isSuspended && !session.closing;
    if (term !== marks.own) return;
    term.pending.add(this.connection, first, count, buffer, hasReplies ? position - length : position, position);
  }

  /** A command has got another reply. Of two records, the later one counts. */
  amend(number: number, reply: Uint8Array): void {
    if (this.term !== this.marks.own) return;
    this.term.pending.add(this.connection, number, 1, reply, 0, reply.length);
    // A log keeps only where the last record of a connection ends.
    this.announce();
  }

  /** Adds a record without commands, from which on a log knows this connection. */
  announce(): void {
    const { pending } = this.term;
    pending.add(this.connection, this.finished, 0, pending.bytes, 0, 0);
  }

  /** A blocked command has its effect when it runs again. */
  private get finished(): number {
    return this.session.parked === null ? this.next : this.next - 1;
  }
}

export class Marks {
  /** The term of this node; null until a proxy connects to it as a master. */
  own: Term | null = null;
  /** Whether no write has followed the last mark in the stream of this node's master. */
  isAfterMark = false;
  /** A replica may have come online. */
  isAnnouncementDue = false;
  /** Counts published messages, which are effects outside the journal. */
  messages = 0;
  /** The term of the master that this node follows, or has replaced. */
  private followed: Term | null = null;
  private terms = 0;
  private mark: Uint8Array = EMPTY_BUFFER;

  constructor(
    private readonly node: DataNode,
    private readonly feeds: Feeds,
  ) {}

  // ── as a master ──────────────────────────────────────────────────────────────────────────────────────────────

  /** It changes with each effect. Without a journal it is NaN, so that each run counts as one. */
  get progress(): number {
    const { journal } = this.node;
    return journal.isActive ? journal.offset + this.messages : NaN;
  }

  /** Numbers the next commands of a session from 0. Returns the name of its connection, or null if that is not possible. */
  number(session: Session): string | null {
    if (this.node.isReplica || session.numbering !== null) return null;
    const term = (this.own ??= this.beginTerm());
    if (term.connections === CONNECTIONS_PER_TERM_MAX) return null;
    session.numbering = new Numbering(this, session, term, ++term.connections);
    session.numbering.announce();
    return term.nameOf(term.connections);
  }

  private beginTerm(): Term {
    const id = Buffer.alloc(TERM_BYTES, this.node.runId, 'hex');
    id.writeInt32BE(id.readInt32BE() ^ this.terms++);
    this.node.journal.trailer = this;
    return new Term(id);
  }

  /** Encodes the next mark and returns its length; 0 if none may be written. */
  prepare(): number {
    const { own } = this;
    if (own === null || own.openRuns > 0 || !this.feeds.isMasterStream) return 0;
    const { bytes, length } = own.pending;
    if (this.mark.length < FRAME_BYTES_MAX + length) {
      this.mark = widen(Buffer.alloc(FRAME_BYTES_MAX + bytes.length));
      this.mark.set(PING);
    }
    const { mark } = this;
    const start = writeHead(mark, PING.length, DOLLAR, TERM_BYTES + length);
    const end = copyBytes(bytes, 0, length, mark, copyBytes(own.id, 0, TERM_BYTES, mark, start));
    mark[end] = CR;
    mark[end + 1] = LF;
    return end + 2;
  }

  /** Appends the mark that was prepared to the stream. */
  write(length: number): void {
    const { log, pending } = this.own!;
    if (length > 0) this.feeds.write(this.mark, 0, length);
    log.append(pending.bytes, 0, pending.length);
    pending.length = 0;
  }

  /** Must be called before replies leave. Sends the records that no commit has carried. */
  commit(): void {
    const { node, own } = this;
    // A slot that returns may bring writes that the former master has sent to another group, and not to this node.
    if (this.followed !== null && node.moves?.importer != null) this.forget();
    if (own === null || (own.pending.length === 0 && !this.isAnnouncementDue) || own.openRuns > 0) return;
    const { journal } = node;
    if (this.feeds.isMasterStream && (journal.isPending || node.areWritesPaused)) return;
    if (this.isAnnouncementDue) for (const { numbering } of node.sessions.values()) numbering?.announce();
    this.isAnnouncementDue = false;
    const length = this.prepare();
    journal.alignOffset(journal.offset + length);
    this.write(length);
  }

  /**
   * Closes a connection, and returns which of its commands from the number `from` on may be in the data. Returns null if
   * the connection is not known. The replies are valid until the next commit.
   */
  settle(name: string, from: number): Effect[] | null {
    const connection = Number(name.split('-')[1]);
    const term = [this.own, this.followed].find((each) => each?.nameOf(connection) === name) ?? null;
    if (term === null) return null;
    for (const session of isFailpointOn('late-write-runs') ? [] : this.node.sessions.values())
      if (session.numbering?.term === term && session.numbering.connection === connection) session.kill();
    const known = [...term.log.effectsOf(connection), ...term.pending.effectsOf(connection)];
    if (known.length === 0) return null;
    const earlier = { first: 0, end: known[0].first, replies: EMPTY_BUFFER };
    return [earlier, ...known].filter(({ first, end }) => end > Math.max(first, from));
  }

  // ── as a replica ─────────────────────────────────────────────────────────────────────────────────────────────

  /** Takes the argument of a PING in the stream. */
  received(buffer: Uint8Array, start: number, end: number): void {
    if (end - start < TERM_BYTES) return this.forget();
    if (this.followed?.isAt(buffer, start) !== true)
      this.followed = new Term(Buffer.from(buffer.subarray(start, start + TERM_BYTES)));
    this.isAfterMark = true;
    if (!this.followed.log.append(buffer, start + TERM_BYTES, end)) this.forget();
  }

  /** The data may get writes of the followed master that are not in its log. */
  forget(): void {
    this.followed = null;
  }

  demoted(): void {
    this.own = null;
    this.forget();
  }

  /** @param hasPosition whether the data are those of the stream that was received */
  promoted(hasPosition: boolean): void {
    if (!hasPosition || !this.isAfterMark) this.forget();
    for (const session of this.node.sessions.values()) if (session.numbering !== null) session.kill();
  }
}
