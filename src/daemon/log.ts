import { appendFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { CacheError, systemReason, type Log, type LogLevel } from '../base';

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

interface LogContext {
  readonly values: { readonly loglevel: LogLevel | 'nothing' };
  readonly roleMark: () => 'M' | 'S';
  /** Whether lines go to standard output. */
  readonly usesOutput: () => boolean;
}

/** Writes lines in Redis' format: `pid:M 22 Nov 2026 10:59:50.123 * text`. M is a master, S a replica. */
export function makeLog(file: string | null, { values, roleMark, usesOutput }: LogContext): Log {
  return (level, message) => {
    if (values.loglevel === 'nothing' || LEVELS.indexOf(level) < LEVELS.indexOf(values.loglevel)) return;
    const line = `${process.pid}:${roleMark()} ${timestamp(new Date())} ${LEVEL_MARKS[level]} ${message}\n`;
    if (usesOutput()) process.stdout.write(line);
    if (file === null) return;
    try {
      appendFileSync(file, line);
    } catch {
      // A full disk must not end the daemon. The line is lost.
    }
  };
}

function timestamp(date: Date): string {
  const two = (value: number): string => String(value).padStart(2, '0');
  const time = [date.getHours(), date.getMinutes(), date.getSeconds()].map(two).join(':');
  const milliseconds = String(date.getMilliseconds()).padStart(3, '0');
  return `${two(date.getDate())} ${MONTHS[date.getMonth()]} ${date.getFullYear()} ${time}.${milliseconds}`;
}
