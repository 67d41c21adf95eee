/**
 * The words of a command as SLOWLOG and MONITOR show them: shortened, and without passwords.
 */
import { quote, stringOfBytes, type Settings, type World } from '../../base';
import type { CommandArguments, CommandSpec } from '../../commands';

const REDACTED = '(redacted)';
const MONITOR_LIMITS = { words: 1024, bytesPerWord: 16 * 1024 };
/** The words of a longer command are cut so that about so many bytes remain. */
const MONITOR_BYTES_MAX = 1024 * 1024;

export interface WordLimits {
  readonly words: number;
  readonly bytesPerWord: number;
}

/** The text has one character per byte. */
export function shownWords(
  spec: CommandSpec,
  args: CommandArguments,
  limits: WordLimits,
  settings: Pick<Settings, 'isSensitive'>,
): string[] {
  const { argc, buffer, starts, ends } = args;
  const words = Array.from({ length: argc > limits.words ? limits.words - 1 : argc }, (_, i) => {
    const end = Math.min(ends[i], starts[i] + limits.bytesPerWord);
    return stringOfBytes(buffer, starts[i], end) + (end < ends[i] ? `... (${ends[i] - end} more bytes)` : '');
  });
  const shown = words.map((word, i) => (isSecret(spec, words, i, settings) ? REDACTED : word));
  return words.length < argc ? [...shown, `... (${argc - words.length} more arguments)`] : shown;
}

/** @param origin the database and the client */
export function monitorLine(
  { settings, world }: { readonly settings: Pick<Settings, 'isSensitive'>; readonly world: World },
  origin: string,
  spec: CommandSpec,
  args: CommandArguments,
): string {
  const isLong = args.ends[args.argc - 1] - args.starts[0] > MONITOR_BYTES_MAX;
  const share = isLong ? Math.floor(MONITOR_BYTES_MAX / Math.min(args.argc, MONITOR_LIMITS.words)) : Infinity;
  const limits = { ...MONITOR_LIMITS, bytesPerWord: Math.min(MONITOR_LIMITS.bytesPerWord, share) };
  const words = shownWords(spec, args, limits, settings).map((word) => quote(Buffer.from(word, 'latin1')));
  return `${(world.clock.wallMs() / 1000).toFixed(6)} [${origin}] ${words.join(' ')}`;
}

function isSecret(
  { name }: CommandSpec,
  words: readonly string[],
  i: number,
  settings: Pick<Settings, 'isSensitive'>,
): boolean {
  switch (name) {
    case 'AUTH':
      return i > 0;
    case 'HELLO':
      return i > 1 && [words[i - 1], words[i - 2]].some((word) => word.toLowerCase() === 'auth');
    case 'MIGRATE':
      return i > 6 && (/^auth2?$/i.test(words[i - 1]) || /^auth2$/i.test(words[i - 2]));
    case 'ACL SETUSER':
      return i > 1;
    case 'CONFIG SET':
      return i > 2 && settings.isSensitive(words[i - 1]);
    default:
      return false;
  }
}
