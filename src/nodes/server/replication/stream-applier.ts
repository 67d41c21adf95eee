/**
 * StreamApplier: applies the master's stream on a replica.
 *
 * The stream consists of *units*: a single command, or everything from MULTI to EXEC. A unit is applied when it has
 * arrived completely. Then `offset` and `databaseIndex` move on, and its bytes are relayed to the replicas of this
 * node. So if the connection is lost within a unit, nothing of it was applied, and the stream is requested again from
 * its beginning. `offset` is set before the unit runs, because the append-only file records it together with what the
 * unit propagates.
 *
 * Apart from the line CAUGHT_UP, a master sends only arrays, and every byte counts. If the bytes are neither a command nor the beginning of one, the
 * replica is at a wrong position in the stream: `received` returns false, and only a full sync helps. If a command
 * fails, `received` returns false too (`failure`), because the data would have a gap otherwise.
 */
import { asBuffer, CR, EMPTY_BUFFER, LF, stringOfBytes } from '../../../base';
import { COMMAND, CommandParser, NEED_MORE, type ReceivedCommand } from '../../../resp';
import { isNamed, isNotUnderstood, Replayer, type ReplayHost } from '../replay';
import { CAUGHT_UP, STREAM_LIMITS } from '../../../parts/replication';
import type { Marks } from './marks';
import { mayDifferFromValkey, VALKEY_DIFFERS } from './valkey-json';

/** So many bytes of a failed command are logged. */
const SHOWN_BYTES = 128;
/** Value of `relayEnd` if there is nothing to relay. */
const NOTHING_TO_RELAY = -1;

/** Receives what the stream contains for others than the keyspace. */
export interface StreamListener {
  /**
   * The next bytes for the replicas of this node: whole units, or parts of one that follow each other at once. Valid
   * only during the call.
   */
  relay(buffer: Uint8Array, start: number, end: number): void;
  /** The master has sent REPLCONF GETACK. */
  acknowledgementRequested(): void;
  /** That request had another argument than the usual star; see absent-replicas.ts and acknowledgement-waits.ts. */
  told?(word: string): void;
  /** The master has sent CAUGHT_UP. Returns whether that was expected. */
  caughtUp?(): boolean;
}

/** Why a unit of the stream could not be applied. */
export interface StreamFailure {
  readonly reason: string;
  /**
   * Whether the data differ from the master's, so that only a full sync helps. If the command is merely unknown to this
   * version, the data are intact, and a newer version can continue from here.
   */
  readonly needsFullSync: boolean;
}

export class StreamApplier {
  /** Set when `received` has returned false because of a command that failed; else null. */
  failure: StreamFailure | null = null;
  /** The stream offset up to which commands were applied. */
  offset = 0;
  /** The stream offset up to which bytes were received. */
  readOffset = 0;
  /** How many commands the last call of `received` has found. */
  commands = 0;

  private parser = new CommandParser(STREAM_LIMITS);
  private readonly replayer: Replayer;
  /** The stream offset after the last parsed command. */
  private parsedOffset = 0;
  /** The bytes of a unit that is not complete yet. */
  private unit: Uint8Array = EMPTY_BUFFER;
  private unitBytes = 0;
  /** The applied commands that must still be relayed. Commands of one batch lie in one buffer. */
  private relayBuffer: Uint8Array = EMPTY_BUFFER;
  private relayStart = 0;
  private relayEnd = NOTHING_TO_RELAY;

  constructor(
    private readonly node: ReplayHost,
    private readonly listener: StreamListener,
    private readonly marks: Marks | null = null,
  ) {
    this.replayer = new Replayer(node, true);
  }

  /** The database that the stream has selected at `offset`. */
  get databaseIndex(): number {
    return this.replayer.database.index;
  }

  /** Selects a database, because the databases were replaced or the stream begins anew. */
  select(databaseIndex: number): void {
    this.replayer.database = this.node.keyspace.database(databaseIndex);
  }

  /** The next bytes are the stream from this offset on. An incomplete unit is dropped. */
  resumeAt(offset: number): void {
    this.offset = this.readOffset = this.parsedOffset = offset;
    this.parser = new CommandParser(STREAM_LIMITS);
    this.replayer.dropTransaction();
    this.dropUnit();
  }

  /**
   * Applies the complete units. Returns false if that is not possible: a command has failed (`failure`), or the bytes
   * are not a stream of commands. Then the data are those at `offset`.
   */
  received(buffer: Uint8Array, start: number, end: number): boolean {
    const { node, parser } = this;
    this.readOffset += end - start;
    this.failure = null;
    this.commands = 0;
    node.beginBatch();
    parser.feed(buffer, start, end);
    const isStream = this.runCommands(parser);
    node.endBatch();
    // Bytes that the parser skipped belong to no command.
    return isStream && this.parsedOffset + parser.bufferedBytes === this.readOffset;
  }

