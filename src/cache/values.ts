/**
 * The values of a shared cache as bytes: a letter for the format, the Unix time in ms at which the value expires (or nothing), a
 * colon, and the data. `s` is a string in UTF-8, `j` is JSON, and `v` is V8's serialisation, for what JSON would change.
 *
 * The server enforces the expiry. The time in the value only ends the copies that processes keep, because a server may remove
 * an expired key late.
 */
import { types } from 'node:util';
import { deserialize, serialize } from 'node:v8';
import { CacheError } from '../base';

type Json = Record<string, unknown>;

const HEAD = /^([sjv])(\d*):/;
const HEAD_BYTES_MAX = 20;
const LONE_SURROGATE = /\p{Surrogate}/u;
/** Only deeper values are searched for cycles, which costs time. */
const USUAL_DEPTH_MAX = 32;
const HOT_READS = 16;

export function isText(value: unknown): value is string {
  return typeof value === 'string' && !LONE_SURROGATE.test(value);
}

/** @throws CacheError BAD_VALUE */
export function encode(value: unknown, expiresAtMs: number | ''): Buffer {
  if (value === undefined)
    throw new CacheError('BAD_VALUE', 'undefined cannot be stored: store null, or delete the key');
  if (isText(value)) return Buffer.from(`s${expiresAtMs}:${value}`);
  if (new Inspection().isJson(value)) return Buffer.from(`j${expiresAtMs}:${JSON.stringify(value)}`);
  return Buffer.concat([Buffer.from(`v${expiresAtMs}:`), serialize(value)]);
}

class Inspection {
  private readonly path: string[] = [];
  private seen: Set<object> | null = null;

  /** Whether JSON keeps this value as it is. It looks at every part, and throws for one that no format keeps. */
  isJson(value: unknown): boolean {
    if (typeof value === 'function' || typeof value === 'symbol') this.refuse(`a ${typeof value}`);
    if (typeof value === 'number') return Number.isFinite(value) && !Object.is(value, -0);
    if (typeof value !== 'object' || value === null) return value !== undefined && typeof value !== 'bigint';
    if (this.path.length > USUAL_DEPTH_MAX) this.seen ??= new Set();
    if (this.seen?.has(value)) return false;
    this.seen?.add(value);
    if (isPlain(value)) return this.areJson(value as Json);
    if (types.isMap(value) || types.isSet(value)) this.isJson([...value]);
    else if (
      !types.isDate(value) &&
      !types.isRegExp(value) &&
      !types.isArrayBuffer(value) &&
      !ArrayBuffer.isView(value)
    )
      this.refuse(`an instance of ${value.constructor?.name}`);
    return false;
  }

  private areJson(parts: Json): boolean {
    const names = Object.keys(parts);
    let isJson = !Array.isArray(parts) || names.length === parts.length;
    for (const name of names) {
      this.path.push(name);
      if (!this.isJson(parts[name])) isJson = false;
      this.path.pop();
    }
    return isJson;
  }

  private refuse(what: string): never {
    const place = ['value', ...this.path].join('.');
    throw new CacheError('BAD_VALUE', `${place} is ${what}, which would not come back as it is. Store its plain data`);
  }
}

/** A value that has come from the server. Each reader gets a copy of its own, or one that cannot be changed. */
export class Stored {
  private reads = 0;
  private copy: (() => unknown) | null = null;

  private constructor(
    private readonly format: string,
    private readonly data: string,
    readonly expiresAtMs: number,
    readonly bytes: number,
  ) {}

  static of(reply: unknown): Stored | null {
    if (!Buffer.isBuffer(reply)) return null;
    const [head = '', format = '', expiry] = HEAD.exec(reply.toString('latin1', 0, HEAD_BYTES_MAX)) ?? [];
    // A small Buffer would keep its whole slab alive.
    return new Stored(
      format,
      reply.toString(format === 'v' ? 'latin1' : 'utf8', head.length),
      Number(expiry || Infinity),
      reply.length,
    );
  }

  /** Returns undefined if the data come from another program or a newer V8. */
  read(isFrozen = false): unknown {
    if (this.copy !== null) return this.copy();
    const value = this.decode();
    if (isFrozen && this.format === 'j') {
      freeze(value);
      this.copy = () => value;
    } else if (++this.reads === HOT_READS && isTree(value, new Set())) {
      this.copy = copierOf(value);
      return this.copy();
    }
    return value;
  }

  private decode(): unknown {
    try {
      if (this.format === 'j') return JSON.parse(this.data);
      if (this.format === 'v') return deserialize(Buffer.from(this.data, 'latin1'));
      return this.format === 's' ? this.data : undefined;
    } catch {
      return undefined;
    }
  }
}

function isObject(value: unknown): value is Json {
  return typeof value === 'object' && value !== null;
}

/** A test runner has its own `Object`, so the prototype is not compared with ours. */
function isPlain(value: object): boolean {
  return Array.isArray(value) || Object.getPrototypeOf(Object.getPrototypeOf(value) ?? Object.prototype) === null;
}

function freeze(value: unknown): void {
  if (isObject(value)) Object.values(Object.freeze(value)).forEach(freeze);
}

/** Whether `copierOf` knows all parts of this value. */
function isTree(value: unknown, seen: Set<object>): boolean {
  if (!isObject(value) || types.isDate(value)) return true;
  if (seen.has(value) || !isPlain(value)) return false;
  seen.add(value);
  const parts = Object.values(value);
  return (!Array.isArray(value) || parts.length === value.length) && parts.every((part) => isTree(part, seen));
}

/** Copying is several times faster than parsing, once it is known where the nested objects are. */
function copierOf(value: unknown): () => unknown {
  if (!isObject(value)) return () => value;
  if (types.isDate(value)) return () => new Date(value.getTime());
  const names = Object.keys(value).filter((name) => isObject(value[name]));
  const copiers = names.map((name) => copierOf(value[name]));
  return () => {
    const copy = (Array.isArray(value) ? value.slice() : { ...value }) as Json;
    for (let i = 0; i < names.length; i++) copy[names[i]] = copiers[i]();
    return copy;
  };
}
