/**
 * AofInspection: checks an append-only file before any command of it is executed, and decides how much of it
 * may be executed.
 *
 * Data that this server wrote is in batches (format.ts). A batch is trusted only after its CRC was verified.
 * Data outside of batches was written by Redis and is trusted as Redis trusts it. The file is therefore read
 * twice, which costs little compared to the execution. In return:
 *
 * - A file that is refused has changed nothing.
 * - A batch or transaction of any size is executed completely or not at all, without being held in memory.
 * - The data after a damaged place can be searched for proof of the damage.
 *
 * If an item is invalid, the file was either damaged or not completely written:
 *
 * - In a batch of this server: a power failure can turn data that was not yet durable into any other bytes,
 *   so invalid bytes alone prove nothing. damage.ts searches for proof: a later batch which recorded that
 *   these bytes were durable, or a batch that is wrong in exactly one bit. Without proof, this is an
 *   incomplete end.
 * - In the commands of Redis: a file that ends too early has an incomplete end. Everything else is damage, as
 *   for Redis.
 *
 * An incomplete end is cut off if the options allow it. The cut is after the last complete batch or command
 * that leaves no transaction open. So a batch is also removed if a transaction begins in it whose EXEC is
 * missing. A damaged file is always refused.
 */
import { Bytes, CacheError, type ReadableFile } from '../../base';
import type { ProtocolLimits } from '../../resp';
import { crc64 } from '../rdb/crc64';
import { findProofOfDamage } from './damage';
import { beginCrc, CrcLine, isCrcLine, isSyncLine, readReplicationLine, readSyncLine, readTimeLine } from './format';
import { AofReader, ANNOTATION, COMMAND, END, MALFORMED, TORN } from './reader';

/** The clock is checked after this many items. */
const ITEMS_PER_CLOCK_CHECK = 256;
const NONE = -1;

/** Which file is read, from where, and whether it may be cut. */
export interface AofFileOptions {
  /** The path, for error messages. */
  readonly path: string;
  /** Offset of the first byte to read: after the RDB preamble, or 0 if there is none. */
  readonly from: number;
  /**
   * Whether an incomplete end may be cut off: true only for the last file, and only with `aof-load-truncated
   * yes`.
   */
  readonly mayBeCut: boolean;
  /** The file is known to consist of batches. Then even its first bytes may be an incomplete end. */
  readonly hasOnlyBatches?: boolean;
  readonly limits: ProtocolLimits;
}

export class AofInspection {
  /** Why the file must be cut; null if it is complete. */
  tear: string | null = null;
  /**
   * Valid after the end: where the seal begins; null if there is none. A seal is an empty batch at the end of
   * the file which records that all data before it is durable.
   */
  sealStart: number | null = null;

  private readonly reader: AofReader;
  /** Offset after the last item at which the file may be cut. */
  private keptEnd: number;
  /** Whether the last item is part of a batch of this server. */
  private isOurs: boolean;
  private batchStart = NONE;
  /** Where the last or current batch begins, if it may still be a seal; otherwise null. */
  private seal: number | null = null;
  private inTransaction = false;
  private readonly remainder = new Uint32Array(2);
  private readonly crcLine = new CrcLine();
  private readonly word = new Bytes();

  constructor(
    private readonly file: ReadableFile,
    private readonly options: AofFileOptions,
  ) {
    this.keptEnd = options.from;
    this.isOurs = options.hasOnlyBatches ?? false;
    this.reader = new AofReader(file, options.from, file.size, options.limits);
  }

  /**
   * Valid after the end: whether the kept part ends with a batch of this server or is empty. Otherwise Redis
   * wrote to it last.
   */
  get endsWithBatch(): boolean {
    return this.isOurs || this.keptEnd === this.options.from;
  }

  /** Valid after the end: the offset up to which the file may be executed. */
  get end(): number {
    return this.keptEnd;
  }

  /**
   * Reads until `isTimeUp` returns true. Returns true when the whole file has been read.
   * @throws CacheError BAD_AOF: the file is damaged, or incomplete and may not be cut.
   */
  step(isTimeUp: () => boolean): boolean {
    for (let items = 1; ; items++) {
      const answer = this.reader.next();
      if (answer === END && this.batchStart === NONE && !this.inTransaction) return true;
      const fault = this.faultOf(answer);
      if (fault !== null) {
        this.cutOrRefuse(fault, answer);
        return true;
      }
      if (this.batchStart === NONE && !this.inTransaction) {
        this.keptEnd = this.reader.position;
        this.sealStart = this.seal;
      }
      if (items % ITEMS_PER_CLOCK_CHECK === 0 && isTimeUp()) return false;
    }
  }

