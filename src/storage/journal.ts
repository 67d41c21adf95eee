/**
 * Journal: every change of the keyspace as one ordered stream of RESP commands, with an offset.
 *
 * A reader that replays the stream from its beginning has an equal keyspace at every offset, no matter when it
 * replays it. Therefore no entry depends on randomness or on the clock. The format is Redis' replication stream: a
 * real Redis can read ours, and we can read its. The append-only file receives the stream first, because it must
 * contain everything that the other readers receive. These are replicas and slot migrations.
 *
 * All entries of one top-level command (for EXEC: of all commands that it runs) form a *unit*. A reader sees all
 * of a unit or nothing. A unit with several entries is enclosed in MULTI and EXEC. If an entry belongs to another
 * database than the previous one, a `SELECT` precedes it; at the start of a unit, the `SELECT` precedes the MULTI.
 *
 * The bytes of a turn collect in one buffer, which is reused, and `commit` passes them on. No entry allocates
 * memory: a command is copied as its client sent it, or written word by word. While there are no readers,
 * `isActive` is false. Callers check it and then append nothing.
 */
import {
  ascii,
  assert,
  Bytes,
  copyBytes,
  EMPTY_BUFFER,
  INT64_TEXT_MAX,
  integerLength,
  lastingBuffers,
  writeInteger,
} from '../base';
import { encodeCommand, HEAD_BYTES_MAX, writeHead, type ReceivedCommand } from '../resp';
import type { Database } from './database';
import type { RemovalListener } from './keyspace';

/** Receives the committed bytes. Only the file may throw, if it cannot write; then it has taken none of the bytes. */
export interface JournalSink {
  /** `buffer[start, end)` contains whole units. It is borrowed until this method returns. */
  write(buffer: Uint8Array, start: number, end: number): void;
}

/** Gives a command that must stand before a unit, and outside of it. */
export interface JournalPreface {
  /** Returns the command if one is due now, and takes it for written. */
  due(): Uint8Array | null;
  /** The last such command was dropped again. */
  forget(): void;
}

/** A position in a replication stream, with everything that a reader needs to continue from there. */
export interface StreamPosition {
  /** The replication ID of the stream: forty hexadecimal digits. */
  readonly id: string;
  /** The number of bytes of the stream before this position. */
  readonly offset: number;
  /** The database that is selected at this position. */
  readonly database: number;
}

/** A position within a unit, to which `returnTo` goes back. */
export interface UnitPosition {
  readonly position: number;
  readonly unitStart: number;
  readonly entries: number;
  /** The database that is selected there; −1 if none is. */
  readonly database: number;
}

/** Entries that were taken out of a unit, and the databases that are selected before and after them. */
export interface UnitPart {
  readonly bytes: Uint8Array;
  readonly entries: number;
  readonly firstDatabase: number;
  readonly lastDatabase: number;
}

/** Initial size of the buffer for pending bytes. */
const BUFFER_BYTES_MIN = 64 * 1024;
/** A larger buffer is released after a commit. */
const BUFFER_BYTES_KEPT = 4 * 1024 * 1024;
/** If more than this is pending, it is committed before the end of the turn, because one turn may change gigabytes. */
const COMMIT_FROM_BYTES = 1024 * 1024;

const CR = 13;
const LF = 10;
const DOLLAR = 36;
const STAR = 42;
/** Enough for the header of a bulk string, an int64, and two line ends. */
const INTEGER_WORD_BYTES_MAX = HEAD_BYTES_MAX + INT64_TEXT_MAX + 4;

const MULTI: Uint8Array = encodeCommand(['MULTI']);
const EXEC: Uint8Array = encodeCommand(['EXEC']);

/** Stands for "no database selected yet". */
const NO_DATABASE = -1;

/** Encodes a word that many entries contain, once, for `fixed`. */
export function fixedWord(text: string): Uint8Array {
  return ascii(`$${text.length}\r\n${text}\r\n`);
}

const SELECT = fixedWord('SELECT');
const DEL = fixedWord('DEL');
const HDEL = fixedWord('HDEL');

const word = new Bytes();
const digits = new Uint8Array(INT64_TEXT_MAX);

export class Journal implements RemovalListener {
  /** Whether there are readers. A caller may set it to false for a while, for changes that readers must not receive. */
  isActive = false;
  /**
   * While true, nothing is committed before the end of the turn, however much is pending: the file is about to change.
   */
  isHeld = false;

  /**
   * Bytes that follow each commit in the stream of the replicas, and that no reader gets. `prepare` returns their length.
   * @internal
   */
  trailer: { prepare(): number; write(length: number): void } | null = null;

