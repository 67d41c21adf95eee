/**
 * The ways in which a request to the config servers fails, as codes.
 *
 * Config servers refuse with a sentence, and those of released versions will always do so. Only this file reads those
 * sentences, so whoever changes one finds here what depends on it.
 */
import { CacheError } from '../../base';

/** Several rows can fit one reply: its first word says what became of the request, and the rest says why. */
const SIGNS = {
  refused: /^REFUSED\b/,
  abandoned: /^ABANDONED\b/,
  'switch-timed-out': /^ABANDONED .*\bnot finished within /,
  unsafe: /^UNSAFE\b/,
  'try-again': /^TRYAGAIN\b/,
  'no-quorum': /^NOQUORUM\b/,
  'unknown-outcome': /^UNKNOWNOUTCOME\b/,
  'unknown-command': /^ERR unknown command/,
  'bad-syntax': /^ERR syntax error/,
  'late-node': /^REFUSED .* does not answer within /,
  'database-in-use': /^REFUSED (database \d+ has keys|this would divide)/,
  'dual-write-running': /is running already/,
  'no-mirror': /no cache-mirror is running/,
  'proxy-not-ready': /^REFUSED proxy \S+ cannot use /,
  'server-inaccessible': /^ABANDONED (?:cannot connect to )?(\S+): [^;]*$/,
} as const;

/** With `unreachable`, no config server could decide, and nothing was changed. It is also `leaderless` if one has said why. */
export type RefusalCode = keyof typeof SIGNS | 'unreachable' | 'leaderless';

export class Refusal extends CacheError {
  readonly codes: readonly RefusalCode[];

  /** @param silence what is known if `text` is not the reply of a config server */
  constructor(text: string, silence?: 'unreachable' | 'unknown-outcome') {
    super(silence === undefined ? 'REPLY' : 'CONNECT_FAILED', text);
    const all = Object.keys(SIGNS) as (keyof typeof SIGNS)[];
    this.codes = silence === undefined ? all.filter((code) => SIGNS[code].test(text)) : [silence];
    if (silence === 'unreachable' && text.includes('NOQUORUM no leader is known')) this.codes = [silence, 'leaderless'];
  }

  /** The sentence for people, without the error code. */
  get reason(): string {
    return this.message.replace(/^[A-Z]+ /, '');
  }

  /** The reason without an offer of FORCE, for programs in which that word means something else. */
  get obstacle(): string {
    return /^UNSAFE [^:]*: (.*)/s.exec(this.message)?.[1] ?? this.reason;
  }

  /** The address of the server that is inaccessible. */
  get server(): string | null {
    return SIGNS['server-inaccessible'].exec(this.message)?.[1] ?? null;
  }
}

/** Whether an error is a refusal with one of these codes. */
export function isRefusal(error: unknown, ...codes: RefusalCode[]): error is Refusal {
  return error instanceof Refusal && codes.some((code) => error.codes.includes(code));
}

/** Turns an error reply into a Refusal, and returns any other error unchanged. */
export function refusalOf<Other>(error: Other): Other | Refusal {
  return error instanceof CacheError && error.code === 'REPLY' ? new Refusal(error.message) : error;
}
