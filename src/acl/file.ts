/**
 * Reads an ACL file: one line `user <name> <rule> …` for each user. Words are not quoted.
 */
import { asBuffer, decodeText, encodingOf } from '../base';
import { UNKNOWN_NAME } from './command-rules';
import { User } from './user';

/** Returns the users, or the errors with their lines. No error quotes a rule that could be a password. */
export function parseAclFile(bytes: Uint8Array, path: string, hasAllChannels: boolean): User[] | string {
  const text = (encodingOf(bytes) === 'legacy' ? asBuffer(bytes) : Buffer.from(decodeText(bytes))).toString('latin1');
  const users = new Map<string, User>();
  const errors: string[] = [];
  for (const [i, line] of text.split(/\r\n?|\n/).entries()) {
    const words = line.split(/[ \t]+/).filter(Boolean);
    const error = words.length === 0 || words[0].startsWith('#') ? null : addUser(users, words, hasAllChannels);
    if (error !== null) errors.push(`${path}:${i + 1}: ${Buffer.from(error, 'latin1').toString()}.`);
  }
  return errors.length > 0 ? errors.join(' ') : [...users.values()];
}

function addUser(
  users: Map<string, User>,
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
  return error.reason ?? 'Unmatched parenthesis in selector definition';
}
