/**
 * The limits of the files that users hand to a program. docs/reference/daemons.md states them.
 *
 * They are far above what people write. Their purpose is that a wrong path, such as that of a dump or of /dev/zero, is
 * refused at once and by name. CONFIG REWRITE and ACL SAVE check them too, so that they never write what a start refuses.
 */
import { MIB } from '../units';
import type { Setting } from './kinds';

export const FILE_BYTES_MAX = 64 * MIB;
export const LINES_MAX = 1_000_000;
/** A line has a whole user, and one rule may have 1 MiB. */
const LINE_CHARS_MAX = 4 * MIB;
/** Each line of a setting whose lines add up copies the list so far. */
const LIST_WORDS_MAX = 10_000;
const SHOWN_CHARS_MAX = 1000;

/** Returns the lines of a text, or the limit that it exceeds, as a sentence that begins with "it". */
export function linesOf(text: string): string[] | string {
  const lines = text.split(/\r\n?|\n/, LINES_MAX + 2);
  if (lines.length - Number(lines.at(-1) === '') > LINES_MAX) return `it has more than ${LINES_MAX} lines`;
  const tooLong = lines.findIndex(({ length }) => length > LINE_CHARS_MAX);
  return tooLong < 0 ? lines : `it has more than ${LINE_CHARS_MAX / MIB} MiB in line ${tooLong + 1}`;
}

/** Counts the words of the settings that take lists, except those that declare `hasOwnLimit`. */
export class ListWords {
  private readonly counts = new Map<string, number>();

  /** Returns why the setting cannot have these words too, or null. */
  add(name: string, setting: Setting<unknown>, words: string): string | null {
    if (!setting.takesWords || 'hasOwnLimit' in setting) return null;
    const count = (this.counts.get(name) ?? 0) + words.split(/[\s,]+/, LIST_WORDS_MAX + 1).length;
    this.counts.set(name, count);
    return count > LIST_WORDS_MAX ? `${name} has more than ${LIST_WORDS_MAX} words` : null;
  }
}

/** Cuts a message that may quote its input. */
export function cutMessage(text: string): string {
  return text.length > SHOWN_CHARS_MAX ? `${text.slice(0, SHOWN_CHARS_MAX)}…` : text;
}
