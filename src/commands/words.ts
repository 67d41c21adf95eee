/**
 * Reads a command that is given as words. A slow log has it so, but cuts the long ones, and may leave the last ones out.
 */
import { ascii, demand, stringOfBytes } from '../base';
import { commands } from './catalogue';
import { FLAG_READONLY, FLAG_RUNS_SCRIPT } from './flags';
import { KeyPositions } from './keys';
import { findKeys, resolve, type CommandSpec } from './table';

const MORE_ARGUMENTS = /^\.\.\. \(\d+ more arguments\)$/;
const SHOWN_CHARS_MAX = 200;
const DECIDING_BYTES_MAX = 64;

/**
 * Returns the words of a command that are keys, also for scripts, XREAD and others whose keys have no fixed places. A command that
 * is unknown or malformed has none.
 * @throws CacheError BAD_SETTING unless it gets an array
 * @example
 * keysOfCommand(['EVAL', 'return 1', 2, 'a', 'b', 'argument']); // ['a', 'b']
 */
export function keysOfCommand<Word extends string | number | bigint | Uint8Array>(words: readonly Word[]): Word[] {
  demand(Array.isArray(words as unknown), "keysOfCommand() takes the words of a command, as in ['GET', 'a']");
  // Only short words decide where the keys are, so values are not copied.
  const texts = words.map((word) =>
    typeof word === 'object'
      ? stringOfBytes(word, 0, Math.min(word.length, DECIDING_BYTES_MAX))
      : String(word)
          .slice(0, DECIDING_BYTES_MAX)
          .replaceAll(/[^\0-\x7f]/g, '?'),
  );
  return words.length === 0 ? [] : parse(texts).keys.map((at) => words[at]);
}

/** `key` is the first one, or '' if there is none. An unknown command has its first word as its name. */
export function nameAndKeyIn(words: readonly string[]): { name: string; key: string } {
  const { keys, spec } = parse(words);
  const word = words[keys[0]] ?? '';
  return { name: spec?.name ?? words[0].toUpperCase(), key: MORE_ARGUMENTS.test(word) ? '' : word };
}

/**
 * The command as an operator may see it. A read keeps all its arguments, such as a pattern or a range. Any other command keeps
 * only its keys and the name of its script, and has `?` for each other word, because that may be a value or a password.
 */
export function shownCommand(words: readonly string[]): string {
  const { keys, spec } = parse(words);
  if (spec === null) return words[0].toUpperCase();
  const nameWords = spec.name.split(' ').length;
  const isRead = (spec.flags & (FLAG_READONLY | FLAG_RUNS_SCRIPT)) === FLAG_READONLY;
  const scriptAt = /^(?:EVALSHA|FCALL)/.test(spec.name) ? 1 : -1;
  const shown = words.map((word, i) => (isRead || i === scriptAt || keys.includes(i) ? word : '?'));
  const text = [spec.name, ...shown.slice(nameWords)].join(' ');
  return text.length > SHOWN_CHARS_MAX ? `${text.slice(0, SHOWN_CHARS_MAX)}…` : text;
}

/** `keys` are positions. */
function parse(words: readonly string[]): { spec: CommandSpec | null; keys: number[] } {
  let end = 0;
  const ends = words.map(({ length }) => (end += length));
  const args = { buffer: ascii(words.join('')), starts: [0, ...ends], ends, argc: words.length };
  const spec = resolve(commands, args);
  const found = new KeyPositions();
  const count = spec !== null && args.argc >= spec.argcMin ? findKeys(spec, args, found) : 0;
  return { spec, keys: Array.from({ length: count }, (_, i) => found.positions[i]) };
}