  /** @internal */ preface: JournalPreface | null = null;
  /** The end of the last preface among the pending bytes; 0 if there is none. */
  private prefaceEnd = 0;

  private file: JournalSink | null = null;
  private readonly readers: JournalSink[] = [];

  private buffer: Uint8Array = EMPTY_BUFFER;
  /** The number of pending bytes in `buffer`. */
  private position = 0;
  private committedBytes = 0;
  /** The database that is selected at the end of the stream. */
  private databaseIndex = NO_DATABASE;

  /** The number of open units. EXEC opens one around the units of its commands. */
  private depth = 0;
  private unitStart = 0;
  private entriesOfUnit = 0;
  /** The database of the first entry of the unit. */
  private unitDatabase = NO_DATABASE;
  private entryStart = 0;
  /** How many words of the last entry are still missing. */
  private wordsMissing = 0;
  /**
   * The file failed at an early commit, which cannot report the error. The commit at the end of the turn tries again.
   */
  private hasFailed = false;

  /**
   * The offset of the next entry: the length of the stream so far. Valid only between units. Redis' master_repl_offset.
   */
  get offset(): number {
    return this.committedBytes + this.position;
  }

  /** The number of bytes that are not committed yet. */
  get pendingBytes(): number {
    return this.position;
  }

  /** Whether some bytes are not committed yet. */
  get isPending(): boolean {
    return this.position > 0;
  }

  /** Whether a command is running that may append more entries to its unit. */
  get isInUnit(): boolean {
    return this.depth > 0;
  }

  /** Whether the last entry belongs to a unit that is not complete yet. */
  get hasPartialUnit(): boolean {
    return this.depth > 0 && this.entriesOfUnit > 0;
  }

  /** The database that is selected for a reader of the whole stream; 0 if none was selected yet. */
  get selectedDatabase(): number {
    return Math.max(0, this.databaseIndex);
  }

  /** Makes the next entry select its database in any case, for a reader that begins there. */
  forgetDatabase(): void {
    this.databaseIndex = NO_DATABASE;
  }

  /** Sets the offset of the next entry, in a longer stream or in the stream of another node. Nothing may be pending. */
  moveTo(offset: number): void {
    assert(this.position === 0, 'pending entries already have an offset in the stream');
    this.committedBytes = offset;
  }

  /**
   * Sets the offset in the master's stream that corresponds to all entries so far, including pending ones. A
   * replica writes its journal only to its file; its own bytes have no offsets in the master's stream.
   */
  alignOffset(offset: number): void {
    this.committedBytes = offset - this.position;
  }

  // ── readers ──────────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Sets the file, or null for none. It receives all bytes that are committed from now on before the other
   * readers, and may refuse them.
   */
  setFile(file: JournalSink | null): void {
    this.file = file;
    this.readersChanged();
  }

  /** Adds a reader. It receives all bytes that are committed from now on, including pending ones. */
  addReader(reader: JournalSink): void {
    if (!this.readers.includes(reader)) this.readers.push(reader);
    this.readersChanged();
  }

  /** Removes a reader. Does nothing if it was not added. */
  removeReader(reader: JournalSink): void {
    const at = this.readers.indexOf(reader);
    if (at >= 0) this.readers.splice(at, 1);
    this.readersChanged();
  }

  private readersChanged(): void {
    this.isActive = this.file !== null || this.readers.length > 0;
  }

  // ── units ────────────────────────────────────────────────────────────────────────────────────────────────────

  /** Must be called before a command runs. All entries until the matching `endUnit` belong together. */
  beginUnit(): void {
    if (this.depth++ > 0) return;
    this.unitStart = this.position;
    this.entriesOfUnit = 0;
  }

  /**
   * Must be called after a command has run. Drops an entry that is incomplete because the command ran out of memory.
   */
  endUnit(isAtomic = true): void {
    if (this.wordsMissing > 0) this.dropEntry();
    if (--this.depth > 0) return;
    if (this.entriesOfUnit > 1 && isAtomic) this.wrapUnit();
    if (this.position > COMMIT_FROM_BYTES) this.commitEarly();
  }

  /** The end of the entries so far. Only within a unit. */
  get unitPosition(): UnitPosition {
    const { position, unitStart, entriesOfUnit: entries, databaseIndex: database } = this;
    return { position, unitStart, entries, database };
  }

  /** Copies the entries of this unit that follow a position. */
  copyFrom({ position }: UnitPosition): Uint8Array {
    return new Uint8Array(this.buffer.subarray(position, this.position));
  }

