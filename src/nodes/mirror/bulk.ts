/**
 * Bulk: copies and compares many small keys without decoding the replies, at a fraction of the cost of values.ts.
 *
 * It is only a shortcut. Each method returns the keys for which anything was unusual: an error, a redirection, a missing
 * key, a larger value, a stream, a filter. Those take the general way, which starts anew with them.
 *
 * While nearly all values are strings, they are read by GETRANGE, whose reply has a limit. Otherwise MEMORY USAGE comes
 * before DUMP, because each GETRANGE of another type counts as an error in the statistics of the server.
 */
import {
  ascii,
  asBuffer,
  Bytes,
  copyBytes,
  EMPTY_BUFFER,
  INT64_TEXT_MAX,
  Output,
  parseIntegerAt,
  sameBytes,
  widen,
  writeInteger,
} from '../../base';
import { infoCounts } from '../../parts/metrics';
import { encodeCommand, replyTypes, writeBulk } from '../../resp';
import { RDB_MODULE, RDB_STRING, TYPE_STREAM, typesByForm } from '../../storage';
import { VALUE_TYPES } from '../../values';
import { LARGE_BYTES_MIN } from './large-values';
import type { Mirror } from './mirror';
import { isDocumentPayload } from './payloads';
import type { MirroredServer } from './servers/mirrored-server';
import { allEnded, type ServerClient } from './servers/server-client';
import type { Side } from './servers/side';
import { EXPIRY_TOLERANCE_MS, expiryFor, expiryOf } from './values';

/** Fewer keys are not worth a second attempt for some of them. */
const KEYS_MIN = 64;
const KEYS_PER_INFO_MIN = 256;
const MSET_KEYS = 64;
const OTHER_TYPES_SHARE_MAX = 0.02;
const TYPE_BY_FORM = typesByForm(VALUE_TYPES);
const LF = 10;
/** The first letter of WRONGTYPE. */
const W = 87;

/** The bytes of a command around each `?`. */
function template(line: string): Uint8Array[] {
  const parts = String(encodeCommand(line.split(' '))).split('$1\r\n?\r\n');
  return parts.map((part) => widen(Buffer.from(part)));
}

const GETRANGE = template(`GETRANGE ? 0 ${LARGE_BYTES_MIN}`);
const MEMORY_USAGE = template('MEMORY USAGE ?');
const PTTL = template('PTTL ?');
const DUMP = template('DUMP ?');
const EXISTS = template('EXISTS ?');
const SET = template('SET ? ?');
const SET_UNTIL = template('SET ? ? PXAT ?');
const RESTORE = template('RESTORE ? ? ? REPLACE ABSTTL');

/** The numbers of the replies for one key. */
const VALUE = 0;
const TTL = 1;

export class Bulk {
  private expectsStrings = true;

  constructor(private readonly mirror: Mirror) {}

  async copy(database: number, keys: Buffer[]): Promise<Buffer[]> {
    const { copier, node, own, primary, secondary } = this.mirror;
    if (keys.length < KEYS_MIN || copier.unknown.guardsSecondary) return keys;
    const { clock } = node.world;
    const { expectsStrings } = this;
    const originals = await this.read(new Round(primary, database, keys), expectsStrings);
    const copies = new Round(secondary, database, keys);
    const value = new Bytes();
    const isCopied = (i: number): boolean =>
      originals.hasValue(i, expectsStrings, value) && copier.isOrdinary(database, keys[i]);
    // An external server may refuse a command with keys of several slots.
    if (expectsStrings && secondary === own)
      await copies.setTogether((i) => (originals.expiresAtMs(i) === Infinity && isCopied(i) ? value : null));
    await copies.send('SET', 1, (out, i, client) => {
      if (copies.byteOf(i, VALUE) !== 0 || !isCopied(i)) return false;
      const expiresAtMs = originals.expiresAtMs(i);
      if (expiresAtMs !== Infinity && !client.knowsClock) return false;
      if (!expectsStrings && !copier.payloads.isTakenUnchanged(value)) return false;
      const expiry = expiresAtMs === Infinity ? 0 : expiryFor(client, expiresAtMs, clock);
      const parts = expectsStrings ? (expiry === 0 ? SET : SET_UNTIL) : RESTORE;
      begin(out, parts, keys[i]);
      if (parts === RESTORE) writeNumber(out, expiry);
      writeBulk(out, value.buffer, value.start, value.end);
      out.constant(parts[parts === RESTORE ? 3 : 2]);
      if (parts === SET_UNTIL) writeNumber(out, expiry);
      return true;
    });
    const left = keys.filter((_, i) => copies.byteOf(i, VALUE) !== replyTypes.SIMPLE);
    copier.counts.copied += keys.length - left.length;
    return left;
  }

