/**
 * Reads JSON from files and from other processes, by a schema of valibot.
 *
 * `v.object` drops the fields that it does not know, so a newer version may add some. `v.record` also drops the keys `__proto__`,
 * `prototype` and `constructor`, so names that users choose belong into a list. An error never quotes a value, which may be a secret.
 */
import * as v from 'valibot';
import { CacheError, type CacheErrorCode } from './errors';

type Frozen<Value> = Value extends ReadonlyMap<unknown, unknown> | ReadonlySet<unknown> | { toJSON(): unknown }
  ? Value
  : { readonly [Name in keyof Value]: Frozen<Value[Name]> };

/** The type of what a schema returns, read-only at every depth. */
export type Parsed<Schema extends v.GenericSchema> = Frozen<v.InferOutput<Schema>>;

/** A field that counts as false unless it is true. So it may be missing. */
export const FLAG = v.fallback(v.boolean(), false);

/** A field that is true or missing. Any other value counts as missing, and is not written again. */
export const TRUE_OR_MISSING = v.exactOptional(v.fallback(v.literal(true), undefined as never));

/**
 * Checks JSON text, or a value that `JSON.parse` has returned.
 * @param name what the error calls the whole, such as 'the state' or the path of a file
 * @throws CacheError with `code`, which names the first wrong field: "the state.events[0].by is not a string"
 */
export function readJson<Output>(
  schema: v.GenericSchema<unknown, Output>,
  source: unknown,
  name: string,
  code: CacheErrorCode = 'BAD_MESSAGE',
): Output {
  let value = source;
  try {
    if (typeof source === 'string') value = JSON.parse(source);
  } catch {
    // The error of JSON.parse quotes the text, so it is not kept as the cause.
    throw new CacheError(code, `${name} is not JSON`);
  }
  // valibot would take a list for an object whose fields are all missing.
  if (Array.isArray(value) && schema.expects === 'Object') throw new CacheError(code, `${name} is not an object`);
  const result = v.safeParse(schema, value, { abortEarly: true, message: faultOf });
  if (result.success) return result.output;
  const [{ message, path = [] }] = result.issues;
  const steps = path.map(({ key }) => (typeof key === 'number' ? `[${key}]` : `.${String(key)}`));
  throw new CacheError(code, `${name}${steps.join('')} ${message}`);
}

/** Like `readJson`, for a caller that needs no reason. Returns null if the text does not fit the schema. */
export function jsonOrNull<Output>(schema: v.GenericSchema<unknown, Output>, text: string): Output | null {
  const result = v.safeParse(v.pipe(v.string(), v.parseJson(), schema), text, { abortEarly: true });
  return result.success ? result.output : null;
}

/**
 * The schema of an interface that is written by hand, because users read its declaration. The compiler demands each field,
 * also an optional one, and lets only those be missing that are optional or have a default.
 */
export function objectOf<Shape>(entries: {
  [Name in keyof Required<Shape>]: v.GenericSchema<unknown, Required<Shape>[Name]> &
    (undefined extends Shape[Name]
      ? { type: 'exact_optional' | 'nullish' }
      : { default?: {} | null } | { type: 'nullable' });
}): v.GenericSchema<unknown, Shape> {
  return v.object(entries) as v.GenericSchema as v.GenericSchema<unknown, Shape>;
}

const KINDS: Readonly<Record<string, string>> = {
  array: 'a list',
  boolean: 'true or false',
  number: 'a number',
  object: 'an object',
  record: 'an object',
  safe_integer: 'an integer',
  string: 'a string',
  tuple: 'a list',
};

function faultOf({ expected, input, type }: v.BaseIssue<unknown>): string {
  if (input === undefined) return 'is missing';
  if (type in KINDS) return `is not ${KINDS[type]}`;
  return expected === null ? 'is not valid' : `is not ${expected}`;
}
