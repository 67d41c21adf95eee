/**
 * Decodes small text files as editors save them: configuration files and PEM files.
 *
 * Notepad writes UTF-8 with a byte-order mark or UTF-16, and old editors end lines with a carriage return alone. All of
 * these have the same meaning here. UTF-16 without a byte-order mark is recognised by the zero byte of its first
 * character, because these files begin with an ASCII character.
 *
 * Legacy code pages cannot be distinguished from each other. Their characters become U+FFFD, which callers refuse where
 * the text matters.
 */
import { isUtf8 } from 'node:buffer';
import { TextDecoder } from 'node:util';

/** The character that stands for bytes that are not UTF-8. */
export const UNKNOWN_CHARACTER = '\uFFFD';

/** `legacy`: an unknown 8-bit code page. */
export type TextEncodingName = 'utf-8' | 'utf-16le' | 'utf-16be' | 'legacy';

export function encodingOf(bytes: Uint8Array): TextEncodingName {
  const [first, second] = bytes;
  if (bytes.length >= 2) {
    if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'utf-16le';
    if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return 'utf-16be';
  }
  return isUtf8(bytes) ? 'utf-8' : 'legacy';
}

/** Returns the text without a byte-order mark. Lines may end with \r\n, but never with \r alone. */
export function decodeText(bytes: Uint8Array): string {
  const encoding = encodingOf(bytes);
  // Files that were joined have a byte-order mark at the beginning of each part.
  const text = new TextDecoder(encoding === 'legacy' ? 'utf-8' : encoding).decode(bytes).replaceAll('\n\uFEFF', '\n');
  return text.includes('\n') ? text : text.replaceAll('\r', '\n');
}
