/**
 * The settings for users. `user` may occur many times in a configuration file; it is a setting so that CONFIG REWRITE
 * keeps those lines up to date.
 */
import { encodeUtf8, integer, LONG_MAX, NameSet, ofSetup, oneOf, quote, Refusal, text, type Setting } from '../../base';
import { placeOf } from './acl-file';
import { FileRoom } from './room';
import { User } from './user';

/** The words of each line, with one character per byte. */
type UserLines = readonly (readonly string[])[];

/** The lists that `parse` has made. A further line is added to such a list in place, because a copy would take quadratic time. */
const growing = new WeakMap<UserLines, { lines: (readonly string[])[]; names: NameSet; room: FileRoom }>();

const userLines: Setting<UserLines> & { readonly hasOwnLimit: true } = {
  hasOwnLimit: true,
  initial: [],
  traits: { immutable: true, sensitive: true, hidden: true, does: 'A user and its rules, as for ACL SETUSER.' },
  takesWords: true,
  parse(words, before) {
    const [name = '', ...rules] = words.map(encodeUtf8);
    if (!User.isValidName(name)) return new Refusal('a user needs a name without spaces');
    const list = growing.get(before) ?? {
      lines: [...before],
      names: new NameSet(before.map(([other]) => other)),
      room: new FileRoom(),
    };
    if (list.names.has(name)) {
      return new Refusal('Duplicate user found. A user can only be defined once in config files');
    }
    const excess = list.room.refusalOf(rules);
    if (excess !== null) return new Refusal(excess);
    const user = new User(name);
    const error = user.change(rules);
    if (error !== null) {
      const reason = error.reason ?? 'Unmatched parenthesis in a selector';
      return new Refusal(`Error in user declaration '${words[0]}': ${reason} (${placeOf(error, rules)})`);
    }
    list.lines.push([name, ...rules]);
    list.names.add(name);
    list.room.take(user);
    growing.set(list.lines, list);
    return list.lines;
  },
  format: (lines) => lines.map(lineOf).join('\n'),
  lines: (lines) => lines.map((words) => ({ words: lineOf(words), forced: true })),
};

function lineOf(words: readonly string[]): string {
  return words.map((word) => (/^[!#-&(-~]+$/.test(word) ? word : quote(Buffer.from(word, 'latin1')))).join(' ');
}

export const ACCESS_SETTINGS = {
  user: ofSetup(userLines as Setting<UserLines>),
  aclfile: ofSetup(text('', { immutable: true, does: 'File of users, relative to `dir`; instead of `user` lines.' })),
  'acllog-max-len': ofSetup(integer(128, { max: LONG_MAX, does: 'How many entries ACL LOG keeps.' })),
  'acl-pubsub-default': ofSetup(
    oneOf('resetchannels', ['allchannels', 'resetchannels'], {
      does: 'Channels that a new user may use.',
    }),
  ),
};
