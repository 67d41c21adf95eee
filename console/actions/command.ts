/**
 * The command line that does the same as an action, and the values of an action that do the same as a command line.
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
  const part = /[\w@%+=:,./-]+|'([^']*)'|"([^"]*)"|\\(')/g;
  const words = text.match(/(?:[\w@%+=:,./-]|'[^']*'|"[^"]*"|\\')+/g) ?? [];
  if (words.join(' ') !== text) return null;
  return words.map((word) =>
    word.replace(part, (bare, single?: string, double?: string, quote?: string) => single ?? double ?? quote ?? bare),
  );
}
