/**
 * Keys: finds the positions of a command's keys, derived from its usage, without allocation.
 *
 * The argument tree is turned into key specs as COMMAND INFO reports them. A spec says where the search begins (at
 * a fixed index, or after a keyword) and how it continues (a range, or as many keys as a number says). For nearly
 * all commands every spec is a plain range and the ranges are adjacent; then three numbers are enough: first, last,
 * step. For keys that no spec can describe, the declaration has a function that searches (`keysBy`), and the specs
 * report an unknown position.
 *
 * Positions count the arguments from the command's name (0). The words of a subcommand count too: the key of OBJECT
 * ENCODING is at 2. Callers check the arity first.
 */
import { assert, parseIntegerAt } from '../base';
import type { Argument } from './grammar';
import { widthMax, widthMin } from './grammar';
import { wordsOf } from './flags';

/** A parsed command: argument i is `buffer[starts[i], ends[i])`. */
export interface CommandArguments {
  readonly buffer: Uint8Array;
  readonly starts: ArrayLike<number>;
  readonly ends: ArrayLike<number>;
  readonly argc: number;
}

export interface KeySpec {
  readonly begin:
    | { readonly kind: 'index'; readonly index: number }
    | { readonly kind: 'keyword'; readonly keyword: string; readonly startFrom: number }
    | { readonly kind: 'unknown' };
  readonly find:
    /**
     * `lastKey` counts from the first key, or if negative from the end of the arguments (-1 is the last one). With
     * a `limit` of 2 or more, the remaining arguments are divided into that many equal parts, of which only the
     * first has keys (XREAD: keys, then as many ids).
     */
    | { readonly kind: 'range'; readonly lastKey: number; readonly step: number; readonly limit: number }
    /** `countAt` and `firstKey` count from the beginning of the search: to the number of keys, and to the first key. */
    | { readonly kind: 'keynum'; readonly countAt: number; readonly firstKey: number; readonly step: number }
    | { readonly kind: 'unknown' };
  /** As COMMAND INFO shows them: first RO, RW, OW or RM, then lower-case words. */
  readonly flags: readonly string[];
}

/** A command's key specs, and for each key argument the index of its spec. */
export interface KeyLayout {
  readonly specs: readonly KeySpec[];
  readonly specOf: ReadonlyMap<Argument, number>;
}

const POSITIONS_MIN = 64;
/** The memory for more positions is given back at the next use. */
const POSITIONS_KEPT = 16_384;

/** The positions of one command's keys. The object is made once and reused for each command. */
export class KeyPositions {
  /** Only the first `count` are valid. */
  positions = new Int32Array(POSITIONS_MIN);
  /** For each position, the index of the key spec that found it. */
  specs = new Int32Array(POSITIONS_MIN);
  count = 0;

  clear(): void {
    if (this.count > POSITIONS_KEPT) this.shrink();
    this.count = 0;
  }

  add(position: number, spec: number): void {
    if (this.count === this.positions.length) this.grow();
    this.positions[this.count] = position;
    this.specs[this.count++] = spec;
  }

  private shrink(): void {
    this.positions = new Int32Array(POSITIONS_MIN);
    this.specs = new Int32Array(POSITIONS_MIN);
  }

  private grow(): void {
    const { positions, specs } = this;
    this.positions = new Int32Array(positions.length * 2);
    this.positions.set(positions);
    this.specs = new Int32Array(specs.length * 2);
    this.specs.set(specs);
  }
}

const UNKNOWN = { kind: 'unknown' } as const;

/**
 * Derives the key specs from a command's arguments.
 *
 * @param words number of words in the name
 * @param flags the declaration's `keys`
 * @param isSearched whether `keysBy` finds the keys; then keys after tokens, and patterns that stand for keys, have
 * no known position
 * @throws Error (assertion) if a spec cannot express a key's position; such a command declares `keysBy`
 */
