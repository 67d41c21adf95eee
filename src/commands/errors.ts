/**
 * Error replies about commands, greetings and arguments, which are the same on every node.
 *
 * They are in Redis' own words, because client libraries and people search for these texts. Errors about data are
 * defined in the data node, errors about routing in the proxy.
 */
import { AddressesExhausted, asBuffer, LimitReached, MemoryLimitReached } from '../base';
import type { CommandArguments } from './keys';
import { absentFamilyOf } from './modules';

export const SYNTAX_ERROR = 'ERR syntax error';
export const NOT_AN_INTEGER = 'ERR value is not an integer or out of range';
export const OUT_OF_INT32 = 'ERR value is out of range, value must between -2147483648 and 2147483647';
export const INVALID_ARGUMENTS = 'ERR Invalid arguments specified for command';
export const DB_OUT_OF_RANGE = 'ERR DB index is out of range';
export const BAD_CLIENT_NAME = 'ERR Client names cannot contain spaces, newlines or special characters.';
export const NO_AUTH = 'NOAUTH Authentication required.';
export const READ_ONLY = "READONLY You can't write against a read only replica.";
export const WRONG_PASS = 'WRONGPASS invalid username-password pair or user is disabled.';

export { LimitReached };

/** The reply to a command that has thrown this; null if that is a bug. V8 reports all its limits as a RangeError. */
export function errorReplyFor(error: unknown): string | null {
  if (error instanceof LimitReached) return error.message;
  const { code, message, name } = error as NodeJS.ErrnoException;
  if (error instanceof MemoryLimitReached || error instanceof AddressesExhausted) return `OOM ${message}`;
  const isRangeError = name === 'RangeError';
  if (
    code === 'OUT_OF_MEMORY' ||
    code === 'ERR_MEMORY_ALLOCATION_FAILED' ||
    (isRangeError && /allocation failed/.test(message))
  )
    return 'OOM the machine has no memory left for this command';
  return isRangeError || code === 'ERR_STRING_TOO_LONG'
    ? `ERR the command has exceeded a limit of Node.js: ${message}`
    : null;
}

/** The most characters of a client's input that an error quotes, and the most arguments that it considers. */
const QUOTED_MAX = 128;
const WORDS_MAX = 128;

/** The error for an unknown command; it quotes the first arguments. */
export function unknownCommand(args: CommandArguments): string {
  let preview = '';
  for (let i = 1; i < Math.min(args.argc, WORDS_MAX) && preview.length < QUOTED_MAX; i++) {
    preview += `'${quotedWord(args, i).slice(0, QUOTED_MAX - preview.length)}' `;
  }
  const name = quotedWord(args, 0);
  return `ERR unknown command '${name}', with args beginning with: ${preview}${absenceOf(name) ?? ''}`;
}

export function unknownCommandInScript(args: CommandArguments): string {
  const name = quotedWord(args, 0);
  const absence = absenceOf(name);
  return `ERR Unknown Redis command called from script${absence === null ? '' : `: unknown command '${name}' ${absence}`}`;
}

/** These words follow the whole text of Redis, by which clients find out that a feature is missing. */
function absenceOf(command: string): string | null {
  const family = absentFamilyOf(command);
  return family === null ? null : `(slotcache does not have ${family})`;
}

/** The error for an unknown subcommand of `container`. */
export function unknownSubcommand(args: CommandArguments, container: string): string {
  return `ERR unknown subcommand '${quotedWord(args, 1)}'. Try ${container} HELP.`;
}

/** The error of commands for which Redis checks the subcommand and the number of arguments together. */
export function unknownSubcommandOrArity(args: CommandArguments, container: string): string {
  return `ERR unknown subcommand or wrong number of arguments for '${quotedWord(args, 1)}'. Try ${container} HELP.`;
}

/** `name` is spelled as in replies: 'get', 'client|id'. */
export function wrongArity(name: string): string {
  return `ERR wrong number of arguments for '${name}' command`;
}

/** The beginning of an argument as text for an error reply. A NUL ends it, as in Redis. */
function quotedWord({ buffer, starts, ends }: CommandArguments, i: number): string {
  const bytes = buffer.subarray(starts[i], Math.min(ends[i], starts[i] + QUOTED_MAX));
  const nul = bytes.indexOf(0);
  return asBuffer(nul < 0 ? bytes : bytes.subarray(0, nul)).toString();
}
