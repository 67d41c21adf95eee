/**
 * TransferFormat: writes keys as the commands that create them on another server and replace any existing
 * keys of the same names.
 *
 * RESTORE with a DUMP payload is exact for every type. It includes the encoding, the groups and pending
 * entries of streams, the expiry and the usage, and it is what users of MIGRATE expect. But sender and
 * receiver process it in one piece: a hash of five million fields would block both for seconds.
 *
 * Therefore large values are sent in parts, as the commands that add their elements (command-format.ts). This
 * is just as exact, except that the time of their last use is lost.
 *
 * A string is sent as SET if the eviction policy does not use its access data. The result is the same, in a
 * fraction of the time. Long strings are always sent as SET, because a payload would be another copy of them.
 */
import { Bytes, type Output } from '../../base';
import { writeBulk } from '../../resp';
import type { Collection } from '../collection';
import type { Database } from '../database';
import { fixedWord } from '../journal';
import type { Keyspace } from '../keyspace';
import type { Address } from '../memory/arena';
import { TYPE_STRING } from '../memory/record-kinds';
import { NO_EXPIRY } from '../memory/records';
import { Dumps } from '../rdb/dumps';
import { CommandFormat } from './command-format';
import { beginCommand, writeNumber, writeText } from './command-words';
import { PartFormat, type LargeValue, type SnapshotFormat } from './format';

/** Longer strings are sent as SET instead of a payload. */
const PAYLOAD_STRING_BYTES_MAX = 64 * 1024;

const DEL = fixedWord('DEL');
const ZREM = fixedWord('ZREM');
const RESTORE = fixedWord('RESTORE');
const REPLACE = fixedWord('REPLACE');
const ABSTTL = fixedWord('ABSTTL');
const IDLETIME = fixedWord('IDLETIME');
const FREQ = fixedWord('FREQ');
/** The command name, key, time to live, payload and two options. */
const RESTORE_WORDS = 6;
/** Makes a member of 640 bytes, ten times the default of `zset-max-listpack-value`. */
const FILLER_REPEATS = 16;

export class TransferFormat extends PartFormat implements SnapshotFormat {
  /** @internal */
  readonly writesCommands = true;
  private readonly commands: CommandFormat;
  private readonly dumps: Dumps;
  private readonly key = new Bytes();
  private readonly text = new Bytes();
  /** The last sorted set that the receiver was made to convert. */
  private converted: LargeValue | null = null;

  constructor(private readonly keyspace: Keyspace) {
    super();
    this.commands = new CommandFormat(keyspace, []);
    this.dumps = new Dumps(keyspace);
  }

  begin(_out: Output): void {}

  database(out: Output, index: number): void {
    this.commands.database(out, index);
  }

  whole(out: Output, database: Database, record: Address): void {
    const { eviction, records, types } = this.keyspace;
    const includesUsage = eviction.countsUses || eviction.timesUses;
    const isString = records.type(record) === TYPE_STRING;
    if (isString) {
      const { length } = records.value(record, this.text);
      if (!includesUsage || length > PAYLOAD_STRING_BYTES_MAX) return this.commands.whole(out, database, record);
    }
    const key = records.key(record, this.key);
    const expiryAtMs = records.expiry(record);
    const payload = this.dumps.dump(database, record, false);
    beginCommand(out, RESTORE_WORDS + (includesUsage ? 2 : 0), RESTORE);
    writeText(out, key);
    writeNumber(out, expiryAtMs === NO_EXPIRY ? 0 : expiryAtMs);
    writeBulk(out, payload, 0, payload.length);
    out.constant(REPLACE);
    out.constant(ABSTTL);
    if (includesUsage) {
      const access = records.access(record);
      out.constant(eviction.countsUses ? FREQ : IDLETIME);
      writeNumber(out, eviction.countsUses ? eviction.frequency(access) : this.keyspace.secondsSince(access));
    }
    if (!isString) types.of(record).writeNotes?.(types.open(database, record), out, this.keyspace);
  }

  /** Writes a DEL for a key that does not exist. */
  missing(out: Output, databaseIndex: number, key: Bytes): void {
    this.database(out, databaseIndex);
    this.remove(out, key);
  }

  open(out: Output, value: LargeValue): void {
    this.remove(out, value.key);
  }

  part(out: Output, value: LargeValue, name: Bytes, text: Bytes, number: number): void {
    this.commands.part(out, value, name, text, number);
  }

  override scored(out: Output, value: LargeValue, name: Bytes, score: number): void {
    // A packed sorted set stores -0 as 0. A long member, which is removed again, makes the receiver convert it first.
    const isConverting = Object.is(score, -0) && this.converted !== value;
    if (!isConverting) return this.commands.scored(out, value, name, score);
    this.converted = value;
    const filler = Bytes.of(this.keyspace.random.identifier().repeat(FILLER_REPEATS));
    this.commands.scored(out, value, filler, 0);
    this.commands.scored(out, value, name, score);
    beginCommand(out, 3, ZREM);
    writeText(out, value.key);
    writeText(out, filler);
  }

  streamHead(out: Output, value: LargeValue, stream: Collection): void {
    this.commands.streamHead(out, value, stream);
  }

  streamRest(out: Output, value: LargeValue, stream: Collection): void {
    this.commands.streamRest(out, value, stream);
  }

  close(out: Output, value: LargeValue): void {
    this.commands.close(out, value);
  }

  end(_out: Output): void {}

  private remove(out: Output, key: Bytes): void {
    beginCommand(out, 2, DEL);
    writeText(out, key);
  }
}
