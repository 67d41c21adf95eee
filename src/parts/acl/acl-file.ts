/**
 * Reads an ACL file: one line `user <name> <rule> …` for each user. A # at the beginning of a line or as a word of its
 * own begins a comment.
 *
 * As in Redis, words are not quoted, and a password or a pattern may have any character. So quotes and no-break spaces
 * in a valid rule keep their meaning, and get a warning. No message shows a word that could be a password.
 */
import { asBuffer, cutMessage, decodeText, linesOf, NameMap, UNKNOWN_CHARACTER } from '../../base';
import { UNKNOWN_NAME } from './command-rules';
import { FileRoom } from './room';
import { User, type RuleError } from './user';

/** The text has one character per byte. A lone 0xa0 is the no-break space of legacy code pages. */
const INVISIBLE = /\xc2\xa0|\xe2\x80[\x8b\xaf]|(?<![\x80-\xff])\xa0/;
const QUOTED = /^(?:[>~&]|%\w+~)?(?:["']|\xe2\x80[\x98-\x9e])/;
const RETYPE = 'has a no-break or invisible space: type it again in a plain text editor';
/** A file of another kind has an error in each line. */
const ERRORS_MAX = 20;

/** Returns the users, or the errors with their lines. */
export function parseAclFile(
  bytes: Uint8Array,
  path: string,
  hasAllChannels: boolean,
  warn?: (message: string) => void,
): User[] | string {
  const text = decodeText(bytes);
  // Names and patterns are bytes, which ACL SAVE writes as they are. So a file that is no valid text is taken unchanged.
  const plain = text.includes(UNKNOWN_CHARACTER) ? asBuffer(bytes) : Buffer.from(text.replaceAll('\n\uFEFF', '\n'));
  const lines = linesOf(plain.toString('latin1'));
  if (typeof lines === 'string') return `${path}: ${lines}.`;
  const users = new NameMap<string, User>();
  const room = new FileRoom();
  const errors: string[] = [];
  for (const [i, line] of lines.entries()) {
    const words = line.split(/[ \t]+/).filter(Boolean);
    if (words.length === 0 || words[0].startsWith('#')) continue;
    const comment = words.indexOf('#', 2);
    // A blank after the # of a hash must not drop the password and the rules after it.
    if (comment >= 0 && !/^[0-9a-f]{64}$/i.test(words[comment + 1] ?? '')) words.length = comment;
    const excess = room.refusalOf(words);
    if (excess !== null) return `${path}:${i + 1}: ${excess}.`;
    const error = addUser(users, words, hasAllChannels);
    room.take(users.get(words[1] ?? ''));
    const doubt = doubtAbout(words);
    const reasons = [error, doubt].filter(Boolean).join('. ');
    const message = `${path}:${i + 1}: ${cutMessage(Buffer.from(reasons, 'latin1').toString())}.`;
    if (error !== null) errors.push(message);
    else if (doubt !== null) warn?.(message);
    if (errors.length === ERRORS_MAX) return `${errors.join(' ')} The further lines were not read.`;
  }
  return errors.length > 0 ? errors.join(' ') : [...users.values()];
}

function addUser(
  users: NameMap<string, User>,
  [keyword, name = '', ...rules]: string[],
  hasAllChannels: boolean,
): string | null {
  if (keyword.toLowerCase() !== 'user' || !User.isValidName(name))
    return 'should start with user keyword followed by the username';
  if (users.has(name)) return `Duplicate user '${name}' found`;
  const user = new User(name, hasAllChannels);
  users.set(name, user);
  const error = user.change(rules, hasAllChannels);
  if (error === null) return null;
  if (error.reason === UNKNOWN_NAME) return `Error in applying operation '${error.rule}': ${error.reason}`;
  if (error.reason === null) return 'Unmatched parenthesis in selector definition';
  const form = error.rule.startsWith('#')
    ? 'A comment needs a blank after its #, and a hash must have none'
    : 'Rules look like on, >password, ~pattern, &channel, +command or -@category';
  return `${error.reason} (${placeOf(error, rules)}). ${form}`;
}

/** Names a rule by its position in the line, because it may be a password that lacks its sign. */
export function placeOf({ rule }: RuleError, rules: readonly string[]): string {
  return `word ${3 + rules.findIndex((word) => word === rule || rule.startsWith(`${word} `))} of the line`;
}

function doubtAbout(words: readonly string[]): string | null {
  for (const [i, word] of words.entries()) {
    if (INVISIBLE.test(word)) return `Word ${i + 1} ${RETYPE}`;
    if (QUOTED.test(word))
      return `Word ${i + 1} has quotes, which count as part of it: write names, >password and ~pattern without them`;
  }
  return null;
}