  /** Drops the entries of this unit that follow a position. */
  returnTo({ position, unitStart, entries, database }: UnitPosition): void {
    if (position < this.prefaceEnd) {
      this.preface!.forget();
      this.prefaceEnd = 0;
    }
    this.position = position;
    this.unitStart = unitStart;
    this.entriesOfUnit = entries;
    this.databaseIndex = database;
  }

  /** Removes the entries of the open unit, for a command that continues in a later turn. Null if there are none. */
  takeUnit(): UnitPart | null {
    if (!this.hasPartialUnit) return null;
    const { entriesOfUnit: entries, unitDatabase: firstDatabase, databaseIndex: lastDatabase, unitStart } = this;
    const start = { position: unitStart, unitStart, entries: 0, database: firstDatabase };
    const bytes = this.copyFrom(start);
    this.returnTo(start);
    return { bytes, entries, firstDatabase, lastDatabase };
  }

  /** Appends what `takeUnit` has returned to the open unit. */
  appendParts(parts: readonly UnitPart[]): void {
    // Room for all of them and their SELECTs at once, because each growth copies the buffer.
    this.reserve(parts.reduce((sum, { bytes }) => sum + bytes.length + 4 * INTEGER_WORD_BYTES_MAX, 0));
    for (const { bytes, entries, firstDatabase, lastDatabase } of parts) {
      this.open(firstDatabase);
      this.reserve(bytes.length);
      this.position = copyBytes(bytes, 0, bytes.length, this.buffer, this.position);
      this.entriesOfUnit += entries - 1;
      this.databaseIndex = lastDatabase;
    }
  }

  private dropEntry(): void {
    this.position = this.entryStart;
    this.wordsMissing = 0;
    this.entriesOfUnit--;
  }

  /** Moves the unit to make space for a MULTI before it, and appends an EXEC. */
  private wrapUnit(): void {
    this.reserve(MULTI.length + EXEC.length);
    const { buffer, unitStart, position } = this;
    buffer.copyWithin(unitStart + MULTI.length, unitStart, position);
    copyBytes(MULTI, 0, MULTI.length, buffer, unitStart);
    this.position = copyBytes(EXEC, 0, EXEC.length, buffer, position + MULTI.length);
  }

  // ── entries ──────────────────────────────────────────────────────────────────────────────────────────────────

  /** Appends a command as it was received, for the database with this index. */
  append(databaseIndex: number, command: ReceivedCommand): void {
    const { buffer, commandStart, commandEnd } = command;
    if (!isPlain(command)) {
      this.begin(databaseIndex, command.argc);
      for (let i = 0; i < command.argc; i++) this.word(word.set(buffer, command.starts[i], command.ends[i]));
      return;
    }
    this.open(databaseIndex);
    this.reserve(commandEnd - commandStart);
    this.position = copyBytes(buffer, commandStart, commandEnd, this.buffer, this.position);
    if (this.depth === 0 && this.position > COMMIT_FROM_BYTES) this.commitEarly();
  }

  /** Begins an entry for the database with this index. Exactly `count` words must follow. */
  begin(databaseIndex: number, count: number): this {
    this.open(databaseIndex);
    this.reserve(HEAD_BYTES_MAX);
    this.position = writeHead(this.buffer, this.position, STAR, count);
    this.wordsMissing = count;
    return this;
  }

  word(bytes: Bytes): this {
    const { buffer, start, end } = bytes;
    this.reserve(HEAD_BYTES_MAX + end - start + 2);
    const at = writeHead(this.buffer, this.position, DOLLAR, end - start);
    this.endLine(copyBytes(buffer, start, end, this.buffer, at));
    this.wordsMissing--;
    return this;
  }

  /** Appends a word that was made by `fixedWord`. */
  fixed(encoded: Uint8Array): this {
    this.reserve(encoded.length);
    this.position = copyBytes(encoded, 0, encoded.length, this.buffer, this.position);
    this.wordsMissing--;
    return this;
  }

  /** Appends a safe integer as a word. */
  integer(value: number): this {
    this.reserve(INTEGER_WORD_BYTES_MAX);
    const length = writeInteger(digits, 0, value);
    const at = writeHead(this.buffer, this.position, DOLLAR, length);
    this.endLine(copyBytes(digits, 0, length, this.buffer, at));
    this.wordsMissing--;
    return this;
  }

