/**
 * Advice on lines of a configuration. The reason for a refusal is in Redis' words, because programs compare them, and
 * often does not name the mistake. The advice is a further line that does.
 *
 * Some mistakes make a valid line. Such a line keeps the meaning that it has in Redis, and gets a warning.
 */
import { BAD_DIRECTIVE } from './settings';
import { shownWord } from './typed';

const OWN_LINE = 'A comment needs a line of its own';
const SIZE_FORM = 'A size is one word, such as 512mb, 1.5gb or 512Mi';
/** Flags of redis-cli and of other servers. */
const USUAL_NAMES = new Map([
  ['p', 'port'],
  ['a', 'requirepass'],
  ['password', 'requirepass'],
  ['host', 'bind'],
  ['servers', 'config-servers'],
]);

/** @param names all settings of the program */
export function adviceOn(line: string, reason: string, isFlag: boolean, names: readonly string[]): string | null {
  const [name] = line.split(/[\s=:]/, 1);
  if (reason === BAD_DIRECTIVE && name.toLowerCase() !== 'include') return adviceOnName(name, isFlag, names);
  if (!isFlag && /\s#/.test(line)) return OWN_LINE;
  if (/^\S+\s+"?=/.test(line)) return `Write '${name} value', without =`;
  if (reason.includes('must be a memory') || /\d"?\s+"?[kmg]i?b?"?$/i.test(line)) return SIZE_FORM;
  if (/^(replica|slave)of$/i.test(name)) return `Write '${name} host port', with a blank before the port`;
  return null;
}

function adviceOnName(name: string, isFlag: boolean, names: readonly string[]): string | null {
  const meant = similarName(name, names);
  if (!isFlag) return meant === undefined ? null : `Did you mean '${meant} value'?`;
  const flag = shownWord(name.startsWith('-') ? name : `--${name}`);
  const remedy = meant === undefined ? 'Flags are --name value; --help lists them' : `Did you mean --${meant}?`;
  return `The command line has the unknown flag ${flag}. ${remedy}`;
}

/** Finds a name that differs in its hyphens, or by one letter that is wrong, missing, added or out of place. */
export function similarName(given: string, names: readonly string[]): string | undefined {
  const lettersOf = (name: string): string => name.slice(0, 100).toLowerCase().replace(/[-_]/g, '');
  const shortened = (word: string): string[] => [
    word,
    ...Array.from(word, (_, i) => word.slice(0, i) + word.slice(i + 1)),
  ];
  const letters = lettersOf(given);
  const near = new Set(shortened(letters));
  return (
    names.find((name) => lettersOf(name) === letters || name === USUAL_NAMES.get(letters)) ??
    names.find((name) => shortened(lettersOf(name)).some((word) => near.has(word)))
  );
}

/** Says why a valid line may not mean what its author wanted; else null. */
export function doubtAbout(line: string, isSize: boolean): string | null {
  if (line.startsWith('#')) return null;
  if (isSize && !/^\S*\s.*(\d|auto)/is.test(line)) return `'${line}' has no number, and means 0. ${SIZE_FORM}`;
  return /^[^"']*\s#\s/.test(line) ? `The # and the words after it are taken as values. ${OWN_LINE}` : null;
}