export function keyLayoutOf(
  name: string,
  words: number,
  items: readonly Argument[],
  flags: string,
  isSearched = false,
): KeyLayout {
  const flagSets = flags === '' ? [] : flags.split(';').map(keyFlagsOf);
  const found: { spec: KeySpec; keys: Argument[] }[] = [];
  const add = (begin: KeySpec['begin'], find: KeySpec['find'], keys: Argument[]): void => {
    assert(flagSets.length > 0, `${name} has keys but declares no key flags`);
    found.push({ spec: { begin, find, flags: flagSets[Math.min(found.length, flagSets.length - 1)] }, keys });
  };
  /** The item's position. If it depends on preceding arguments, the first position that it can have. */
  let at = words;
  let fixed = true;

  const place = (holder: Argument, keys: Argument[], following: readonly Argument[]): void => {
    const last = found.at(-1);
    if (isSearched && (holder.token !== null || !fixed)) {
      if (keys[0].type === 'pattern' && last?.keys[0].type === 'pattern') last.keys.push(...keys);
      else add(UNKNOWN, UNKNOWN, keys);
      return;
    }
    const find = rangeOf(name, holder, following);
    if (holder.token !== null) {
      add({ kind: 'keyword', keyword: holder.token, startFrom: at }, find, keys);
    } else if (last !== undefined && flagSets.length === 1 && joins(last.spec, at, find)) {
      last.spec = { ...last.spec, find: { kind: 'range', lastKey: at - indexOf(last.spec), step: 1, limit: 0 } };
      last.keys.push(...keys);
    } else {
      assert(fixed, `${name}: "${keys[0].name}" has no fixed position`);
      add({ kind: 'index', index: at }, find, keys);
    }
  };

  for (let i = 0; i < items.length; i++) {
    const item = items[i];
    const next = items.at(i + 1);
    const counted = item.name === 'numkeys' && next !== undefined ? countedKey(next) : null;
    if (next !== undefined && counted !== null) {
      assert(fixed, `${name}: numkeys must come at a fixed position`);
      const step = Math.max(1, next.parts.length);
      add({ kind: 'index', index: at }, { kind: 'keynum', countAt: 0, firstKey: 1, step }, [counted]);
      fixed = false;
      at += widthMin(item) + widthMin(next);
      i++;
      continue;
    }
    const isChoice = item.kind === 'choice' && item.token === null;
    for (const holder of isChoice ? item.parts : [item]) {
      const keys = keysIn(holder, isSearched);
      if (keys.length === 0) continue;
      assert(!isChoice || holder.token !== null, `${name}: keys in a choice must follow tokens`);
      place(holder, keys, items.slice(i + 1));
    }
    fixed &&= widthMin(item) === widthMax(item);
    at += widthMin(item);
  }

  assert(flagSets.length <= Math.max(found.length, 1), `${name} declares flags for more keys than it has`);
  const specOf = new Map<Argument, number>();
  found.forEach((each, spec) => each.keys.forEach((key) => specOf.set(key, spec)));
  return { specs: found.map((each) => each.spec), specOf };
}

/** The key in an argument that `numkeys` counts: the argument itself, or the first part of a group; null if none. */
function countedKey(argument: Argument): Argument | null {
  const key = argument.kind === 'block' ? argument.parts[0] : argument;
  return key.type === 'key' ? key : null;
}

/** How to find the keys of `item`, starting at its first argument. */
function rangeOf(name: string, item: Argument, following: readonly Argument[]): KeySpec['find'] {
  if (item.kind === 'value' && !item.repeated) return { kind: 'range', lastKey: 0, step: 1, limit: 0 };
  const rest = following.reduce((sum, each) => sum + widthMin(each), 0);
  const restMax = following.reduce((sum, each) => sum + widthMax(each), 0);
  assert(rest === restMax, `${name}: the number of arguments after the keys is not fixed`);
  if (item.kind === 'value') return { kind: 'range', lastKey: -1 - rest, step: 1, limit: 0 };
  assert(item.kind === 'block' && item.parts[0].type === 'key', `${name}: a key must be the first part of its group`);
  if (item.repeated) return { kind: 'range', lastKey: -1 - rest, step: item.parts.length, limit: 0 };
  const repeated = item.parts.filter((part) => part.repeated).length;
  assert(repeated === item.parts.length, `${name}: if one part of a group of keys and values repeats, all must`);
  return { kind: 'range', lastKey: -1 - rest, step: 1, limit: repeated };
}

/** Whether a single key at `at` can extend `spec`: it directly follows another key of the same kind. */
function joins(spec: KeySpec, at: number, find: KeySpec['find']): boolean {
  if (spec.begin.kind !== 'index' || spec.find.kind !== 'range' || find.kind !== 'range') return false;
  return find.lastKey === 0 && spec.find.step === 1 && spec.find.lastKey >= 0 && lastOf(spec) + 1 === at;
}

function indexOf(spec: KeySpec): number {
  return spec.begin.kind === 'index' ? spec.begin.index : -1;
}

function lastOf(spec: KeySpec): number {
  return spec.find.kind === 'range' ? indexOf(spec) + spec.find.lastKey : -1;
}

