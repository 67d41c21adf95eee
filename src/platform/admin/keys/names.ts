/**
 * Names of keys are bytes, and the API has text. UTF-8 stands for itself, `\xff` for one byte, and `\\` for a backslash.
 * So each name that is shown can be typed or pasted. The empty name is written as `""`.
 */
import * as v from 'valibot';
import { escapedText, keyText } from '../../analysis';
import { encodeUtf8 } from '../../../base';
import { DATABASES_WITH_MODE_MAX } from '../../../slots';
import { wholeNumber } from '../api/inputs';

export const NAME_BYTES_MAX = 4096;
/** A byte takes up to four characters. */
const CHARACTERS_MAX = 4 * NAME_BYTES_MAX;
const EMPTY_NAME = '""';
const ESCAPE = /\\(?:x([\da-fA-F]{2})|([\\*?[\]^-]))/g;
/** Forms drop blanks at both ends, and the other two would look like a cut name and the empty name. */
const AMBIGUOUS = /^ | $|…$|^"(?="$)/g;

export const KEY_TEXT = v.pipe(
  v.string('must be text'),
  v.nonEmpty(`must not be empty; the empty name is ${EMPTY_NAME}`),
  v.maxLength(CHARACTERS_MAX, `must have at most ${CHARACTERS_MAX} characters`),
  v.check((text) => !text.replace(ESCAPE, '').includes('\\'), 'must have a backslash as \\\\, and a byte as \\xff'),
);
export const DATABASE = wholeNumber(0, DATABASES_WITH_MODE_MAX - 1);
export const KEY_FIELDS = { key: KEY_TEXT, database: v.optional(DATABASE, 0) };

export function nameText(name: Buffer): string {
  if (name.length > NAME_BYTES_MAX) return keyText(name);
  const asBytes = (found: string): string => Buffer.from(found).toString('hex').replace(/../g, '\\x$&');
  return escapedText(name.toString('latin1'), false).replace(AMBIGUOUS, asBytes) || EMPTY_NAME;
}

export function nameOf(text: string): Buffer {
  return unescaped(text === EMPTY_NAME ? '' : text, '');
}

/** Returns the pattern for SCAN, in which an escaped byte matches only itself; null if the text has no wildcard. */
export function globOf(text: string): Buffer | null {
  return /[*?[]/.test(text.replace(ESCAPE, '')) ? unescaped(text, '\\') : null;
}

function unescaped(text: string, quote: string): Buffer {
  const bytes = encodeUtf8(text).replace(ESCAPE, (_, hex: string, character?: string) => {
    const byte = character ?? String.fromCharCode(parseInt(hex, 16));
    // Other bytes stay unquoted, because a quoted one cannot begin a range such as [\x00-\x1f].
    return '\\*?[]^-'.includes(byte) ? quote + byte : byte;
  });
  return Buffer.from(bytes, 'latin1');
}
