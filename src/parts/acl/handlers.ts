/**
 * The subcommands of ACL.
 */
import { randomBytes } from 'node:crypto';
import { noHeapRoomFor, stringOfBytes } from '../../base';
import {
  categoryBit,
  categoryNames,
  commands,
  containerHelp,
  replyBulk,
  replyBulks,
  replyError,
  replyName,
  resolve,
  unknownSubcommandOrArity,
  wrongArity,
  type CommandArguments,
  type Handlers,
  type server,
} from '../../commands';
import type { ReplyWriter } from '../../resp';
import { explain, type AccessLogEntry } from './access-control';
import { ABSENT_CATEGORY } from './command-rules';
import { ONLY_AT_DATA_NODES } from './limits';
import type { Selector } from './selector';
import { User } from './user';
import type { AclHandler, Users } from './users';

const PASSWORD_BITS = 256;
const PASSWORD_BITS_MAX = 4096;
const LOG_ENTRIES_DEFAULT = 10;
const NAME_BYTES_MAX = 64 * 1024;
const RULE_BYTES_MAX = 1024 * 1024;
/** These rules need no room, so a user can always be switched off or made smaller. */
const ADDS_NOTHING = /^(?:on|off|reset[a-z]*|clearselectors|nocommands)$/i;
const FEW_WORDS = 16;
const NO_FILE =
  'ERR This Redis instance is not configured to use an ACL file. You may want to specify users via the ACL SETUSER ' +
  'command and then issue a CONFIG REWRITE (assuming you have a Redis configuration file set) in order to store users ' +
  'in the Redis configuration.';

export const aclHandlers = {
  'ACL CAT': withOneOption((call) => {
    if (call.argc === 2) return replyBulks(call.reply, categoryNames(-1));
    const name = wordAt(call.args, 2);
    const bit = categoryBit(name);
    if (bit === 0 && !ABSENT_CATEGORY.test(name))
      return replyError(call.reply, `ERR Unknown category '${name.slice(0, 128)}'`);
    const specs = commands.all.filter((spec) => (spec.categories & bit) !== 0 && !spec.name.startsWith('DEBUG '));
    replyBulks(call.reply, specs.map(replyName));
  }),

  'ACL DELUSER'(call) {
    for (const name of wordsFrom(call.args, 2))
      if (name === 'default') return call.reply.error("ERR The 'default' user cannot be removed");
    call.reply.integer(call.node.users.delete(wordsFrom(call.args, 2), call.session));
  },

  'ACL DRYRUN'(call) {
    const { argc, buffer, starts, ends } = call.args;
    const rest = (all: ArrayLike<number>): Int32Array => new Int32Array(argc - 3).map((_, i) => all[3 + i]);
    const args = { buffer, argc: argc - 3, starts: rest(starts), ends: rest(ends) };
    const [name, command] = wordsFrom(call.args, 2);
    const user = call.node.users.get(name);
    const spec = resolve(commands, args);
    if (user === undefined) return replyError(call.reply, `ERR User '${name}' not found`);
    if (spec === null || (spec.subcommands !== null && args.argc > 1))
      return replyError(call.reply, `ERR Command '${command}' not found`);
    if (args.argc < spec.argcMin || args.argc > spec.argcMax) return call.reply.error(wrongArity(replyName(spec)));
    const denial = user.denialOf(spec, args);
    if (denial === null) call.reply.ok();
    else replyBulk(call.reply, explain(user, denial, spec, args));
  },

  'ACL GENPASS': withOneOption((call) => {
    const bits = call.argc === 3 ? call.clampedInteger(2) : PASSWORD_BITS;
    if (Number.isNaN(bits)) return;
    if (bits <= 0 || bits > PASSWORD_BITS_MAX) {
      return call.reply.error(
        `ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to ${PASSWORD_BITS_MAX}`,
      );
    }
    const digits = randomBytes(Math.ceil(bits / 8)).toString('hex');
    call.reply.text(digits.slice(0, Math.ceil(bits / 4)));
  }),

  'ACL GETUSER'(call) {
    const { reply } = call;
    const user = call.node.users.get(wordAt(call.args, 2));
    if (user === undefined) return reply.null();
    const [root, ...others] = user.selectors;
    reply.map(6);
    reply.text('flags');
    reply.set(user.flags.length);
    for (const flag of user.flags) reply.text(flag);
    reply.text('passwords');
    replyBulks(reply, user.passwordHashes);
    replySelector(reply, root);
    reply.text('selectors');
    reply.array(others.length);
    for (const selector of others) {
      reply.map(3);
      replySelector(reply, selector);
    }
  },

  'ACL HELP': containerHelp,
  'ACL LIST': ({ node, reply }) => replyBulks(reply, node.users.all.map(String)),

  'ACL LOAD'({ node: { users }, reply, session }) {
    if (!users.hasFile) return reply.error(NO_FILE);
    const error = users.load(session);
    if (error === null) reply.ok();
    else
      reply.error(
        `ERR ${error} WARNING: ACL errors detected, no change to the previously active ACL rules was performed`,
      );
  },

  'ACL LOG': withOneOption((call) => {
    const { access, world } = call.node;
    if (call.argc === 3 && call.is(2, 'reset')) {
      access.log.length = 0;
      return call.reply.ok();
    }
    const count = call.argc === 3 ? call.clampedInteger(2) : LOG_ENTRIES_DEFAULT;
    if (Number.isNaN(count)) return;
    const entries = access.log.slice(0, Math.max(0, count));
    call.reply.array(entries.length);
    for (const entry of entries) replyEntry(call.reply, entry, world.clock.wallMs());
  }),

  'ACL SAVE'({ node: { users, world }, reply }) {
    if (!users.hasFile) return reply.error(NO_FILE);
    const error = users.save();
    if (error === null) return reply.ok();
    world.log('warning', `Writing ACL file for ACL SAVE: ${error}`);
    reply.error('ERR There was an error trying to save the ACLs. Please check the server logs for more information');
  },

  'ACL SETUSER'(call) {
    if (!hasRoom(call.node.users, call.args)) return call.reply.error(noHeapRoomFor('more rules of users'));
    const [name, ...rules] = wordsFrom(call.args, 2, RULE_BYTES_MAX);
    if (name.length > NAME_BYTES_MAX || rules.some(({ length }) => length > RULE_BYTES_MAX))
      return call.reply.error('ERR the name of a user may have 64 KiB, and a rule 1 MiB');
    if (!User.isValidName(name)) return call.reply.error("ERR Usernames can't contain spaces or null characters");
    if (call.node.isProxy === true && rules.some((rule) => /^(?:memory|when-full)=/i.test(rule)))
      return call.reply.error(`ERR ${ONLY_AT_DATA_NODES}`);
    const error = call.node.users.change(name, rules, call.session);
    if (error === null) call.reply.ok();
    else if (error.reason === null)
      replyError(call.reply, `ERR Unmatched parenthesis in acl selector starting at '${error.rule}'.`);
    else replyError(call.reply, `ERR Error in ACL SETUSER modifier '${error.rule}': ${error.reason}`);
  },

  'ACL USERS': ({ node, reply }) =>
    replyBulks(
      reply,
      node.users.all.map(({ name }) => name),
    ),
  'ACL WHOAMI': ({ reply, session }) => replyBulk(reply, session.user.name),
} satisfies Partial<Handlers<typeof server, AclHandler>>;