function keysIn(argument: Argument, orPatterns: boolean): Argument[] {
  if (argument.kind !== 'value') return argument.parts.flatMap((part) => keysIn(part, orPatterns));
  return argument.type === 'key' || (orPatterns && argument.type === 'pattern') ? [argument] : [];
}

const KEY_FLAGS = new Map([
  ['ro', 'RO'],
  ['rw', 'RW'],
  ['ow', 'OW'],
  ['rm', 'RM'],
  ['access', 'access'],
  ['update', 'update'],
  ['insert', 'insert'],
  ['delete', 'delete'],
  ['not_key', 'not_key'],
  ['variable', 'variable_flags'],
]);

/** Translates the words of a declaration to the flags of key specs that COMMAND INFO shows. */
export function keyFlagsOf(text: string): readonly string[] {
  return wordsOf(text).map((word) => {
    const flag = KEY_FLAGS.get(word);
    assert(flag !== undefined, `unknown key flag "${word}" in a command declaration`);
    return flag;
  });
}

/**
 * Keys at fixed positions: first, last (if negative, from the end of the arguments) and step; all 0 if there are
 * none.
 */
export interface KeyRange {
  readonly first: number;
  readonly last: number;
  readonly step: number;
  /** Whether the command has no other keys. */
  readonly isAll: boolean;
}

/** Combines the specs that are plain, adjacent ranges. */
export function keyRangeOf(specs: readonly KeySpec[]): KeyRange {
  let first = 0;
  let last = 0;
  let step = 0;
  let isAll = true;
  for (const { begin, find } of specs) {
    if (begin.kind !== 'index' || find.kind !== 'range' || find.limit > 1) {
      isAll = false;
    } else if (first === 0) {
      ({ step } = find);
      first = begin.index;
      last = endOf(begin.index, find.lastKey);
    } else if (last + 1 === begin.index && step === 1 && find.step === 1) {
      last = endOf(begin.index, find.lastKey);
    } else {
      isAll = false;
    }
  }
  return { first, last, step, isAll };
}

function endOf(first: number, lastKey: number): number {
  return lastKey < 0 ? lastKey : first + lastKey;
}

/** Returned if the arguments contradict the specs; the error is "Invalid arguments specified for command". */
export const KEYS_INVALID = -1;

/** Adds the keys that `specs` find in `args`; returns {@link KEYS_INVALID} if a count or a position is invalid. */
export function findKeysBySpecs(specs: readonly KeySpec[], args: CommandArguments, into: KeyPositions): number {
  for (let i = 0; i < specs.length; i++) {
    const { begin, find } = specs[i];
    assert(begin.kind !== 'unknown' && find.kind !== 'unknown', 'only keysBy finds keys without a known position');
    const first = begin.kind === 'index' ? begin.index : afterKeyword(begin.keyword, begin.startFrom, args);
    // No keys follow a keyword at the end of the command. Redis ignores such a keyword too.
    if (first === 0 || (begin.kind === 'keyword' && first === args.argc)) continue;
    if (first >= args.argc) return KEYS_INVALID;
    if (find.kind === 'range') {
      let end = find.lastKey < 0 ? args.argc + find.lastKey : first + find.lastKey;
      if (find.limit > 1) end = first + Math.floor((end - first + 1) / find.limit) - 1;
      if (end >= args.argc) return KEYS_INVALID;
      for (let at = first; at <= end; at += find.step) into.add(at, i);
      continue;
    }
    const countAt = first + find.countAt;
    const count = countAt < args.argc ? parseIntegerAt(args.buffer, args.starts[countAt], args.ends[countAt]) : NaN;
    const firstKey = first + find.firstKey;
    if (!(count >= 0) || firstKey + (count - 1) * find.step >= args.argc) return KEYS_INVALID;
    for (let k = 0; k < count; k++) into.add(firstKey + k * find.step, i);
  }
  return into.count;
}

/** The position after `keyword`, an upper-case word; 0 if it does not occur from `startFrom` on. */
export function afterKeyword(keyword: string, startFrom: number, args: CommandArguments): number {
  for (let at = startFrom; at < args.argc; at++) {
    const start = args.starts[at];
    if (args.ends[at] - start !== keyword.length) continue;
    let i = 0;
    while (i < keyword.length && upper(args.buffer[start + i]) === keyword.charCodeAt(i)) i++;
    if (i === keyword.length) return at + 1;
  }
  return 0;
}

function upper(byte: number): number {
  return byte >= 97 && byte <= 122 ? byte - 32 : byte;
}