  /**
   * Appends a DEL, or `command`, for a key that was removed without a command, because it has expired or was evicted.
   */
  keyRemoved(database: Database, key: Bytes, _isEvicted?: boolean, command = DEL): void {
    if (!this.isActive) return;
    this.begin(database.index, 2).fixed(command).word(key);
    if (this.depth === 0 && this.position > COMMIT_FROM_BYTES) this.commitEarly();
  }

  /** Appends an HDEL for a field that has expired. */
  fieldRemoved(database: Database, key: Bytes, field: Bytes): void {
    if (!this.isActive) return;
    this.begin(database.index, 3).fixed(HDEL).word(key).word(field);
    if (this.depth === 0 && this.position > COMMIT_FROM_BYTES) this.commitEarly();
  }

  /** Begins an entry. Selects its database first if necessary. */
  private open(databaseIndex: number): void {
    assert(this.wordsMissing === 0, 'an entry of the journal is not complete');
    if (this.preface !== null && (this.entriesOfUnit === 0 || this.depth === 0)) this.writePreface();
    if (this.databaseIndex !== databaseIndex) this.select(databaseIndex);
    this.entryStart = this.position;
    if (this.entriesOfUnit++ === 0) this.unitDatabase = databaseIndex;
  }

  /** @internal Appends the preface if one is due. No unit may have begun to write. */
  writePreface(): void {
    const bytes = this.preface!.due();
    if (bytes === null) return;
    this.reserve(bytes.length);
    this.position = copyBytes(bytes, 0, bytes.length, this.buffer, this.position);
    this.unitStart = this.prefaceEnd = this.position;
  }

  private select(databaseIndex: number): void {
    this.reserve(HEAD_BYTES_MAX);
    this.position = writeHead(this.buffer, this.position, STAR, 2);
    this.fixed(SELECT).integer(databaseIndex);
    this.wordsMissing = 0;
    this.databaseIndex = databaseIndex;
    if (this.entriesOfUnit === 0) this.unitStart = this.position;
  }

  private endLine(at: number): void {
    this.buffer[at] = CR;
    this.buffer[at + 1] = LF;
    this.position = at + 2;
  }

  private reserve(count: number): void {
    if (this.position + count > this.buffer.length) this.growBuffer(count);
  }

  private growBuffer(count: number): void {
    const room = Math.max(BUFFER_BYTES_MIN, this.buffer.length * 2, this.position + count);
    const wider = lastingBuffers.take(room);
    copyBytes(this.buffer, 0, this.position, wider, 0);
    lastingBuffers.release(this.buffer);
    this.buffer = wider;
  }

  // ── committing ───────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Passes all pending bytes to the readers. Without readers, the bytes are only counted and dropped. If the file
   * refuses them, this method throws its error, and all bytes stay pending. Only between units.
   */
  commit(): void {
    const { buffer, position, readers } = this;
    if (position === 0) return;
    // The offset that the file records includes the trailer. Otherwise replicas would seem to have more than the file.
    const trailerBytes = this.trailer?.prepare() ?? 0;
    this.committedBytes += trailerBytes;
    try {
      this.file?.write(buffer, 0, position);
    } catch (error) {
      this.committedBytes -= trailerBytes;
      throw error;
    }
    this.hasFailed = false;
    this.committedBytes += position;
    this.position = this.prefaceEnd = 0;
    for (let i = 0; i < readers.length; i++) readers[i].write(buffer, 0, position);
    if (trailerBytes > 0) this.trailer!.write(trailerBytes);
    if (buffer.length > BUFFER_BYTES_KEPT) {
      this.buffer = EMPTY_BUFFER;
      lastingBuffers.release(buffer);
    }
  }

  /**
   * Ignores errors of the file, because the running command cannot handle them. The commit at the end of the turn
   * tries again.
   */
  private commitEarly(): void {
    if (this.hasFailed || this.isHeld) return;
    try {
      this.commit();
    } catch {
      this.hasFailed = true;
    }
  }
}

/**
 * Whether a command has the exact form that Redis writes: a line end after every header and every word. The
 * parser, like Redis', does not check them, but a reader of files may.
 */
function isPlain({ buffer, argc, starts, ends, commandEnd }: ReceivedCommand): boolean {
  for (let i = 0; i < argc; i++) {
    const end = ends[i];
    if (buffer[starts[i] - 1] !== LF || buffer[end] !== CR || buffer[end + 1] !== LF) return false;
  }
  // The array header ends before the header of the first word, which consists of "$", digits, CR and LF.
  const firstHead = starts[0] - integerLength(ends[0] - starts[0]) - 3;
  return buffer[firstHead - 1] === LF && commandEnd === ends[argc - 1] + 2;
}
