/**
 * Failure: an expected error of cachectl, with its exit code and a message for the user.
 */
import { CacheError } from '../../base';
import { Refusal } from '../../operations/control/refusal';
import { Problem } from '../../operations/problem';

/**
 * Exit codes. `refused`: a server replied with an error, or the outcome is unknown. `unreachable`: no config
 * server could decide. `unfinished`: the time limit of `shape` has passed. The last two are verdicts of `check`.
 */
export const EXIT = { done: 0, refused: 1, usage: 2, unreachable: 3, unfinished: 4, degraded: 5, failing: 6 } as const;

const PASSWORD_HINT = 'Give the requirepass of the config servers in --password-file or CACHECTL_PASSWORD.';

export class Failure extends Error {
  constructor(
    readonly exitCode: (typeof EXIT)[keyof typeof EXIT],
    message: string,
    options?: ErrorOptions,
  ) {
    super(message, options);
  }
}

/** Returns an expected error as a Failure, and throws any other. */
export function failureOf(error: unknown): Failure {
  if (error instanceof Failure) return error;
  if (error instanceof Refusal && /^(WRONGPASS|NOAUTH) /.test(error.message))
    return new Failure(EXIT.refused, `${error.message}\n${PASSWORD_HINT}`);
  if (error instanceof Refusal)
    return new Failure(error.codes.includes('unreachable') ? EXIT.unreachable : EXIT.refused, error.message);
  if (error instanceof Problem) return new Failure(error.code === 'invalid' ? EXIT.usage : EXIT.refused, error.message);
  if (error instanceof CacheError)
    return new Failure(error.code === 'TIMEOUT' ? EXIT.refused : EXIT.usage, error.message);
  throw error;
}
