/**
 * Codecs: how instances of classes become data that V8 can serialise, and instances again.
 *
 * Each instance is replaced by a *stand-in*: an array with the name of its codec and its data. A value is stored together with the
 * list of its stand-ins. V8 keeps the identity of objects, so no array of the application can be taken for one.
 */
import { types } from 'node:util';
import { demand } from '../base';
import { isPlain, type Json } from './objects';

/**
 * @example
 * const codecs = { url: { type: URL, encode: (url: URL) => url.href, decode: (href: string) => new URL(href) } };
 */
export interface CacheCodec {
  /** The class. Its subclasses count too, unless they have a codec of their own. */
  readonly type: abstract new (...given: never[]) => object;
  /** Returns anything that the cache can store. */
  encode(instance: never): unknown;
  /** Gets what `encode` has returned. If it throws, the value counts as missing. */
  decode(data: never): unknown;
}

export type Codecs = ReadonlyMap<string, CacheCodec>;
type StandIn = [name: string, data: unknown];
type TextClass = CacheCodec['type'] & { from(text: string): object };

const { Temporal } = globalThis as unknown as { Temporal?: Record<string, TextClass> };
const TEMPORAL_TYPES = 'Duration Instant PlainDate PlainDateTime PlainMonthDay PlainTime PlainYearMonth ZonedDateTime';

/** The names of an application's codecs have no blank, so they cannot collide with these. */
export const NODE_CODECS: Codecs = new Map<string, CacheCodec>([
  ['node URL', { type: URL, encode: String, decode: (text: string) => new URL(text) }],
  [
    'node URLSearchParams',
    { type: URLSearchParams, encode: String, decode: (text: string) => new URLSearchParams(text) },
  ],
  ...TEMPORAL_TYPES.split(' ').flatMap((name): [string, CacheCodec][] => {
    const type = Temporal?.[name];
    return type === undefined
      ? []
      : [[`node ${name}`, { type, encode: String, decode: (text: string) => type.from(text) }]];
  }),
]);

/** @throws CacheError BAD_SETTING */
export function checkedCodecs(given: Readonly<Record<string, CacheCodec>> = {}): Codecs {
  const example = 'as in { decimal: { type: Decimal, encode: String, decode: (text) => new Decimal(text) } }';
  demand(typeof given === 'object' && given !== null && !Array.isArray(given), `codecs are given by name, ${example}`);
  for (const [name, codec] of Object.entries(given)) {
    demand(/^[\w.-]{1,64}$/.test(name), "the name of a codec has up to 64 letters, digits, '.', '_' and '-'");
    const isWhole = (['type', 'encode', 'decode'] as const).every((part) => typeof codec?.[part] === 'function');
    demand(isWhole, `the codec ${name} needs a type, encode and decode, ${example}`);
  }
  const all = [...Object.entries(given), ...NODE_CODECS];
  const basesOf = ({ type }: CacheCodec): number =>
    all.filter(([, other]) => type.prototype instanceof other.type).length;
  // The codec of a subclass comes before that of its base.
  return new Map(all.toSorted(([, a], [, b]) => basesOf(b) - basesOf(a)));
}

/** Returns null if no codec takes this object. */
export function standInFor(instance: object, codecs: Codecs): StandIn | null {
  if (isPlain(instance) && (!Array.isArray(instance) || Object.getPrototypeOf(instance) === Array.prototype))
    return null;
  for (const [name, codec] of codecs)
    if (instance instanceof codec.type) return [name, codec.encode(instance as never)];
  return null;
}

/** Returns the value with stand-ins, and their list. The value itself is not changed. */
export function withStandIns(value: unknown, codecs: Codecs): [unknown, StandIn[]] {
  const standIns: StandIn[] = [];
  const replaced = mapped(value, (part, inner) => {
    const [name, data] = standInFor(part, codecs) ?? [];
    return name === undefined ? part : standIns[standIns.push([name, inner(data)]) - 1];
  });
  return [replaced, standIns];
}

/** @throws Error if a codec is missing, or refuses its data */
export function withInstances([value, list]: [unknown, StandIn[]], codecs: Codecs): unknown {
  const standIns = new Set<object>(list);
  return mapped(value, (part, inner) => {
    if (!standIns.has(part)) return part;
    const [name, data] = part as StandIn;
    const codec = codecs.get(name);
    if (codec === undefined) throw new Error(`there is no codec ${name}`);
    const instance = codec.decode(inner(data) as never);
    if (types.isPromise(instance)) throw new Error(`the codec ${name} must not be asynchronous`);
    return instance;
  });
}

/** Jest gives each test file classes of its own, while V8 deserialises with those of Node. */
export function withOwnClasses(value: unknown): unknown {
  return mapped(value, (part) =>
    types.isDate(part) ? new Date(part.getTime()) : types.isRegExp(part) ? new RegExp(part) : part,
  );
}

/** Copies the containers of a value, with their cycles. `replace` gets each object first, and returns it to have it copied. */
function mapped(whole: unknown, replace: (part: object, inner: (data: unknown) => unknown) => unknown): unknown {
  const copies = new Map<object, unknown>();
  const copy = (part: unknown): unknown => {
    if (typeof part !== 'object' || part === null) return part;
    if (copies.has(part)) return copies.get(part);
    const other = replace(part, copy);
    if (other !== part) return copies.getOrInsert(part, other);
    if (types.isMap(part)) {
      const map = copies.getOrInsert(part, new Map()) as Map<unknown, unknown>;
      for (const [key, each] of part) map.set(copy(key), copy(each));
    } else if (types.isSet(part)) {
      const set = copies.getOrInsert(part, new Set()) as Set<unknown>;
      for (const each of part) set.add(copy(each));
    } else if (isPlain(part)) {
      const parts = copies.getOrInsert(
        part,
        Array.isArray(part) ? Object.assign([], part, { length: part.length }) : { ...part },
      ) as Json;
      for (const name of Object.keys(parts)) parts[name] = copy(parts[name]);
    } else return part;
    return copies.get(part);
  };
  return copy(whole);
}