/** A word that is cut is still longer than the limit. */
function wordAt({ buffer, ends, starts }: CommandArguments, at: number, bytesMax = NAME_BYTES_MAX): string {
  return stringOfBytes(buffer, starts[at], Math.min(ends[at], starts[at] + bytesMax + 1));
}

function* wordsFrom(args: CommandArguments, first: number, bytesMax = NAME_BYTES_MAX): Generator<string> {
  for (let at = first; at < args.argc; at++) yield wordAt(args, at, bytesMax);
}

function hasRoom(users: Users, args: CommandArguments): boolean {
  if (users.hasRoomFor(args.buffer.subarray(args.starts[2], args.ends[args.argc - 1]), args.argc)) return true;
  if (args.argc > FEW_WORDS || users.get(wordAt(args, 2)) === undefined) return false;
  return [...wordsFrom(args, 3)].every((rule) => ADDS_NOTHING.test(rule));
}

function withOneOption(handler: AclHandler): AclHandler {
  return (call) => (call.argc > 3 ? call.reply.error(unknownSubcommandOrArity(call.args, 'ACL')) : handler(call));
}

function replySelector(reply: ReplyWriter, selector: Selector): void {
  for (const word of Object.entries(selector.describe()).flat()) replyBulk(reply, word);
}

function replyEntry(reply: ReplyWriter, entry: AccessLogEntry, nowMs: number): void {
  const { count, reason, context, object, username } = entry;
  const fields = Object.entries({
    count,
    reason,
    context,
    object,
    username,
    'age-seconds': (nowMs - entry.updatedMs) / 1000,
    'client-info': entry.clientInfo,
    'entry-id': entry.id,
    'timestamp-created': entry.createdMs,
    'timestamp-last-updated': entry.updatedMs,
  });
  reply.map(fields.length);
  for (const [name, value] of fields) {
    reply.text(name);
    if (typeof value === 'string') replyBulk(reply, value);
    else if (name === 'age-seconds') reply.double(value);
    else reply.integer(value);
  }
}
