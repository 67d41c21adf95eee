/**
 * The values of a shared cache as bytes: a letter for the format, the Unix time in ms at which the value expires (or nothing), a
 * colon, and the data. `s` is a string in UTF-8, `j` is JSON, and `v` is V8's serialisation, for what JSON would change.
 *
 * The server enforces the expiry. The time in the value only ends the copies that processes keep, because a server may remove
 * an expired key late. But if a 0 precedes the time, the server keeps the value longer, so that it can be served while it is
 * reloaded. The time then says when it has expired. Version 0.4.0 reads that as the same number.
 *
 * A value with tags has the letter `t`. After its colon come its stamp (tags.ts), its tags in JSON, a line feed, and the letter
 * and the data as above. Version 0.4.0 cannot check tags, and takes such a value for a miss.
 *
 * The letter `n` stands for a value with a version. Its data are that version, a line feed, and a letter and data as above.
 * Version 0.5.0 takes it for a miss.
 *
 * The letter `c` is as `v`, for a value with instances of classes (codecs.ts). Version 0.6.0 takes it for a miss.
 */
import { types } from 'node:util';
import { DefaultDeserializer, deserialize, serialize } from 'node:v8';
import { CacheError } from '../base';
import { NODE_CODECS, withInstances, withOwnClasses, withStandIns, standInFor, type Codecs } from './codecs';
import { copyOf, copyOfView, freeze, heapBytesOf, isPlain, isTree, type Json } from './objects';
import { STAMP_LENGTH, type Tagging } from './tags';

const HEAD = /^([sjvctn])(\d*):/;
export const HEAD_BYTES_MAX = 20;
/** Only deeper values are searched for cycles, which costs time. */
const USUAL_DEPTH_MAX = 32;
const PROMISE_BYTES = 48;

export function isText(value: unknown): value is string {
  return typeof value === 'string' && value.isWellFormed();
}

/** @throws CacheError BAD_VALUE */
export function encode(
  value: unknown,
  atMs: number | '',
  staysLonger = false,
  version = '',
  codecs = NODE_CODECS,
): Buffer {
  const expiresAtMs = staysLonger && atMs !== '' ? `0${atMs}` : atMs;
  if (value === undefined)
    throw new CacheError('BAD_VALUE', 'undefined cannot be stored: store null, or delete the key');
  const head = (letter: string): string =>
    version === '' ? `${letter}${expiresAtMs}:` : `n${expiresAtMs}:${version}\n${letter}`;
  if (isText(value)) return Buffer.from(head('s') + value);
  const inspection = new Inspection(codecs);
  if (inspection.isJson(value)) return Buffer.from(head('j') + JSON.stringify(value));
  if (!inspection.hasInstances) return Buffer.concat([Buffer.from(head('v')), serialize(value)]);
  return Buffer.concat([Buffer.from(head('c')), serialize(withStandIns(value, codecs))]);
}

/** Adds tags to the result of `encode`. */
export function withTags(bytes: Buffer, { since, tags }: Tagging): Buffer {
  const [head, format, expiry] = headOf(bytes);
  const tagged = `t${expiry}:${since}${JSON.stringify(tags)}\n${format}`;
  return Buffer.concat([Buffer.from(tagged), bytes.subarray(head.length)]);
}

/** Null for bytes that only begin like a value with tags. */
function taggingIn(text: string): Tagging | null {
  try {
    const tags: unknown = JSON.parse(text.slice(STAMP_LENGTH));
    return Array.isArray(tags) && tags.every(isText) ? { since: text.slice(0, STAMP_LENGTH), tags } : null;
  } catch {
    return null;
  }
}

/** Returns all up to the colon, the letter, and the expiry. They are empty for the bytes of another program. */
function headOf(bytes: Buffer): readonly string[] {
  return HEAD.exec(bytes.toString('latin1', 0, HEAD_BYTES_MAX)) ?? ['', '', ''];
}

