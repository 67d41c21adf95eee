/**
 * The command line that does the same as an action, and the values of an action that do the same as a command line.
 */
import { shellWord } from '../../src/parts/documents';
import { IS_SINGLE } from '../core/mode';
import { linesOf, wordsOf, type Action, type Field, type Values } from './action';

/** A plain character, an escaped quote, or a text in one of the three kinds of quotes. */
const WORD_PART = /[\w@%+=:,./-]|\\'|'[^']*'|"[^"]*"|\$'(?:[^'\\]|\\x[\da-f]{2})*'/g;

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
  if (kind === 'flag') return [`--${value}`];
  return words.flatMap((word) => (word.startsWith('-') ? [`--${name}=${word}`] : [`--${name}`, word]));
}

/**
 * Reads the options of a command that slotcache has printed. Returns null if the action lacks a field for one of them,
 * because it would then do something else than the command.
 */
export function valuesOfCommand({ fields, verb }: Action, line: string): Values | null {
  const start = `slotcache ${verb} `;
  const words = line.startsWith(start) ? shellWords(line.slice(start.length)) : null;
  if (words === null) return null;
  const values: Record<string, string> = {};
  while (words.length > 0) {
    const [, given, attached] = /^--([\w-]+)(?:=(.*))?$/s.exec(words.shift()!) ?? [];
    const field = fields.find(({ choices, kind, name, place }) =>
      kind === 'flag' ? choices?.includes(given) : place === 'option' && name === given,
    );
    if (field === undefined) return null;
    const value = field.kind === 'check' ? 'yes' : field.kind === 'flag' ? given : (attached ?? words.shift());
    if (value === undefined) return null;
    values[field.name] = value;
  }
  return values;
}

/** The reverse of `shellWord`, for several words. Null if the text has anything that it does not write. */
function shellWords(text: string): string[] | null {
  const words = text.match(new RegExp(`(?:${WORD_PART.source})+`, 'g')) ?? [];
  return words.join(' ') === text ? words.map((word) => word.replace(WORD_PART, unquoted)) : null;
}

function unquoted(part: string): string {
  if (part.startsWith('$')) return part.slice(2, -1).replace(/(?:\\x..)+/g, textOfBytes);
  return /^['"]/.test(part) ? part.slice(1, -1) : part.at(-1)!;
}

function textOfBytes(escapes: string): string {
  const bytes = Uint8Array.from(escapes.split('\\x').slice(1), (hex) => parseInt(hex, 16));
  return new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes);
}
