/**
 * Lets `toEqual` accept equal buffers and typed arrays at the speed of memcmp. By itself it compares them element by
 * element, which takes seconds for a megabyte. It still judges everything whose bytes differ, and prints the difference.
 */
import { expect } from 'vitest';

const bytesOf = (view: ArrayBufferView) => Buffer.from(view.buffer, view.byteOffset, view.byteLength);

function haveEqualBytes(a: unknown, b: unknown): true | undefined {
  if (!ArrayBuffer.isView(a) || !ArrayBuffer.isView(b) || a.constructor !== b.constructor) return undefined;
  // An empty view may have lost its memory, and cannot be read then.
  return a.byteLength > 0 && a.byteLength === b.byteLength && bytesOf(a).equals(bytesOf(b)) ? true : undefined;
}

// This file runs before each test file, but the testers of a shared process stay.
const IS_ADDED = Symbol.for('slotcache.equal-bytes');
if (!(IS_ADDED in globalThis)) expect.addEqualityTesters([haveEqualBytes]);
Reflect.set(globalThis, IS_ADDED, true);
