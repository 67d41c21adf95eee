/**
 * Byte strings: strings with one character per byte. Lua uses them, and so do names that are keys of a Map.
 */

/** Node keeps longer strings outside the heap, where the memory limit of scripts would not see them. */
export const HEAP_STRING_MAX = 512 * 1024;
/** Up to this length, V8 makes no string that refers to others, and a loop is faster than a call into Node. */
const FLAT_STRING_MAX = 12;
/** Up to this length, which most keys have, a loop writes a string faster than Node does (measured, Node 26). */
const WRITTEN_IN_LOOP_MAX = 32;

/** What `toString` and `write` of a Buffer call for this encoding. They take any Uint8Array. */
const LATIN1 = Buffer.prototype as {
  latin1Slice(this: Uint8Array, start: number, end: number): string;
  latin1Write(this: Uint8Array, text: string, at: number, length: number): number;
};

const { fromCharCode } = String;

/**
 * `text.charCodeAt(at)`. V8 has many kinds of strings, and scripts produce all of them. So the lookup of the method
 * would be megamorphic, which makes a loop three times as slow (measured, Node 20).
 */
export function byteAt(text: string, at: number): number {
  return String.prototype.charCodeAt.call(text, at);
}

export function stringOfBytes(bytes: Uint8Array, start = 0, end = bytes.length): string {
  if (end - start <= FLAT_STRING_MAX) return shortStringOf(bytes, start, end);
  if (end - start <= HEAP_STRING_MAX) return LATIN1.latin1Slice.call(bytes, start, end);
  let text = '';
  for (let at = start; at < end; at += HEAP_STRING_MAX) {
    text += LATIN1.latin1Slice.call(bytes, at, Math.min(end, at + HEAP_STRING_MAX));
  }
  return text;
}

function shortStringOf(bytes: Uint8Array, at: number, end: number): string {
  let text = '';
  for (; at + 4 <= end; at += 4) text += fromCharCode(bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]);
  if (end - at === 3) return text + fromCharCode(bytes[at], bytes[at + 1], bytes[at + 2]);
  if (end - at === 2) return text + fromCharCode(bytes[at], bytes[at + 1]);
  return at === end ? text : text + fromCharCode(bytes[at]);
}

/** Writes the bytes of a string. Returns the position after them. */
export function writeString(text: string, target: Uint8Array, at: number): number {
  const { length } = text;
  if (length > WRITTEN_IN_LOOP_MAX) LATIN1.latin1Write.call(target, text, at, length);
  else for (let i = 0; i < length; i++) target[at + i] = byteAt(text, i);
  return at + length;
}

/** A copy that keeps no other string in memory, as a slice or a concatenation does in V8. */
export function flatCopy(text: string): string {
  return stringOfBytes(Buffer.from(text, 'latin1'));
}

/** The UTF-8 encoding of a text, as a byte string. */
export function encodeUtf8(text: string): string {
  return stringOfBytes(Buffer.from(text));
}

export function decodeUtf8(bytes: string): string {
  return Buffer.from(bytes, 'latin1').toString();
}
