/**
 * Values as people type them: sizes and lists in the notation of other programs, and URLs that have a password.
 */
import { isEmptyList, parseMemory, words, type Setting } from './kinds';

/**
 * Converts a size that Redis does not know, such as `1.5gb`, `512Mi` or `2GiB`, to whole bytes with the unit `b`.
 * Returns other words unchanged.
 */
export function inRedisUnits(word: string): string {
  const parts = /^(\d{1,20})(?:\.(\d{1,20}))?([kmg])(i?b?)$/i.exec(word);
  if (parts === null || parseMemory(word) !== null) return word;
  const [, whole, fraction = '', prefix, binary] = parts;
  return `${parseMemory(`${whole}${fraction}${prefix}${binary && 'b'}`)! / 10n ** BigInt(fraction.length)}b`;
}

/** The items of a list whose separators are commas, blanks or both. */
export function listItems(given: readonly string[]): string[] {
  return given.flatMap((word) => word.split(/[\s,]+/)).filter(Boolean);
}

/** Like `words`, for items that have no commas, such as addresses. Commas separate them too. */
export function commaList(...[initial, traits]: Parameters<typeof words>): Setting<readonly string[]> {
  const setting = words(initial, traits);
  return {
    ...setting,
    parse(given, before, repeated) {
      const items = listItems(given);
      // A template with empty variables leaves only commas, which must not pass for an empty list.
      return setting.parse(isEmptyList(items) ? given : items, before, repeated);
    },
  };
}

/** Hides `user:password@` in a message, with or without a scheme before it. */
export function withoutCredentials(text: string): string {
  // Each pattern gets only text that ends with an @. Otherwise it would search to the end from each colon.
  const hiding = (pattern: RegExp, shown: string) => (part: string) => {
    const end = part.lastIndexOf('@') + 1;
    return part.slice(0, end).replace(pattern, shown) + part.slice(end);
  };
  return text
    .replace(/.+/g, hiding(/:\/\/.*@/, '://***@'))
    .replace(/\S+/g, hiding(/(?<=^|['"])[^'"@:]*:(?!\/\/).*@/, '***@'));
}

/** Quotes a word that was refused, cut and without a password. */
export function shownWord(word: string): string {
  const isTooLong = word.length > 1000;
  return isTooLong
    ? 'a very long word'
    : `'${withoutCredentials(word)
        .slice(0, 100)
        .replace(/[^ -~]/g, '?')}'`;
}
