/**
 * The words of a command as SLOWLOG and MONITOR show them: shortened, and without passwords.
 */
import { stringOfBytes } from '../../base';
import type { CommandArguments, CommandSpec } from '../../commands';
import type { ServerSettings } from '../settings';

const REDACTED = '(redacted)';

export interface WordLimits {
  readonly words: number;
  readonly bytesPerWord: number;
}

/** One character per byte. */
export function shownWords(
  spec: CommandSpec,
  args: CommandArguments,
  limits: WordLimits,
  settings: ServerSettings,
): string[] {
  const { argc, buffer, starts, ends } = args;
  const words = Array.from({ length: argc > limits.words ? limits.words - 1 : argc }, (_, i) => {
    const end = Math.min(ends[i], starts[i] + limits.bytesPerWord);
    return stringOfBytes(buffer, starts[i], end) + (end < ends[i] ? `... (${ends[i] - end} more bytes)` : '');
  });
  const shown = words.map((word, i) => (isSecret(spec, words, i, settings) ? REDACTED : word));
  return words.length < argc ? [...shown, `... (${argc - words.length} more arguments)`] : shown;
}

function isSecret({ name }: CommandSpec, words: readonly string[], i: number, settings: ServerSettings): boolean {
  switch (name) {
    case 'AUTH':
      return i > 0;
    case 'HELLO':
      return i > 1 && [words[i - 1], words[i - 2]].some((word) => word.toLowerCase() === 'auth');
    case 'ACL SETUSER':
      return i > 1;
    case 'CONFIG SET':
      return i > 2 && settings.isSensitive(words[i - 1]);
    default:
      return false;
  }
}
