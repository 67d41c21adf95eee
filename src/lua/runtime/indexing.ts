/**
 * Reading and writing `table[key]`, with `__index` and `__newindex`. The usual cases are in short functions, which V8
 * inlines into compiled scripts.
 */
import { callMetamethod, metamethodOf } from './calls';
import { fail, failOnType, LuaError, READ_ONLY } from './errors';
import { VM } from './machine';
import { NATIVE_SITE, type Site } from './site';
import { chargeIfLong } from './strings';
import { Table } from './table';
import type { LuaValue, PENDING } from './values';

/** The longest chain of tables as `__index` or `__newindex`. */
const CHAIN_MAX = 100;

export function getIndex(object: LuaValue, key: LuaValue, site: Site): LuaValue | typeof PENDING {
  chargeIfLong(key);
  if (object instanceof Table) {
    const value = object.get(key);
    if (value !== undefined || object.metatable === null) return value;
  }
  return getInherited(object, key, site);
}

/** The same for a key that is a constant in the source. */
export function getField(object: LuaValue, key: string, site: Site): LuaValue | typeof PENDING {
  if (object instanceof Table) {
    const { entries } = object;
    let position = site.cachedPosition;
    if (position >= entries.length || entries[position] !== key) {
      position = object.positionOf(key);
      if (position >= 0) site.cachedPosition = position;
    }
    const value = position < 0 ? undefined : entries[position + 1];
    if (value !== undefined || object.metatable === null) return value;
  }
  return getInherited(object, key, site);
}

function getInherited(object: LuaValue, key: LuaValue, site: Site): LuaValue | typeof PENDING {
  for (let depth = 0; depth < CHAIN_MAX; depth++) {
    const handler = metamethodOf(object, '__index');
    if (typeof handler === 'function') return callMetamethod(handler, [object, key], site);
    if (handler === undefined) return object instanceof Table ? undefined : failToIndex(object, depth, site);
    const value = handler instanceof Table ? handler.get(key) : undefined;
    if (value !== undefined) return value;
    object = handler;
  }
  return fail('loop in gettable', site);
}

export function setIndex(object: LuaValue, key: LuaValue, value: LuaValue, site: Site): void | typeof PENDING {
  if (object instanceof Table && object.metatable === null) return setRaw(object, key, value, site);
  return setInherited(object, key, value, site);
}

function setInherited(object: LuaValue, key: LuaValue, value: LuaValue, site: Site): void | typeof PENDING {
  for (let depth = 0; depth < CHAIN_MAX; depth++) {
    const handler = metamethodOf(object, '__newindex');
    if (object instanceof Table) {
      checkAssignment(object, key, site);
      if (handler === undefined || object.get(key) !== undefined) return object.set(key, value);
    }
    if (handler === undefined) failToIndex(object, depth, site);
    if (typeof handler === 'function') return callMetamethod(handler, [object, key, value], site);
    object = handler;
  }
  fail('loop in settable', site);
}

export function setRaw(table: Table, key: LuaValue, value: LuaValue, site: Site = NATIVE_SITE): void {
  checkAssignment(table, key, site);
  table.set(key, value);
}

function checkAssignment({ isReadOnly }: Table, key: LuaValue, site: Site): void {
  chargeIfLong(key);
  if (!isReadOnly && key !== undefined && !Number.isNaN(key)) return;
  const message = isReadOnly ? READ_ONLY : `table index is ${key === undefined ? 'nil' : 'NaN'}`;
  throw new LuaError(site.prefix + message, site === NATIVE_SITE ? VM.site : site);
}

function failToIndex(object: LuaValue, depth: number, site: Site): never {
  failOnType('index', object, depth === 0 ? site.first : null, site);
}
