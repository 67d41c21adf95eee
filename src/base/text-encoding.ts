/**
 * Decodes the text files of users as the Encoding Standard says: as UTF-8, unless a byte-order mark names UTF-16.
 */
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js';
import { CacheError } from './errors';

/** The character that stands for bytes that are not UTF-8. Callers refuse it where the text matters. */
export const UNKNOWN_CHARACTER = '\uFFFD';

/** Returns the text without its byte-order mark. @throws CacheError BAD_SETTING if it has a zero character */
export function decodeText(bytes: Uint8Array): string {
  const text = legacyHookDecode(bytes);
  if (!text.includes('\0')) return text;
  throw new CacheError(
    'BAD_SETTING',
    'the text has zero bytes, like UTF-16 without a byte-order mark: save it as UTF-8',
  );
}
