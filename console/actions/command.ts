/**
 * The command line that does the same as an action.
 */
import { shellWord } from '../../src/parts/documents';
import { IS_SINGLE } from '../core/mode';
import { linesOf, wordsOf, type Action, type Field, type Values } from './action';

/** For a POSIX shell, in which every value stays one word. */
export function commandLine({ fields, flags = [], verb }: Action, values: Values): string {
  const wordsAt = (place: Field['place']): string[] =>
    fields.filter((field) => field.place === place).flatMap((field) => wordsOfField(field, values[field.name]));
  const [args, options] = [wordsAt('argument'), [...flags, ...wordsAt('option')]];
  for (const { hasFlag, name } of fields) if (hasFlag && values[name]) options.push(`--${name}`);
  // Otherwise the parser would take such an argument for an option.
  const rest = args.some((word) => word.startsWith('-')) ? [...options, '--', ...args] : [...args, ...options];
  return ['slotcache', ...(IS_SINGLE ? [] : wordsAt('cluster')), ...verb.split(' '), ...rest].map(shellWord).join(' ');
}

function wordsOfField({ isRequired, kind, name, place }: Field, value: string): string[] {
  if (value === '' && isRequired !== true) return [];
  // The command is shown and copied, so it must not have the password of a URL.
  const text = value.replace(/(:\/\/(?:[^:@]*:)?).*@/s, '$1PASSWORD@') || name.toUpperCase();
  const words = kind === 'words' ? wordsOf(text) : kind === 'lines' ? linesOf(text) : [text];
  if (place === 'argument') return words;
  if (kind === 'check') return [`--${name}`];
  return words.flatMap((word) => (word.startsWith('-') ? [`--${name}=${word}`] : [`--${name}`, word]));
}