  /** Returns the keys that may differ. */
  async compare(database: number, keys: Buffer[]): Promise<Buffer[]> {
    const { copier, primary, secondary } = this.mirror;
    if (keys.length < KEYS_MIN) return keys;
    const { expectsStrings } = this;
    const [originals, copies] = await allEnded(
      [primary, secondary].map((side) => this.read(new Round(side, database, keys), expectsStrings)),
    );
    const a = new Bytes();
    const b = new Bytes();
    return keys.filter((_, i) => {
      if (!originals.hasValue(i, expectsStrings, a) || !copies.hasValue(i, expectsStrings, b)) return true;
      if (Math.abs(originals.expiresAtMs(i) - copies.expiresAtMs(i)) > EXPIRY_TOLERANCE_MS) return true;
      if (a.length === b.length && sameBytes(a.buffer, a.start, b.buffer, b.start, a.length)) return false;
      return expectsStrings || copier.payloads.areEqual(bufferOf(a), bufferOf(b)) !== true;
    });
  }

  /** Returns the keys that the primary may lack. */
  async lacked(database: number, keys: Buffer[]): Promise<Buffer[]> {
    const round = new Round(this.mirror.primary, database, keys);
    await round.send('EXISTS', 1, (out, i) => begin(out, EXISTS, keys[i]));
    return keys.filter((_, i) => round.integer(i, VALUE) !== 1);
  }

  private async read(round: Round, asStrings: boolean): Promise<Round> {
    const { copier, node, primary } = this.mirror;
    const { keys } = round;
    round.takesDocuments = copier.unknown.isShared('ReJSON-RL');
    await round.askForExpiries();
    await round.send('PTTL', round.hasExpiries ? 2 : 1, (out, i) => {
      begin(out, asStrings ? GETRANGE : MEMORY_USAGE, keys[i]);
      return !round.hasExpiries || begin(out, PTTL, keys[i]);
    });
    round.readMs = node.world.clock.wallMs();
    if (!asStrings)
      await round.send('DUMP', 1, (out, i) => round.integer(i, VALUE) < LARGE_BYTES_MIN && begin(out, DUMP, keys[i]));
    if (round.side !== primary) return round;
    const value = new Bytes();
    let others = 0;
    for (let i = 0; i < keys.length; i++) {
      if (asStrings) others += Number(round.byteOf(i, VALUE, 1) === W);
      else others += Number(round.bulk(i, value) && value.buffer[value.start] !== RDB_STRING);
    }
    this.expectsStrings = others <= OTHER_TYPES_SHARE_MAX * keys.length;
    copier.readBytes += round.bytes;
    return round;
  }
}

/** Sends commands for some keys to their owners on one side, and keeps up to two replies for each key. */
class Round {
  /** When the times to live had arrived, by the wall clock. */
  readMs = 0;
  /** Whether any key of the database may have an expiry. */
  hasExpiries = true;
  /** Whether both sides are known to have JSON. */
  takesDocuments = false;
  bytes = 0;
  private buffer: Uint8Array = EMPTY_BUFFER;
  /** The start and the end of each reply. They are equal if there is none. */
  private readonly ranges: Int32Array;
  private readonly owners: (MirroredServer | undefined)[];

  constructor(
    readonly side: Side,
    private readonly database: number,
    readonly keys: readonly Buffer[],
  ) {
    this.ranges = new Int32Array(4 * keys.length);
    this.owners = keys.map((key) => side.ownerOf(database, key));
  }

  /**
   * @param name one of the commands, by which the connection knows whether they write
   * @param write appends `count` commands for a key, or returns false
   */
  async send(
    name: string,
    count: number,
    write: (out: Output, i: number, client: ServerClient) => boolean,
  ): Promise<void> {
    const sendTo = async (server: MirroredServer): Promise<void> => {
      const out = new Output();
      const places: number[] = [];
      for (let i = 0; i < this.keys.length; i++) {
        if (this.owners[i] !== server || !write(out, i, server.client)) continue;
        for (let n = 0; n < count; n++) places.push(4 * i + 2 * n);
      }
      await this.exchange(server, name, out, places, 1);
    };
    await allEnded(this.side.servers.map(sendTo));
  }

  /** Writes strings by MSET, whose reply counts for each of its keys. A key is left out if `valueOf` returns null. */
  async setTogether(valueOf: (i: number) => Bytes | null): Promise<void> {
    const sendTo = async (server: MirroredServer): Promise<void> => {
      const out = new Output();
      const places: number[] = [];
      for (let i = 0; i < this.keys.length; i++)
        if (this.owners[i] === server && valueOf(i) !== null) places.push(4 * i);
      for (let n = 0; n < places.length; n++) {
        if (n % MSET_KEYS === 0)
          out.constant(ascii(`*${1 + 2 * Math.min(MSET_KEYS, places.length - n)}\r\n$4\r\nMSET\r\n`));
        const key = this.keys[places[n] / 4];
        const { buffer, start, end } = valueOf(places[n] / 4)!;
        writeBulk(out, key, 0, key.length);
        writeBulk(out, buffer, start, end);
      }
      await this.exchange(server, 'MSET', out, places, MSET_KEYS);
    };
    await allEnded(this.side.servers.map(sendTo));
  }

