/**
 * Keys as text for people.
 */
import { asBuffer } from '../../base';

const BYTES_MAX = 200;
/** What looks like a character of UTF-8, or any single byte that is a backslash or not printable ASCII. */
const SPECIAL = /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[^ -[\]-~]/g;
const CUT_CHARACTER = /([\xc2-\xf4]|[\xe0-\xf4][\x80-\xbf]|[\xf0-\xf4][\x80-\xbf]{2})$/;
const INVISIBLE = /[\p{C}\p{Z}\ufffd]/u;

/**
 * UTF-8 stays readable. Other bytes are written as `\xff`, a backslash is doubled, and a long key ends with `…`.
 * @param isCut the end was left out already
 */
export function keyText(bytes: Uint8Array, isCut = false): string {
  return escapedText(asBuffer(bytes).toString('latin1', 0, BYTES_MAX), isCut || bytes.length > BYTES_MAX);
}

/** Like `keyText`, but for any length. @param bytes one character per byte */
export function escapedText(bytes: string, isCut: boolean): string {
  return isCut ? `${escaped(bytes.replace(CUT_CHARACTER, ''))}…` : escaped(bytes);
}

function escaped(bytes: string): string {
  return bytes.replace(SPECIAL, (found) => {
    if (found === '\\') return '\\\\';
    const encoded = Buffer.from(found, 'latin1');
    const character = encoded.toString();
    return INVISIBLE.test(character) ? encoded.toString('hex').replace(/../g, '\\x$&') : character;
  });
}