class Inspection {
  private readonly path: string[] = [];
  private seen: Set<object> | null = null;
  /** Whether a codec has taken any part. */
  hasInstances = false;

  constructor(private readonly codecs: Codecs) {}

  /** Whether JSON keeps this value as it is. It looks at every part, and throws for one that no format keeps. */
  isJson(value: unknown): boolean {
    if (typeof value === 'function' || typeof value === 'symbol') this.refuse(`a ${typeof value}`);
    if (typeof value === 'number') return Number.isFinite(value) && !Object.is(value, -0);
    if (typeof value !== 'object' || value === null) return value !== undefined && typeof value !== 'bigint';
    if (this.path.length > USUAL_DEPTH_MAX) this.seen ??= new Set();
    if (this.seen?.has(value)) return false;
    this.seen?.add(value);
    if (this.takesInstance(value)) return false;
    if (isPlain(value)) return this.areJson(value as Json);
    if (types.isMap(value) || types.isSet(value)) this.isJson([...value]);
    else if (
      !types.isDate(value) &&
      !types.isRegExp(value) &&
      !types.isArrayBuffer(value) &&
      !ArrayBuffer.isView(value)
    )
      this.refuse(`an instance of ${value.constructor?.name}`, ', or give the cache a codec for that class');
    return false;
  }

  /** Returns false if no codec takes it. */
  private takesInstance(value: object): boolean {
    const standIn = standInFor(value, this.codecs);
    if (standIn === null) return false;
    if (standIn[1] === value) this.refuse(`an instance that the codec ${standIn[0]} has not encoded`);
    this.hasInstances = true;
    this.isJson(standIn[1]);
    return true;
  }

  private areJson(parts: Json): boolean {
    const names = Object.keys(parts);
    let isJson = !Array.isArray(parts) || names.length === parts.length;
    for (const name of names) {
      const part = parts[name];
      // Most parts are of these kinds, which need no path.
      if (typeof part === 'string' || (typeof part === 'number' && part > 0 && part < Infinity)) continue;
      this.path.push(name);
      if (!this.isJson(part)) isJson = false;
      this.path.pop();
    }
    return isJson;
  }

  private refuse(what: string, remedy = ''): never {
    const place = ['value', ...this.path].join('.');
    throw new CacheError(
      'BAD_VALUE',
      `${place} is ${what}, which would not come back as it is. Store its plain data${remedy}`,
    );
  }
}

/**
 * A value that has come from the server. Each reader gets a copy of its own, or one that cannot be changed.
 * It is kept either as text or as objects, never as both.
 */
export class Stored {
  /** An estimate of what it takes on the heap. */
  bytes: number;
  private form: 'text' | 'template' | 'shared' = 'text';
  private sharedAnswer: Promise<unknown> | null = null;

  private constructor(
    private readonly format: string,
    private data: unknown,
    readonly expiresAtMs: number,
    private readonly staysLonger: boolean,
    readonly tagging: Tagging | null,
    readonly version: string,
    private readonly codecs: Codecs,
  ) {
    this.bytes = heapBytesOf(data) + heapBytesOf(tagging);
  }

  static of(reply: unknown, isFrozen = false, codecs = NODE_CODECS): Stored | null {
    if (!Buffer.isBuffer(reply)) return null;
    const [head, letter, expiry] = headOf(reply);
    let format = letter;
    let start = head.length;
    /** Returns the rest of the line, and goes on after the letter that follows it. */
    const line = (): string => {
      const end = reply.indexOf('\n', start);
      const text = reply.toString('utf8', start, end);
      format = String.fromCharCode(reply[end + 1]);
      start = end + 2;
      return text;
    };
    const tagging = letter === 't' ? taggingIn(line()) : null;
    if (letter === 't' && tagging === null) format = '';
    const version = format === 'n' ? line() : '';
    // A small Buffer would keep its whole slab alive.
    const text = reply.toString(format === 'v' || format === 'c' ? 'latin1' : 'utf8', start);
    const stored = new Stored(
      format,
      text,
      Number(expiry || Infinity),
      expiry.startsWith('0'),
      tagging,
      version,
      codecs,
    );
    if (isFrozen) stored.keepDecoded(true, Infinity);
    return stored;
  }