  /**
   * Spares PTTL in a database without expiries. An expiry that is set later is a change, so its key is copied again. But
   * the INFO of a cloud's proxy may show only one shard, and in a Redis Cluster a key can arrive with its expiry.
   */
  async askForExpiries(): Promise<void> {
    const { database, keys, side } = this;
    if (keys.length < KEYS_PER_INFO_MIN * side.servers.length || side.isTracked || side.isCluster) return;
    const infos = await allEnded(side.servers.map(({ client }) => client.info('keyspace')));
    this.hasExpiries = infos.some((info) => infoCounts(info.get(`db${database}`) ?? '').get('expires') !== 0);
  }

  private async exchange(
    server: MirroredServer,
    name: string,
    out: Output,
    places: readonly number[],
    placesPerReply: number,
  ): Promise<void> {
    if (places.length === 0) return;
    const commands = out.take();
    let next = 0;
    await server.client.send([[name]], this.database, async (client) => {
      await client.exchange(commands, Math.ceil(places.length / placesPerReply), (buffer, start, end) => {
        const until = Math.min(places.length, next + placesPerReply);
        for (; next < until; next++) this.keep(places[next], buffer, start, end);
      });
      return [];
    });
  }

  /** A byte of a reply; 0 if there is no reply. */
  byteOf(i: number, n: number, position = 0): number {
    const at = this.ranges[4 * i + 2 * n] + position;
    return at < this.ranges[4 * i + 2 * n + 1] ? this.buffer[at] : 0;
  }

  /** It is NaN for any other reply. */
  integer(i: number, n: number): number {
    if (this.byteOf(i, n) !== replyTypes.INTEGER) return NaN;
    return parseIntegerAt(this.buffer, this.ranges[4 * i + 2 * n] + 1, this.ranges[4 * i + 2 * n + 1] - 2);
  }

  /** Returns whether the first reply is a string that is not empty, and points `into` at it. */
  bulk(i: number, into: Bytes): boolean {
    if (this.byteOf(i, VALUE) !== replyTypes.BULK) return false;
    const end = this.ranges[4 * i + 1] - 2;
    let start = this.ranges[4 * i] + 1;
    while (start < end && this.buffer[start - 1] !== LF) start++;
    into.set(this.buffer, start, end);
    return start < end;
  }

  /** Returns whether the key has an ordinary value, and points `into` at its text or payload. */
  hasValue(i: number, isText: boolean, into: Bytes): boolean {
    if (!this.bulk(i, into) || into.length >= LARGE_BYTES_MIN || !(this.ttlMs(i) >= -1)) return false;
    const form = into.buffer[into.start];
    if (isText) return true;
    return form === RDB_MODULE
      ? this.takesDocuments && isDocumentPayload(into)
      : (TYPE_BY_FORM[form]?.tag ?? TYPE_STREAM) !== TYPE_STREAM;
  }

  expiresAtMs(i: number): number {
    return expiryOf(this.ttlMs(i), this.readMs);
  }

  private ttlMs(i: number): number {
    return this.hasExpiries ? this.integer(i, TTL) : -1;
  }

  private keep(place: number, buffer: Uint8Array, start: number, end: number): void {
    // The size that MEMORY USAGE gave may have been far too low.
    if (end - start > 2 * LARGE_BYTES_MIN) return;
    const needed = this.bytes + end - start;
    if (needed > this.buffer.length) {
      const larger = widen(Buffer.allocUnsafe(Math.max(4 * needed, 32 * this.keys.length)));
      larger.set(this.buffer);
      this.buffer = larger;
    }
    this.ranges[place] = this.bytes;
    this.bytes = copyBytes(buffer, start, end, this.buffer, this.bytes);
    this.ranges[place + 1] = this.bytes;
  }
}

/** Writes a template up to its second `?`, or all of it. */
function begin(out: Output, parts: readonly Uint8Array[], key: Buffer): true {
  out.constant(parts[0]);
  writeBulk(out, key, 0, key.length);
  out.constant(parts[1]);
  return true;
}

function bufferOf({ buffer, start, end }: Bytes): Buffer {
  return asBuffer(buffer).subarray(start, end);
}

const digits = widen(Buffer.alloc(INT64_TEXT_MAX));

function writeNumber(out: Output, value: number): void {
  writeBulk(out, digits, 0, writeInteger(digits, 0, value));
}