  private runCommands(parser: CommandParser): boolean {
    const { batch, keyspace } = this.node;
    const { lookahead } = keyspace;
    for (;;) {
      const count = parser.nextBatch(batch);
      if (count > 1) lookahead.fetch(this.replayer.database, batch, count);
      let areWhole = true;
      try {
        for (let i = 0; i < count && areWhole; lookahead.at = ++i) areWhole = this.apply(batch[i]);
      } finally {
        lookahead.clear();
      }
      this.flushRelay();
      if (!areWhole) return false;
      if (count > 0) continue;
      const answer = parser.next();
      if (answer !== COMMAND) return answer === NEED_MORE;
      if (!(parser.inline ? this.takeLine(parser) : this.apply(parser))) return false;
      this.flushRelay();
    }
  }

  private takeLine(line: ReceivedCommand): boolean {
    this.readOffset -= `${CAUGHT_UP}\r\n`.length;
    return isNamed(line, CAUGHT_UP) && this.listener.caughtUp?.() === true;
  }

  /** Applies a command, or queues it for its EXEC. Returns false if it is invalid or cannot be applied. */
  private apply(command: ReceivedCommand): boolean {
    const { replayer } = this;
    const { buffer, commandStart, commandEnd } = command;
    // The parser does not check these bytes. If bytes of the stream were lost, they differ.
    if (buffer[commandEnd - 2] !== CR || buffer[commandEnd - 1] !== LF) return false;
    this.commands++;
    this.parsedOffset += commandEnd - commandStart;
    const endsUnit = replayer.isInTransaction ? isNamed(command, 'exec') : !isNamed(command, 'multi');
    const offsetBefore = this.offset;
    // The append-only file stores the offset beside what the command propagates.
    if (endsUnit) this.offset = this.parsedOffset;
    if (!this.run(command)) {
      this.offset = offsetBefore;
      return false;
    }
    if (replayer.isInTransaction) {
      this.addToUnit(buffer, commandStart, commandEnd);
      return true;
    }
    // Also if the transaction was dropped.
    this.offset = this.parsedOffset;
    this.node.journal.alignOffset(this.offset);
    if (this.unitBytes > 0) {
      this.flushRelay();
      this.listener.relay(this.unit, 0, this.unitBytes);
      this.dropUnit();
    }
    if (this.relayEnd !== commandStart) {
      this.flushRelay();
      this.relayStart = commandStart;
      this.relayBuffer = buffer;
    }
    this.relayEnd = commandEnd;
    return true;
  }

  /** Relays the collected commands, before their buffer is reused. */
  private flushRelay(): void {
    if (this.relayEnd === NOTHING_TO_RELAY) return;
    this.listener.relay(this.relayBuffer, this.relayStart, this.relayEnd);
    this.relayEnd = NOTHING_TO_RELAY;
  }

  /**
   * Runs a command. Returns false if it fails: the master has carried it out, so without it the data would differ from
   * the master's from now on.
   */
  private run(command: ReceivedCommand): boolean {
    if (isNamed(command, 'replconf')) {
      const { argc, buffer, ends, starts } = command;
      if (argc === 3 && ends[2] - starts[2] > 1) this.listener.told?.(stringOfBytes(buffer, starts[2], ends[2]));
      this.listener.acknowledgementRequested();
      return true;
    }
    const { marks } = this;
    if (command.argc === 2 && isNamed(command, 'ping')) {
      marks?.received(command.buffer, command.starts[1], command.ends[1]);
      return true;
    }
    if (marks?.isAfterMark === true)
      marks.isAfterMark = isNamed(command, 'ping') || isNamed(command, 'publish') || isNamed(command, 'spublish');
    const mayDiffer = this.node.keyspace.keepsEmptyRoots && mayDifferFromValkey(command);
    const error = mayDiffer ? VALKEY_DIFFERS : this.replayer.execute(command);
    if (error === null) return true;
    const { buffer, commandStart, commandEnd } = command;
    const shown = asBuffer(buffer).toString('latin1', commandStart, Math.min(commandEnd, commandStart + SHOWN_BYTES));
    this.failure = {
      reason: `'${error}' after the command ${JSON.stringify(shown)}`,
      needsFullSync: isNamed(command, 'exec') || !isNotUnderstood(error),
    };
    return false;
  }

  /** Copies a command into the incomplete unit. */
  private addToUnit(buffer: Uint8Array, start: number, end: number): void {
    const wanted = this.unitBytes + end - start;
    if (wanted > this.unit.length) {
      const wider = new Uint8Array(2 * wanted);
      wider.set(this.unit.subarray(0, this.unitBytes));
      this.unit = wider;
    }
    this.unit.set(buffer.subarray(start, end), this.unitBytes);
    this.unitBytes = wanted;
  }

  private dropUnit(): void {
    this.unit = EMPTY_BUFFER;
    this.unitBytes = 0;
  }
}
