/**
 * The table `redis` of scripts and functions.
 */
import { createHash } from 'node:crypto';
import { decodeUtf8, type Log } from '../../../base';
import { trimLineEnds } from '../../../commands';
import { charge, NO_RESULTS, paced, Table, toNumber, toText, untilZero, type LuaValue } from '../../../lua';
import { REPL_ALL, REPL_AOF, REPL_REPLICA, type CommandBridge } from './command-bridge';
import { errorTable, raise } from './error-tables';

type Api = Record<string, LuaValue>;

const LOG_LEVELS = ['debug', 'verbose', 'notice', 'warning'] as const;
const LOG_BYTES_MAX = 64 * 1024;
const STEPS_PER_LOG = 1000;
const STEPS_PER_HASH = 100;
const WRONG_ARGUMENTS = 'ERR wrong number or type of arguments';

export function sha1Of(bytes: string): string {
  return createHash('sha1').update(bytes, 'latin1').digest('hex');
}

/** What a library may use while it is loaded, too. */
export function basicApi(log: Log, version: string): Api {
  const [major, minor, patch] = version.split('.').map(Number);
  return {
    ...Object.fromEntries(LOG_LEVELS.map((level, i) => [`LOG_${level.toUpperCase()}`, i])),
    REDIS_VERSION: version,
    REDIS_VERSION_NUM: (major << 16) | (minor << 8) | patch,
    log: (level, ...parts) => {
      if (parts.length === 0) raise('redis.log() requires two arguments or more.');
      const index = Math.trunc(toNumber(level) ?? raise('First argument must be a number (log level).'));
      log(LOG_LEVELS[index] ?? raise('Invalid debug level.'), logLineOf(parts));
      return paced(NO_RESULTS, STEPS_PER_LOG);
    },
  };
}

/** Control characters become blanks, so that a script cannot forge other lines of the log. */
function logLineOf(parts: readonly LuaValue[]): string {
  let line = '';
  for (const part of parts) {
    const text = chargedText(part);
    if (text !== undefined && line.length < LOG_BYTES_MAX) line += ` ${text.slice(0, LOG_BYTES_MAX - line.length)}`;
  }
  return decodeUtf8(line.slice(1)).replace(/\p{Cc}/gu, ' ');
}

export function commandApi(bridge: CommandBridge): Api {
  return {
    REPL_ALL,
    REPL_AOF,
    REPL_NONE: 0,
    REPL_REPLICA,
    REPL_SLAVE: REPL_REPLICA,
    acl_check_cmd: (...args) => bridge.isAllowed(args),
    call: (...args) => bridge.call(args, true),
    error_reply: (...args) => errorTable(isOneString(args) ? withErrorCode(chargedText(args[0])!) : WRONG_ARGUMENTS),
    pcall: (...args) => bridge.call(args, false),
    set_repl: (...args) => {
      const targets = onlyInteger('set_repl', args);
      if (!(targets >= 0 && targets <= REPL_ALL)) {
        raise('Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.');
      }
      bridge.propagateTo(targets);
      return NO_RESULTS;
    },
    setresp: (...args) => {
      const protocol = onlyInteger('setresp', args);
      bridge.protocol = protocol === 2 || protocol === 3 ? protocol : raise('RESP version must be 2 or 3.');
      return NO_RESULTS;
    },
    sha1hex: (...args) => {
      if (args.length !== 1) raise('wrong number of arguments');
      return paced(sha1Of(chargedText(args[0]) ?? ''), STEPS_PER_HASH);
    },
    status_reply: (...args) =>
      isOneString(args) ? new Table(undefined, ['ok', args[0]]) : errorTable(WRONG_ARGUMENTS),
  };
}

/** Only scripts have these. They do nothing, because there is no debugger and effects are always replicated. */
export const LEGACY_API: Api = { breakpoint: () => false, debug: () => NO_RESULTS, replicate_commands: () => true };

function chargedText(value: LuaValue): string | undefined {
  const text = toText(value);
  charge(text?.length ?? 0);
  return text;
}

function isOneString(args: readonly LuaValue[]): boolean {
  return args.length === 1 && typeof args[0] === 'string';
}

function onlyInteger(name: string, args: readonly LuaValue[]): number {
  return args.length === 1 ? Math.trunc(toNumber(args[0]) ?? 0) : raise(`redis.${name}() requires one argument.`);
}

/** The first of several words is the code. */
function withErrorCode(message: string): string {
  const text = untilZero(message).replace(/^-/, '');
  const blank = text.indexOf(' ');
  return `${blank < 0 ? 'ERR' : text.slice(0, blank)} ${trimLineEnds(text.slice(blank + 1))}`;
}
