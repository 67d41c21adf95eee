/**
 * Reads a command as a slow log has it: as texts, of which the long ones are cut and the last ones may be left out.
 */
import { ascii } from '../base';
import { commands } from './catalogue';
import { KeyPositions } from './keys';
import { findKeys, resolve } from './table';

const MORE_ARGUMENTS = /^\.\.\. \(\d+ more arguments\)$/;

/** `key` is the first one, or '' if there is none. An unknown command has its first word as its name. */
export function nameAndKeyIn(words: readonly string[]): { name: string; key: string } {
  let end = 0;
  const ends = words.map(({ length }) => (end += length));
  const args = { buffer: ascii(words.join('')), starts: [0, ...ends], ends, argc: words.length };
  const spec = resolve(commands, args);
  if (spec === null) return { name: words[0].toUpperCase(), key: '' };
  const keys = new KeyPositions();
  const word = args.argc >= spec.argcMin && findKeys(spec, args, keys) > 0 ? words[keys.positions[0]] : '';
  return { name: spec.name, key: MORE_ARGUMENTS.test(word) ? '' : word };
}
