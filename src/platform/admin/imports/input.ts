/**
 * What a request says about the other server. Any field may have a misplaced password, so no message repeats a value.
 */
import * as v from 'valibot';
import { CacheError } from '../../../base';
import { givenServer, Problem, type GivenServer } from '../../../operations';
import { fields, NAME } from '../api/inputs';

const text = (max: number) => v.pipe(v.string('must be text'), v.maxLength(max, `must have at most ${max} characters`));
const FLAG = v.optional(v.boolean('must be true or false'), false);

export const IMPORT_INPUT = fields({
  name: NAME,
  from: v.optional(text(8192)),
  to: v.optional(text(8192)),
  password: v.optional(text(4096)),
  sentinelPassword: v.optional(text(4096)),
  authorities: v.optional(
    v.pipe(
      text(24_000),
      v.includes('-----BEGIN CERTIFICATE-----', 'must have a certificate in the PEM format'),
      v.excludes('PRIVATE KEY', 'must not have a private key'),
    ),
  ),
  serverName: v.optional(text(253)),
  masterName: v.optional(text(200)),
  feed: v.optional(text(200)),
  skipUnknownKeys: FLAG,
  force: FLAG,
  check: FLAG,
});

export type ImportInput = v.InferOutput<typeof IMPORT_INPUT>;

/** @throws Problem invalid */
export function serverOf(input: ImportInput): GivenServer {
  const { authorities, from, password, sentinelPassword, serverName, to } = input;
  if ((from === undefined) === (to === undefined)) throw new Problem('invalid', 'give one address, either from or to');
  const additions = Object.entries({ authorities, password, sentinelPassword, serverName }).filter(
    ([, value]) => value,
  );
  try {
    const given = givenServer(
      from ?? to!,
      from === undefined ? 'target' : 'source',
      Object.fromEntries(additions),
      input,
    );
    if ((authorities || serverName) && !given.access?.usesTls)
      throw new Problem('invalid', 'authorities and a name for TLS need a URL that begins with rediss://');
    return given;
  } catch (error) {
    throw error instanceof CacheError ? new Problem('invalid', error.message) : error;
  }
}

/** What the audit log keeps of a request. */
export function auditedImport(input: ImportInput): object {
  const { check, force, name } = input;
  try {
    const { address, external } = serverOf(input);
    return { name, external, address, force, check };
  } catch {
    return { name };
  }
}