  /** Whether this is the beginning of a value without tags and without a version. */
  static isPlain(bytes: Buffer): boolean {
    return /^[sjvc]$/.test(headOf(bytes)[1]);
  }

  /** Whether these bytes are a value that has expired, and stays only to be served while it is reloaded. */
  static hasExpired(bytes: Buffer, nowMs: number): boolean {
    const [, , expiry] = headOf(bytes);
    return expiry.startsWith('0') && nowMs >= Number(expiry);
  }

  /** For how long it has been expired; it is negative if it has not. */
  overdueMs(nowMs: number): number {
    return this.staysLonger ? nowMs - this.expiresAtMs : -1;
  }

  /** Returns undefined if the data come from another program or a newer V8, or need a codec that this process lacks. */
  read(): unknown {
    return this.form === 'shared' ? this.data : this.form === 'template' ? copyOf(this.data) : this.decode();
  }

  /** The result of `read` as a promise, or null. Readers of a frozen value share that too, so their reads allocate nothing. */
  answer(): Promise<unknown> | null {
    if (this.form === 'shared') return (this.sharedAnswer ??= Promise.resolve(this.data));
    const value = this.read();
    return value === undefined ? null : Promise.resolve(value);
  }

  /**
   * Keeps the value as objects from now on, which makes reads faster and takes more memory. A value that `copyOf` does not
   * know stays text, and so does one that would take more than `bytesMax`.
   */
  keepDecoded(isFrozen: boolean, bytesMax: number): void {
    const value = this.form === 'text' && (this.format === 'j' || this.format === 'v') ? this.decode() : undefined;
    if (value === undefined || (this.format === 'v' && !isTree(value, new Set()))) return;
    const bytes = heapBytesOf(value) + heapBytesOf(this.tagging);
    if (bytes > bytesMax) return;
    this.data = value;
    this.bytes = bytes;
    this.form = isFrozen && freeze(value) ? 'shared' : 'template';
    if (this.form === 'shared') this.bytes += PROMISE_BYTES;
  }

  private decode(): unknown {
    const text = this.data as string;
    try {
      if (this.format === 'j') return JSON.parse(text);
      if (this.format === 'v') return deserialized(Buffer.from(text, 'latin1'));
      if (this.format === 'c') return withInstances(deserialized(Buffer.from(text, 'latin1')) as never, this.codecs);
      return this.format === 's' ? text : undefined;
    } catch {
      return undefined;
    }
  }
}

let hasWarned = false;

/** Bun has a format of its own, and no class to derive from. */
function deserialized(bytes: Buffer): unknown {
  try {
    const value: unknown = 'Bun' in globalThis ? deserialize(bytes) : new OwningDeserializer(bytes).value();
    return DefaultDeserializer instanceof Function ? value : withOwnClasses(value);
  } catch (cause) {
    const reason = 'Bun reads a Date, Map, Set or Buffer only from Bun, and Node and Deno do not read those of Bun';
    if (!hasWarned) process.emitWarning(`A cached value counts as missing: ${cause}. ${reason}`, 'SlotcacheWarning');
    hasWarned = true;
    return undefined;
  }
}

/** Node's own deserializer gives typed arrays as views of its input, whose other bytes a reader would see. */
class OwningDeserializer extends DefaultDeserializer {
  value(): unknown {
    this.readHeader();
    return this.readValue();
  }

  _readHostObject(): unknown {
    return copyOfView(
      (DefaultDeserializer.prototype as OwningDeserializer)._readHostObject.call(this) as ArrayBufferView,
    );
  }
}
