/**
 * The decoded values that a process keeps: how they are copied, frozen and measured.
 *
 * A *tree* has only plain objects, arrays without holes, primitives, Dates and typed arrays, and none of them twice.
 */
import { types } from 'node:util';

export type Json = Record<string, unknown>;

/** What V8 takes on 64 bits (measured, Node 20 and 26). */
const HEAP_BYTES = { object: 56, part: 8, text: 24, fraction: 16, name: 32, date: 360, view: 200 };
const TWO_BYTES = /[^\0-\xff]/;

/** `Object.freeze` does not reach the time of a Date. So its methods for changes are hidden by ones that throw. */
const NO_SETTERS = Object.fromEntries(
  Object.getOwnPropertyNames(Date.prototype)
    .filter((name) => name.startsWith('set'))
    .map((name) => [name, { value: refuseChange }]),
);

function refuseChange(): never {
  throw new TypeError('this Date is part of a frozen value of the cache; change a copy, made with new Date(date)');
}

function isObject(value: unknown): value is Json {
  return typeof value === 'object' && value !== null;
}

/** A test runner has its own `Object`, so the prototype is not compared with ours. */
export function isPlain(value: object): boolean {
  return Array.isArray(value) || Object.getPrototypeOf(Object.getPrototypeOf(value) ?? Object.prototype) === null;
}

export function isTree(value: unknown, seen: Set<object>): boolean {
  if (!isObject(value) || types.isDate(value)) return true;
  if (seen.has(value)) return false;
  seen.add(value);
  if (!isPlain(value)) return ArrayBuffer.isView(value);
  const parts = Object.values(value);
  return (!Array.isArray(value) || parts.length === value.length) && parts.every((part) => isTree(part, seen));
}

/** Freezes a tree, unless it has a typed array, which cannot be frozen. Returns whether it has. */
export function freeze(tree: unknown): boolean {
  if (hasView(tree)) return false;
  const freezeAll = (value: unknown): void => {
    if (types.isDate(value)) Object.defineProperties(value, NO_SETTERS);
    if (isObject(value)) Object.values(Object.freeze(value)).forEach(freezeAll);
  };
  freezeAll(tree);
  return true;
}

function hasView(value: unknown): boolean {
  return isObject(value) && (ArrayBuffer.isView(value) || Object.values(value).some(hasView));
}

/** Copying a tree is several times faster than parsing it. */
export function copyOf(tree: unknown): unknown {
  if (!isObject(tree)) return tree;
  if (Array.isArray(tree)) {
    const copy = tree.slice() as unknown[];
    for (let i = 0; i < copy.length; i++) if (isObject(copy[i])) copy[i] = copyOf(copy[i]);
    return copy;
  }
  if (ArrayBuffer.isView(tree)) return copyOfView(tree);
  if (typeof tree['getTime'] === 'function') return new Date((tree as unknown as Date).getTime());
  const copy = { ...tree };
  for (const name in tree) {
    const part = tree[name];
    if (isObject(part)) copy[name] = copyOf(part);
  }
  return copy;
}

/** The copy has a buffer of its own. */
export function copyOfView(view: ArrayBufferView): ArrayBufferView {
  const bytes = view.buffer.slice(view.byteOffset, view.byteOffset + view.byteLength);
  return Buffer.isBuffer(view)
    ? Buffer.from(bytes)
    : new (view.constructor as new (bytes: ArrayBufferLike) => ArrayBufferView)(bytes);
}

/** @param names the names of properties that are counted already, because V8 stores each once */
export function heapBytesOf(tree: unknown, names = new Set<string>()): number {
  if (typeof tree === 'string') return HEAP_BYTES.text + tree.length * (TWO_BYTES.test(tree) ? 2 : 1);
  if (!isObject(tree)) return typeof tree === 'number' && tree !== (tree | 0) ? HEAP_BYTES.fraction : 0;
  if (ArrayBuffer.isView(tree)) return HEAP_BYTES.view + tree.byteLength;
  if (!isPlain(tree)) return HEAP_BYTES.date;
  let bytes = HEAP_BYTES.object;
  for (const part of Object.values(tree)) bytes += HEAP_BYTES.part + heapBytesOf(part, names);
  for (const name of Array.isArray(tree) ? [] : Object.keys(tree)) {
    if (!names.has(name)) bytes += HEAP_BYTES.name + name.length;
    names.add(name);
  }
  return bytes;
}
