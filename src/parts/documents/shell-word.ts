/**
 * Writes a path or a value so that it stays one word in a command that is printed for somebody to paste into bash or zsh.
 *
 * Sentences put commands into single quotes. So double quotes come first, which also suit a path on Windows.
 * The result has no character that a terminal obeys, so `printable` leaves it as it is.
 * No quotes keep a program from taking a word with a leading `-` for an option. Such a word belongs after `--`.
 */
import { printable } from './units';

export function shellWord(text: string): string {
  if (/^[\w@%+:,./-][\w@%+=:,./-]*$/.test(text)) return text;
  if (printable(text) !== text) return `$'${text.replace(/[^\w ,./:*-]/gu, escaped)}'`;
  return /["$`!]|\\(\\|$)/.test(text) ? `'${text.replaceAll("'", `'\\''`)}'` : `"${text}"`;
}

/** Quotes are written as numbers too, so that the word is harmless even in a shell that does not know `$'…'`. */
function escaped(char: string): string {
  return Array.from(new TextEncoder().encode(char), (byte) => `\\x${byte.toString(16).padStart(2, '0')}`).join('');
}
