/**
 * Failure: an expected error of cachectl, with its exit code and a message for the user.
 */

/**
 * Exit codes. `refused`: a server replied with an error, or the outcome is unknown. `unreachable`: no config
 * server could decide. `unfinished`: the time limit of `shape` has passed.
 */
export const EXIT = { done: 0, refused: 1, usage: 2, unreachable: 3, unfinished: 4 } as const;

export class Failure extends Error {
  constructor(
    readonly exitCode: (typeof EXIT)[keyof typeof EXIT],
    message: string,
    options?: ErrorOptions,
  ) {
    super(message, options);
  }
}
