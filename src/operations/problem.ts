/**
 * Problem: a request that an operation or cache-admin refuses, so that a task does not try it again. The API sends it as
 * `application/problem+json` (RFC 9457).
 */
export const STATUSES = {
  invalid: 400,
  unauthenticated: 401,
  forbidden: 403,
  'not-found': 404,
  conflict: 409,
  'plan-changed': 409,
  refused: 422,
  unplaceable: 422,
  'too-many-attempts': 429,
  internal: 500,
  unavailable: 503,
} as const;

export class Problem extends Error {
  /** @param details further fields of the answer. `hints` is a list of sentences, which cachectl prints. */
  constructor(
    readonly code: keyof typeof STATUSES,
    message: string,
    readonly details: object = {},
  ) {
    super(message);
  }

  get status(): number {
    return STATUSES[this.code];
  }
}

export function notFound(what: string, name: string): never {
  throw new Problem('not-found', `there is no ${what} '${name}'`);
}
