/**
 * Reads a command as a slow log has it: as texts, of which the long ones are cut and the last ones may be left out.
 */
import { ascii } from '../base';
import { commands } from './catalogue';
import { FLAG_READONLY, FLAG_RUNS_SCRIPT } from './flags';
import { KeyPositions } from './keys';
import { findKeys, resolve, type CommandSpec } from './table';

const MORE_ARGUMENTS = /^\.\.\. \(\d+ more arguments\)$/;
const SHOWN_CHARS_MAX = 200;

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
