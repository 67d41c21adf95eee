/**
 * Turns bytes from a node, such as a key, into text that is safe on a page and in a terminal.
 */
import { isUtf8 } from 'node:buffer';

const CHARACTERS_MAX = 200;
/** Control characters, marks that change the direction of text, and other characters that cannot be seen. */
const UNPRINTABLE = /(?! )[\p{C}\p{Z}\\]/gu;
const NOT_ASCII = /[^ -[\]-~]/g;

/**
 * UTF-8 stays readable. Other bytes are written as `\xff`, and a backslash is doubled.
 * @param bytes one character per byte
 * @param isCut the node has left out the end
 */
export function shownText(bytes: string, isCut = false): string {
  const buffer = Buffer.from(bytes, 'latin1');
  // A cut may have divided the last character.
  const whole = (isCut ? [0, 1, 2, 3] : [0]).map((less) => buffer.subarray(0, buffer.length - less)).find(isUtf8);
  const characters = Array.from(whole?.toString() ?? bytes);
  const kept = characters.slice(0, CHARACTERS_MAX).join('');
  const text = whole
    ? kept.replace(UNPRINTABLE, (character) => escaped(Buffer.from(character)))
    : kept.replace(NOT_ASCII, (character) => escaped(Buffer.from(character, 'latin1')));
  return isCut || characters.length > CHARACTERS_MAX ? `${text}…` : text;
}

function escaped(bytes: Buffer): string {
  return bytes.toString('hex').replace(/../g, (hex) => (hex === '5c' ? '\\\\' : `\\x${hex}`));
}
