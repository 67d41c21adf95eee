/**
 * The log of a daemon, in the format of Redis or in one of Valkey's.
 */
import { appendFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { inspect } from 'node:util';
import { CacheError, systemReason, type Log, type LogLevel } from '../../base';
import { printableLines } from '../../parts/documents';

const MONTHS = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec'];
const LEVELS: readonly LogLevel[] = ['debug', 'verbose', 'notice', 'warning'];
const LEVEL_MARKS: Readonly<Record<LogLevel, string>> = { debug: '.', verbose: '-', notice: '*', warning: '#' };

/** Returns the absolute path, which stays correct if the working directory changes. @throws CacheError BAD_SETTING */
export function openLog(path: string): string {
  try {
    appendFileSync(path, '');
    return resolve(path);
  } catch (error) {
    throw new CacheError('BAD_SETTING', `Can't open the log file: ${systemReason(error)}`);
  }
}

interface Entry {
  readonly pid: number;
  readonly role: 'primary' | 'replica';
  readonly timestamp: string;
  readonly level: LogLevel;
  readonly message: string;
}

const LINE_FORMATS = {
  /** `pid:M 22 Nov 2026 10:59:50.123 * text`. M is a master, S a replica. */
  legacy: ({ pid, role, timestamp, level, message }: Entry) =>
    `${pid}:${role === 'primary' ? 'M' : 'S'} ${timestamp} ${LEVEL_MARKS[level]} ${message}`,
  logfmt({ pid, role, timestamp, level, message }: Entry) {
    const text = JSON.stringify(message.replaceAll('"', "'").replace(/[\r\n]/g, ' '));
    return `pid=${pid} role=${role} timestamp="${timestamp}" level=${level} message=${text}`;
  },
  json: (entry: Entry) => JSON.stringify(entry),
};

const TIME_FORMATS = { legacy: legacyTime, iso8601: isoTime, milliseconds: (date: Date) => String(date.getTime()) };

/** The forms in which messages have data of users. They are found here, so that no message can forget the setting. */
const USER_DATA = new RegExp(
  [
    // Keys and commands are always escaped, and in double quotes.
    /"(?:[^"\\]|\\.)*"?/,
    // These are fields of a client's line.
    /(?<= (?:name|user)=)\S+/,
    // An error reply quotes arguments without escapes, so it is unknown where they end.
    /'(?<=: ['-]?[A-Z]{3,20} [^']{0,200}').*/,
  ]
    .map(({ source }) => source)
    .join('|'),
  'gs',
);

interface LogContext {
  readonly values: {
    readonly loglevel: LogLevel | 'nothing';
    readonly 'log-format'?: keyof typeof LINE_FORMATS;
    readonly 'log-timestamp-format'?: keyof typeof TIME_FORMATS;
    readonly 'hide-user-data-from-log'?: boolean;
  };
  readonly roleMark: () => 'M' | 'S';
  /** Whether lines go to standard output. */
  readonly usesOutput: () => boolean;
}

export function makeLog(file: string | null, { values, roleMark, usesOutput }: LogContext): Log {
  return (level, message) => {
    if (values.loglevel === 'nothing' || LEVELS.indexOf(level) < LEVELS.indexOf(values.loglevel)) return;
    const line = logLine(values, level, message, roleMark());
    if (usesOutput()) process.stdout.write(line);
    if (file === null) return;
    try {
      appendFileSync(file, line);
    } catch {
      // A full disk must not end the daemon. The line is lost.
    }
  };
}

/** One line of the log, with its line end. */
export function logLine(values: LogContext['values'], level: LogLevel, message: string, roleMark = 'M'): string {
  const shown = values['hide-user-data-from-log'] === true ? message.replace(USER_DATA, '*redacted*') : message;
  const entry: Entry = {
    pid: process.pid,
    role: roleMark === 'M' ? 'primary' : 'replica',
    timestamp: TIME_FORMATS[values['log-timestamp-format'] ?? 'legacy'](new Date()),
    level,
    // A message may have a name that a client has chosen, and logs are read in terminals.
    message: printableLines(shown),
  };
  return `${LINE_FORMATS[values['log-format'] ?? 'legacy'](entry)}\n`;
}

/** Node prints its warnings and a crash as plain lines, which a collector of structured logs cannot parse. */
export function logNodeReports(log: Log): void {
  // With --no-warnings, Node has no listener.
  if (process.listenerCount('warning') > 0)
    process.removeAllListeners('warning').on('warning', (warning) => log('warning', String(warning)));
  process.on('uncaughtException', (error) => {
    log('warning', `The process has crashed: ${inspect(error)}`);
    process.exit(1);
  });
}

const two = (value: number): string => String(value).padStart(2, '0');

/** The local time with its offset from UTC. */
function isoTime(date: Date): string {
  const minutes = -date.getTimezoneOffset();
  const offset = `${minutes < 0 ? '-' : '+'}${two(Math.floor(Math.abs(minutes) / 60))}:${two(Math.abs(minutes) % 60)}`;
  return new Date(date.getTime() + minutes * 60_000).toISOString().replace('Z', offset);
}

function legacyTime(date: Date): string {
  const time = [date.getHours(), date.getMinutes(), date.getSeconds()].map(two).join(':');
  const milliseconds = String(date.getMilliseconds()).padStart(3, '0');
  return `${two(date.getDate())} ${MONTHS[date.getMonth()]} ${date.getFullYear()} ${time}.${milliseconds}`;
}
