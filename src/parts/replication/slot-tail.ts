/**
 * SlotTail: selects from the journal the changes to some slots, as a stream that another server can follow.
 *
 * An entry whose keys are all in the slots is copied as it is. An entry that writes none of them is left out. A unit,
 * MULTI … EXEC, remains a unit for its remaining entries. Some entries have keys both inside and outside:
 * - DEL and MSET change each key independently, so only the part for the keys inside is copied.
 * - Other entries that write a key inside may depend on keys outside, which the receiver does not have (SUNIONSTORE,
 *   RENAME, LMOVE). Such a key becomes *stale*: later entries for it are left out too, and finally its value is sent
 *   (slot-feed.ts). If an entry has a stale key, all keys that it writes become stale. So does the result of a SORT,
 *   whose patterns may read any key.
 *   The key of a MOVE or COPY may be inside in one database and outside in the other, if one of them is whole.
 * While the copy is running, the receiver is sure to have only the keys that have changed. Then an entry that reads
 * another key counts as one with a key outside.
 *
 * What always holds: a receiver that had the slots as they were at the start, and has run the copied entries, has
 * every key as it is at the end of what was read, except stale keys. After FLUSHALL or SWAPDB its copy is useless:
 * the tail `isVoid` and reads no more. The feed deals with a FLUSHDB before it runs.
 *
 * Nothing is allocated per entry while no key is stale.
 */
import Denque from 'denque';
import { assert, Bytes, Output, parseIntegerAt, STAR, type ByteSink } from '../../base';
import { commands, findKeys, KeyPositions, resolve, type CommandSpec } from '../../commands';
import {
  NO_LIMITS,
  COMMAND,
  CommandParser,
  encodeCommand,
  HEAD_BYTES_MAX,
  NEED_MORE,
  writeBulk,
  writeCommand,
  writeHead,
} from '../../resp';
import { fixedWord, NumberList, type JournalSink, type Keyspace } from '../../storage';
import { supportOfCommand } from './module-types';
import { NEWEST_RELEASE, type Release } from './releases';
import { StaleKeys } from './stale-keys';

/** Bytes that are sent at once. Larger pieces cost the receiver up to four times as much CPU (measured). */
export const PORTION_BYTES = 256 * 1024;

const MULTI: Uint8Array = encodeCommand(['MULTI']);
const EXEC: Uint8Array = encodeCommand(['EXEC']);
const DEL = fixedWord('DEL');
const MSET = fixedWord('MSET');

/** No database is selected at the receiver yet. */
const UNKNOWN_DATABASE = -1;

/** By command: whether it reads keys that are not among its arguments (the patterns of SORT). */
const READS_UNNAMED: readonly boolean[] = commands.all.map(({ keyLayout }) =>
  keyLayout.specs.some(({ begin, flags }) => begin.kind === 'unknown' && flags[0] === 'RO'),
);

/** By command: whether it has keys that it only reads. */
const READS_NAMED: readonly boolean[] = commands.all.map(({ keyLayout }) =>
  keyLayout.specs.some(({ flags }) => flags[0] === 'RO'),
);

/** The state of a unit: there is none, the receiver has not been sent its MULTI yet, or it has. */
type UnitState = 'none' | 'unsent' | 'sent';

export class SlotTail implements JournalSink {
  readonly stale = new StaleKeys(() => (this.isVoid = true));
  isVoid = false;
  /** The receiver lacks keys that have not changed yet. */
  isCopying = true;
  /** A command of a module makes its keys stale, unless this receiver gets the same result from it. */
  receiver: Release = NEWEST_RELEASE;

  private readonly parser = new CommandParser(NO_LIMITS);
  private readonly positions = new KeyPositions();
  private readonly key = new Bytes();
  private readonly portions = new Denque<Output>();
  private portionsBytes = 0;
  private out = new Output();
  /** The database that is selected at the receiver. */
  private receiverDatabase = UNKNOWN_DATABASE;
  private unit: UnitState = 'none';

  /**
   * @param chosen by slot: 1 if it is one of them
   * @param database the database that is selected in the journal where the tail begins
   */
  constructor(
    private readonly placement: Keyspace['placement'],
    private readonly chosen: Uint8Array,
    private database: number,
  ) {}

  /** Bytes that wait for `flushTo`. */
  get pendingBytes(): number {
    return this.portionsBytes + this.out.length;
  }

  /** The receiver may be sent other commands before the next entry. */
  interrupt(): void {
    this.receiverDatabase = UNKNOWN_DATABASE;
  }

  /** Writes pending bytes to `sink`, at most one portion; returns whether that was all. */
  flushTo(sink: ByteSink): boolean {
    const portion = this.portions.shift();
    this.portionsBytes -= portion?.length ?? 0;
    (portion ?? this.out).flush(sink);
    if (portion === undefined && this.isCopying) this.interrupt();
    return this.pendingBytes === 0;
  }

  // ── the journal's entries ────────────────────────────────────────────────────────────────────────────────────

  write(buffer: Uint8Array, start: number, end: number): void {
    const { parser } = this;
    if (this.isVoid) return;
    parser.feed(buffer, start, end);
    let answer = parser.next();
    for (; answer === COMMAND && !this.isVoid; answer = parser.next()) {
      this.take();
      if (this.out.length >= PORTION_BYTES && this.unit === 'none') this.endPortion();
    }
    assert(this.isVoid || (answer === NEED_MORE && parser.bufferedBytes === 0), 'the journal hands on whole commands');
  }

