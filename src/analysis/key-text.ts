/**
 * Keys as text for people.
 */
import { asBuffer } from '../base';

/** What looks like a character of UTF-8, or any single byte that is a backslash or not printable ASCII. */
const SPECIAL = /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[^ -[\]-~]/g;
const INVISIBLE = /[\p{C}\p{Z}\ufffd]/u;

export function keyText(bytes: Uint8Array): string {
  return asBuffer(bytes)
    .toString('latin1')
    .replace(SPECIAL, (found) => {
      if (found === '\\') return '\\\\';
      const encoded = Buffer.from(found, 'latin1');
      const character = encoded.toString();
      return INVISIBLE.test(character) ? encoded.toString('hex').replace(/../g, '\\x$&') : character;
    });
}
