/**
 * The words of a command as SLOWLOG and MONITOR show them: shortened, and without passwords. The hooks and the middleware
 * of a gateway lack the same words, because they often write logs.
 */
import { quote, stringOfBytes, type Settings, type World } from '../../base';
import type { CommandArguments, CommandSpec } from '../../commands';

export const REDACTED = '(redacted)';
const MONITOR_LIMITS = { words: 1024, bytesPerWord: 16 * 1024 };
/** The words of a longer command are cut so that about so many bytes remain. */
const MONITOR_BYTES_MAX = 1024 * 1024;

/** No option or setting has a longer name. */
const NAME_BYTES_MAX = 100;
const NONE: readonly number[] = [];

/** @param words in lower case, at least those before `i` */
type SecretRule = (words: readonly string[], i: number, settings: Pick<Settings, 'isSensitive'>) => boolean;

const SECRET_WORDS = new Map<string, SecretRule>([
  ['AUTH', (_, i) => i > 0],
  ['HELLO', (words, i) => words[i - 1] === 'auth' || words[i - 2] === 'auth'],
  ['MIGRATE', (words, i) => i > 6 && (/^auth2?$/.test(words[i - 1]) || (i > 7 && words[i - 2] === 'auth2'))],
  ['ACL SETUSER', (_, i) => i > 1],
  ['CONFIG SET', (words, i, settings) => i > 2 && i % 2 === 1 && settings.isSensitive(words[i - 1])],
]);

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
  const shown = words.slice();
  for (const at of secretPositions(spec, args, settings)) if (at < shown.length) shown[at] = REDACTED;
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

/** The positions of the words that may be secret, in ascending order. Usual commands allocate nothing here. */
export function secretPositions(
  { name }: CommandSpec,
  { argc, buffer, starts, ends }: CommandArguments,
  settings: Pick<Settings, 'isSensitive'>,
): readonly number[] {
  const isSecret = SECRET_WORDS.get(name);
  if (isSecret === undefined) return NONE;
  const words: string[] = [];
  for (let i = 0; i < argc; i++) {
    const word = stringOfBytes(buffer, starts[i], Math.min(ends[i], starts[i] + NAME_BYTES_MAX)).toLowerCase();
    // All further words are keys, even one that is called AUTH.
    if (name === 'MIGRATE' && i >= 6 && word === 'keys' && !isSecret(words, i, settings)) break;
    words.push(word);
  }
  return [...words.keys()].filter((i) => isSecret(words, i, settings));
}
