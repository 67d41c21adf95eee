/**
 * The log of a node: the file that its standard output and standard error are appended to.
 */
import { closing, KIB, MIB, type Files } from '../../base';
import { readEnd } from './state-files';

const LOG_BYTES_MAX = 8 * MIB;
const KEPT_BYTES = 2 * MIB;
const READ_BYTES_MAX = 256 * KIB;
const LEGACY_LINE = /^\d+:\w \d+ \w+ \d+ [\d:.]+ (.) (.*)$/;
/** A line in the `log-format` json or logfmt. */
const STRUCTURED_LINE = /^(?:\{"pid"|pid=).*?level\W+(\w+)\W+message(?:":|=)"(.*)"\}?$/;
const CAUSE_CHARACTERS_MAX = 1000;

export function lastLines(files: Files, path: string, count: number): string {
  const lines = wholeLines(files, path, READ_BYTES_MAX)
    .toString()
    .split(/(?<=\n)/);
  return count === 0 ? '' : lines.slice(-count).join('');
}

/** The node keeps the file open, so it is shortened in place. A line that is written at this moment may be lost. */
export function trimLog(files: Files, path: string): void {
  if ((files.size(path) ?? 0) <= LOG_BYTES_MAX) return;
  const kept = wholeLines(files, path, KEPT_BYTES);
  using file = closing(files.create(path));
  file.write(kept, 0, kept.length);
}

/** Returns in one line what a process has written after `offset`, apart from routine messages. */
export function causeInLog(files: Files, path: string, offset: number): string {
  const text = readEnd(files, path, Math.min(READ_BYTES_MAX, Math.max(0, (files.size(path) ?? 0) - offset)));
  const lines = text.toString().split('\n');
  const causes = lines.flatMap((line) => {
    const [, level = '#', message = line] = LEGACY_LINE.exec(line) ?? STRUCTURED_LINE.exec(line) ?? [];
    // A report of a bad directive repeats the line, which may have a password.
    const shown = message.replace(/^>>> '(\S+) .*/, '$1:').trim();
    return ['#', 'warning'].includes(level) && shown !== '' && !shown.startsWith('at ') ? [shown] : [];
  });
  return causes.join(' ').slice(-CAUSE_CHARACTERS_MAX) || 'its log shows no cause';
}

function wholeLines(files: Files, path: string, bytesMax: number): Buffer {
  const bytes = readEnd(files, path, bytesMax);
  return bytes.length < bytesMax ? bytes : bytes.subarray(bytes.indexOf('\n') + 1);
}
