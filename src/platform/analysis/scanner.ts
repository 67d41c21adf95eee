/**
 * Scanner: walks through an RDB that arrives in chunks, and reports each key with the sizes of its value.
 *
 * It follows the layouts of storage/rdb/layouts.ts in steps: an opcode, the name of a key, or one part of a value. It
 * can stop after each step, so also inside a collection. It does not look into values; the checksum finds damage there.
 */
import { asBuffer, Bytes, CacheError } from '../../base';
import { printable } from '../../parts/documents';
import { layoutsOf, VALUE_TYPES } from '../../values';
import { STEP_BYTES_MAX, Window } from './window';
import * as rdb from '../../storage';

/** The file does not say it for this key. */
export const NOT_GIVEN = -1;

/** What is known about the current key of a file. One object is used for all keys. */
export class Entry extends rdb.ValueSizes {
  readonly key = new Bytes();
  database = 0;
  type: rdb.ValueType = VALUE_TYPES[rdb.TYPE_STRING];
  form = this.type.rdb.forms[rdb.RDB_STRING];
  expiryAtMs = NOT_GIVEN;
  idleSeconds = NOT_GIVEN;
  frequency = NOT_GIVEN;
  /** The value is a string that spells an integer. */
  isInteger = false;
  /** The memory model sets the rest: the estimate for the parts so far, and their size if they were one listpack. */
  partBytes = 0;
  packedBytes = 0;
  hasLongPart = false;
  bytes = 0;
}

export interface Visitor {
  aux(name: string, value: string): void;
  /** An element or a node of a large collection has ended. */
  part(entry: Entry): void;
  key(entry: Entry): void;
}