  /**
   * Describes what is wrong with the item, or with the end of the file. Returns null if it is valid, after
   * updating the state.
   */
  private faultOf(answer: number): string | null {
    if (answer === COMMAND) return this.faultOfCommand();
    if (answer === ANNOTATION) return this.batchStart === NONE ? this.faultOutside() : this.faultInside();
    if (answer === MALFORMED) return 'this is neither a command nor a comment';
    if (answer === END && this.batchStart === NONE) return 'the file ends inside a transaction';
    return this.isOurs ? 'the file ends inside a batch' : 'the file ends inside a command';
  }

  private faultOfCommand(): string | null {
    const { reader, word } = this;
    this.seal = null;
    if (this.batchStart === NONE) this.isOurs = false;
    else this.addToCrc();
    if (reader.argc !== 1) return null;
    word.set(reader.buffer, reader.starts[0], reader.ends[0]);
    if (word.is('multi')) {
      if (this.inTransaction) return 'there is a MULTI inside a transaction';
      this.inTransaction = true;
    } else if (word.is('exec')) {
      if (!this.inTransaction) return 'there is an EXEC without MULTI';
      this.inTransaction = false;
    }
    return null;
  }

  /** Checks a comment line outside of batches. */
  private faultOutside(): string | null {
    const { buffer, commandStart, commandEnd, start } = this.reader;
    if (isSyncLine(buffer, commandStart, commandEnd)) {
      this.isOurs = true;
      this.batchStart = start;
      beginCrc(this.remainder, start);
      const durable = readSyncLine(buffer, commandStart, commandEnd);
      if (!(durable <= start)) return 'the #SYNC line is malformed';
      // The first batch is never a seal: there is no data before it, and it is needed to mark the file as
      // written by this server.
      this.seal = start > 0 && durable === start ? start : null;
      this.addToCrc();
      return null;
    }
    if (isCrcLine(buffer, commandStart, commandEnd)) return 'there is a #CRC line without a batch';
    // Redis ignores all comments and writes only this one. Any other comment may be the damaged first line of
    // a batch.
    if (readTimeLine(buffer, commandStart, commandEnd) >= 0) return null;
    return 'the comment is neither one that Redis writes (#TS) nor one of this server';
  }

  /** Checks a comment line inside a batch. */
  private faultInside(): string | null {
    const { crcLine, remainder } = this;
    const { buffer, commandStart, commandEnd, start } = this.reader;
    if (
      readTimeLine(buffer, commandStart, commandEnd) >= 0 ||
      readReplicationLine(buffer, commandStart, commandEnd) !== null
    ) {
      this.addToCrc();
      return null;
    }
    if (!crcLine.read(buffer, commandStart, commandEnd))
      return 'the comment is malformed or not allowed inside a batch';
    if (crcLine.bytes !== start - this.batchStart) return 'the #CRC line has a wrong number of bytes';
    if (crcLine.crc[0] !== remainder[0] || crcLine.crc[1] !== remainder[1]) return 'the CRC is wrong';
    this.batchStart = NONE;
    return null;
  }

  private addToCrc(): void {
    const { buffer, commandStart, commandEnd } = this.reader;
    crc64(buffer, commandStart, commandEnd, this.remainder);
  }

  /** Cuts the file before the invalid item, or refuses it. */
  private cutOrRefuse(fault: string, answer: number): void {
    const { batchStart, file, isOurs, reader } = this;
    const { mayBeCut, path } = this.options;
    const offset = answer === MALFORMED ? reader.faultOffset : reader.start;
    let reason: string | null = null;
    if (isOurs) reason = findProofOfDamage(file, batchStart === NONE ? reader.start : batchStart, reader.start);
    else if (answer !== TORN && answer !== END) reason = 'the file is damaged, not just incomplete';
    if (reason === null && !mayBeCut) reason = 'it is not the last file, or aof-load-truncated is off';
    if (reason !== null) throw new CacheError('BAD_AOF', `${path}, byte ${offset}: ${fault}; ${reason}`);
    this.tear = `${fault} (byte ${offset})`;
  }
}