  private endPortion(): void {
    this.portions.push(this.out);
    this.portionsBytes += this.out.length;
    this.out = new Output();
    this.interrupt();
  }

  private take(): void {
    const { database, parser, positions } = this;
    const spec = resolve(commands, parser);
    assert(spec !== null, 'the journal has an unknown command');
    const count = findKeys(spec, parser, positions);
    assert(count >= 0, `the journal has a ${spec.name} without its keys`);
    if (count === 0) return this.takeKeyless(spec);
    const other = this.otherDatabase(spec);
    let inside = 0;
    for (let i = 0; i < count; i++) {
      const key = this.argument(positions.positions[i]);
      if (this.isChosen(database, key)) inside++;
      if (other !== database && this.isChosen(other, key)) inside++;
    }
    if (inside === 0) return;
    const places = other === database ? count : 2 * count;
    const mayDiffer = spec.family === 'module' && supportOfCommand(this.receiver, spec) !== 'commands';
    const isInside = inside === places && !mayDiffer && !(this.isCopying && count > 1 && READS_NAMED[spec.id]);
    if (isInside && this.stale.count === 0 && !READS_UNNAMED[spec.id]) this.copyEntry();
    else this.takeMixed(spec, isInside);
  }

  private takeKeyless({ name }: CommandSpec): void {
    switch (name) {
      case 'SELECT':
        this.database = this.integer(1);
        break;
      case 'MULTI':
        this.unit = 'unsent';
        break;
      case 'EXEC':
        if (this.unit === 'sent') this.out.constant(EXEC);
        this.unit = 'none';
        break;
      case 'FLUSHALL':
      case 'SWAPDB':
        this.isVoid = true;
        break;
      // Other commands without keys (PING, REPLCONF, PUBLISH …) change no key.
    }
  }

  /** Copies the entry as it is. */
  private copyEntry(): void {
    const { buffer, commandStart, commandEnd } = this.parser;
    this.open().bytes(buffer, commandStart, commandEnd);
  }

  /** Returns the output for the next command, after SELECT and MULTI if the receiver needs them. */
  private open(): Output {
    const { out, database } = this;
    if (this.receiverDatabase !== database) writeCommand(out, ['SELECT', database]);
    this.receiverDatabase = database;
    if (this.unit === 'unsent') {
      out.constant(MULTI);
      this.unit = 'sent';
    }
    return out;
  }

  // ── across the border ────────────────────────────────────────────────────────────────────────────────────────

  private takeMixed(spec: CommandSpec, isInside: boolean): void {
    switch (spec.name) {
      case 'DEL':
      case 'UNLINK':
        return this.copyPart(DEL, 1);
      case 'MSET':
      case 'MSETNX':
        // The journal has a MSETNX only if it was run, that is, if none of its keys existed.
        return this.copyPart(MSET, 2);
    }
    const other = this.otherDatabase(spec);
    if (isInside && !READS_UNNAMED[spec.id] && !this.hasStale(other)) return this.copyEntry();
    const { positions, specs, count } = this.positions;
    for (let i = 0; i < count; i++) {
      const key = this.argument(positions[i]);
      const isRead = spec.keyLayout.specs[specs[i]].flags[0] === 'RO';
      if (isRead) continue;
      if (this.isChosen(this.database, key)) this.stale.add(this.database, key);
      if (this.isChosen(other, key)) this.stale.add(other, key);
    }
  }

  /** Copies the part of the entry for the keys inside. Each key has `width` arguments, including itself. */
  private copyPart(name: Uint8Array, width: number): void {
    const { parser, positions } = this;
    const { buffer, starts, ends } = parser;
    const inside = new NumberList();
    for (let i = 0; i < positions.count; i++) {
      const at = positions.positions[i];
      if (this.isChosen(this.database, this.argument(at))) inside.push(at);
    }
    const out = this.open();
    out.reserve(HEAD_BYTES_MAX);
    out.position = writeHead(out.buffer, out.position, STAR, 1 + width * inside.length);
    out.constant(name);
    for (const at of inside.all) for (let i = at; i < at + width; i++) writeBulk(out, buffer, starts[i], ends[i]);
  }

  /** Whether a key of the entry is stale, in the selected database or in the one that the entry names. */
  private hasStale(other: number): boolean {
    const { positions, count } = this.positions;
    for (let i = 0; i < count; i++) {
      const key = this.argument(positions[i]);
      if (this.stale.has(this.database, key) || this.stale.has(other, key)) return true;
    }
    return false;
  }

  /** Returns the database that the entry names, or else the selected one. */
  private otherDatabase({ name }: CommandSpec): number {
    if (name === 'MOVE') return this.integer(2);
    if (name !== 'COPY') return this.database;
    for (let i = this.parser.argc - 2; i >= 3; i--) if (this.argument(i).is('db')) return this.integer(i + 1);
    return this.database;
  }

  private isChosen(database: number, key: Bytes): boolean {
    return this.chosen[this.placement.slotOfKey(database, key)] === 1;
  }

  private argument(at: number): Bytes {
    const { buffer, starts, ends } = this.parser;
    return this.key.set(buffer, starts[at], ends[at]);
  }

  private integer(at: number): number {
    const { buffer, starts, ends } = this.parser;
    return parseIntegerAt(buffer, starts[at], ends[at]);
  }
}