const TYPES_BY_FORM = rdb.typesByForm(VALUE_TYPES);
const AUX_BYTES_KEPT = 64;
/** What a file is if it begins so. */
const OTHER_FILES = [
  [/^$/, 'the file is empty'],
  // oxlint-disable-next-line no-control-regex
  [/^\x1f\x8b/, 'the file is compressed with gzip; unpack it first'],
  [/^(\*\d+\r\n|#TS:|file \S)/, 'this is an append-only file or its manifest, not an RDB file'],
] as const;

export class Scanner {
  /** 0 before the header. */
  version = 0;
  /** The number of arrays and of values of unknown modules, by type. The visitor does not see them. */
  readonly skippedKeys = new Map<string, number>();

  private readonly window = new Window((reason) => this.fail(reason));
  private readonly entry = new Entry();
  private layouts: readonly string[] = [];
  private isDone = false;
  /** The current item: a key, or an opcode with its data. */
  private offset = 0;
  private opcode = 0;
  /** The layout of its value, and the next part of that; '' between items. */
  private layout = '';
  private part = 0;
  /** For each repetition that has begun: its first part, and how often it is left. */
  private readonly loops: number[] = [];
  private readonly left: number[] = [];
  /** Where the repetition over the elements or nodes ends in the layout. */
  private partsEnd = 0;
  /** What is being skipped: the fields of a module, or so many elements of an array. */
  private skipping: 'module' | number = 0;
  private lastNumber = 0;
  private lastPendingTime = 0;

  constructor(private readonly visitor: Visitor) {}

  get bytesFed(): number {
    return this.window.base + this.window.end;
  }

  feed(chunk: Uint8Array): void {
    const { window } = this;
    for (let from = 0; from < chunk.length;) {
      from += window.fill(chunk, from, this.entry.key);
      this.scan(window.end - STEP_BYTES_MAX);
    }
  }

  finish(): void {
    const { window } = this;
    window.close();
    if (this.version === 0) this.header();
    this.scan(window.end);
    if (!this.isDone || window.at > window.end) this.fail(this.cutText());
  }

  private scan(limit: number): void {
    const { window } = this;
    while (window.at < limit) {
      if (this.layout !== '') this.value(limit);
      else if (this.skipping !== 0) this.skipPart();
      else if (this.version === 0) this.header();
      else if (!this.item()) return;
    }
  }

  private header(): void {
    const { window } = this;
    const text = new Bytes(window.bytes, 0, Math.min(window.end, rdb.RDB_HEADER_BYTES)).toLatin1();
    const version = OTHER_FILES.find(([start]) => start.test(text))?.[1] ?? rdb.parseHeader(text);
    if (typeof version === 'string') throw new CacheError('BAD_RDB', printable(version));
    this.version = version;
    this.layouts = layoutsOf(version);
    window.at = rdb.RDB_HEADER_BYTES;
  }

  /** Returns false if the item must be read again when more bytes have arrived. */
  private item(): boolean {
    const { window } = this;
    const start = window.at;
    if (this.isDone) this.fail('more data follow the end of the RDB, as in an append-only file');
    this.offset = window.base + start;
    const opcode = (this.opcode = window.bytes[window.at++]);
    const refusal = rdb.refusalOfOpcode(this.version, opcode);
    if (refusal !== null) this.fail(refusal);
    if (opcode < rdb.OPCODE_SLOT_INFO ? this.beginKey(opcode) : this.readOpcode(opcode)) return true;
    window.at = start;
    return false;
  }

  private beginKey(opcode: number): boolean {
    const { entry, window } = this;
    const form = rdb.typeIn(this.version, opcode);
    const isSkippable = form === rdb.RDB_MODULE || form === rdb.RDB_ARRAY;
    if (TYPES_BY_FORM[form] === undefined && !isSkippable) this.fail('the type is unknown');
    if (!window.name(entry.key)) return false;
    const type =
      form === rdb.RDB_MODULE ? rdb.typeOfModule(VALUE_TYPES, this.moduleId()) : (TYPES_BY_FORM[form] ?? null);
    if (type === null) {
      this.skipKey(form);
      return true;
    }
    entry.type = type;
    entry.form = entry.type.rdb.forms[form];
    entry.encoding = entry.form.encoding;
    entry.partBytes = 0;
    if (opcode === rdb.RDB_STRING) {
      entry.elements = 1;
      entry.length = window.string();
      entry.isInteger = window.isInteger();
      this.endKey();
      return true;
    }
    entry.elements = entry.parts = entry.packedBytes = 0;
    entry.hasLongPart = false;
    entry.groups = entry.consumers = entry.pending = entry.pendingTimes = this.lastNumber = 0;
    this.layout = this.layouts[opcode];
    this.part = 1;
    this.partsEnd = this.layout.indexOf(')');
    return true;
  }

  private skipKey(form: number): void {
    const { entry, window } = this;
    entry.expiryAtMs = entry.idleSeconds = entry.frequency = NOT_GIVEN;
    rdb.countSkipped(this.skippedKeys, form === rdb.RDB_MODULE ? rdb.moduleName(this.moduleId()) : rdb.ARRAY_NAME);
    if (form === rdb.RDB_MODULE) return this.skipModule();
    this.skipping = window.length();
    if (window.length() !== 0) window.length();
  }

  private skipModule(): void {
    this.window.length();
    this.skipping = 'module';
  }

  private skipPart(): void {
    const { window } = this;
    if (this.skipping === 'module') {
      const opcode = window.length();
      if (opcode === rdb.MODULE_END) this.skipping = 0;
      else this.skipField(rdb.MODULE_FIELDS[opcode]);
    } else {
      this.skipping--;
      window.length();
      this.skipField(rdb.ARRAY_ELEMENTS[window.length()]);
    }
  }

  private skipField(field: string | undefined): void {
    if (field === undefined) this.fail('the value is invalid');
    if (field === 'S') this.window.string();
    else if (field === 'L') this.window.length();
    else this.window.at += Number(field);
  }

  private endKey(): void {
    const { entry } = this;
    // An empty collection is no key for a server that loads the file.
    if (entry.elements > 0 || entry.type.mayBeEmpty || entry.type.rdb.module !== null) this.visitor.key(entry);
    entry.expiryAtMs = entry.idleSeconds = entry.frequency = NOT_GIVEN;
  }

  private value(limit: number): void {
    const { entry, layout, window } = this;
    const { form } = entry;
    while (this.part < layout.length) {
      if (window.at >= limit) return;
      const part = layout[this.part++];
      if (part === 'S') {
        entry.previousLength = entry.length;
        entry.length = window.string();
        if (form.packing === undefined) continue;
        entry.elements += this.lastNumber === rdb.NODE_PLAIN ? 1 : window.packedCount(form.packing);
      } else if (part === ')') this.endRepetition();
      else if (part === '(') this.beginRepetitions(window.length());
      else if (part === 'L') this.number(window.length());
      else if (part === 'T') window.at += window.bytes[window.at] >= rdb.SCORE_NAN ? 1 : 1 + window.bytes[window.at];
      else if (part === 'I') this.streamId();
      else if (part === 'M') this.moduleField();
      else window.at += 8;
    }
    this.layout = '';
    this.endKey();
  }

  /** Looks ahead at the id of a module's value, which is a length of 64 bits. */
  private moduleId(): { high: number; low: number } {
    const { at, bytes } = this.window;
    return { high: asBuffer(bytes).readInt32BE(at + 1), low: asBuffer(bytes).readInt32BE(at + 5) };
  }

  /** Each string of a module's value counts as an element. The layout continues only after the last field. */
  private moduleField(): void {
    const { entry, window } = this;
    const opcode = window.length();
    if (opcode === rdb.MODULE_END) return;
    this.part--;
    const field = rdb.MODULE_FIELDS[opcode] ?? this.fail('the value of a module is invalid');
    if (field === 'S') {
      entry.length = window.string();
      entry.elements = ++entry.parts;
      this.visitor.part(entry);
    } else this.skipField(field);
  }

  private number(value: number): void {
    this.lastNumber = value;
    // The number of entries of a stream follows its nodes.
    if (this.part === this.partsEnd + 2) this.entry.elements = value;
  }

  private streamId(): void {
    const { window } = this;
    // The low half of the milliseconds is enough to see a change.
    window.at += 4;
    const time = window.unsigned(4);
    window.at += 8;
    if (this.layout[this.part] === '8' && time !== this.lastPendingTime) this.entry.pendingTimes++;
    this.lastPendingTime = time;
  }

  private beginRepetitions(count: number): void {
    const { entry, layout, part } = this;
    if (part <= this.partsEnd) {
      entry.parts = count;
      if (entry.form.packing === undefined) entry.elements = count;
    } else if (layout.startsWith('I8L', part)) entry.pending += count;
    else if (layout.startsWith('S8', part)) entry.consumers += count;
    else if (layout.startsWith('SL', part) && this.loops.length === 0) entry.groups = count;
    if (count > 0) {
      this.loops.push(part);
      this.left.push(count);
      return;
    }
    for (let depth = 1; depth > 0; this.part++)
      depth += layout[this.part] === '(' ? 1 : layout[this.part] === ')' ? -1 : 0;
  }

  private endRepetition(): void {
    const { left, loops } = this;
    const inner = loops.length - 1;
    if (this.part === this.partsEnd + 1) this.visitor.part(this.entry);
    if (--left[inner] > 0) this.part = loops[inner];
    else {
      loops.pop();
      left.pop();
    }
  }

  private readOpcode(opcode: number): boolean {
    const { entry, window } = this;
    if (opcode === rdb.OPCODE_EXPIRY_MS) {
      const atMs = window.unsigned(8);
      // A negative time has expired like the time 0.
      entry.expiryAtMs = atMs < 2 ** 63 ? atMs : 0;
    } else if (opcode === rdb.OPCODE_IDLE) entry.idleSeconds = window.length();
    else if (opcode === rdb.OPCODE_FREQUENCY) entry.frequency = window.unsigned(1);
    else if (opcode === rdb.OPCODE_EXPIRY_SECONDS) entry.expiryAtMs = 1000 * Math.max(0, window.unsigned(4) | 0);
    else if (opcode === rdb.OPCODE_DATABASE) entry.database = window.length();
    else if (opcode === rdb.OPCODE_AUX) return this.aux();
    else if (opcode === rdb.OPCODE_FUNCTION) window.string();
    else if (opcode === rdb.OPCODE_MODULE_AUX) this.skipModule();
    else if (opcode === rdb.OPCODE_END) this.end();
    else for (let left = this.layouts[opcode].length; left > 0; left--) window.length();
    return true;
  }

  private aux(): boolean {
    const { key: text } = this.entry;
    const kept = (): string =>
      text.set(text.buffer, text.start, Math.min(text.end, text.start + AUX_BYTES_KEPT)).toLatin1();
    if (!this.window.name(text)) return false;
    const name = kept();
    if (!this.window.name(text)) return false;
    this.visitor.aux(name, kept());
    return true;
  }

  private end(): void {
    if (this.version >= rdb.RDB_VERSION_CHECKSUM && !this.window.checksum())
      this.fail('the checksum is wrong: the file is damaged');
    this.isDone = true;
  }

  private cutText(): string {
    return `the file ends too early, after ${this.bytesFed} bytes`;
  }

  /** The message has no key, because a viewer may see it. */
  private fail(reason: string): never {
    const { at, end, isEnded } = this.window;
    const place = `offset ${this.offset}, opcode 0x${this.opcode.toString(16).padStart(2, '0')}`;
    const isCut = isEnded && at > end;
    throw new CacheError('BAD_RDB', `${isCut ? this.cutText() : reason} (${place})`);
  }
}
