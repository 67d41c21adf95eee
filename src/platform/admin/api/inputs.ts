/**
 * Schemas that the inputs of several routes use, and the check of an input.
 */
import * as v from 'valibot';
import { Problem } from '../../../operations';

export { NAME } from '../../agent';

/** Also accepts digits as text, as queries and command lines have them. */
export function wholeNumber(least: number, most: number): v.GenericSchema<number | string, number> {
  const message = `must be a whole number from ${least} to ${most}`;
  return v.pipe(
    v.union([v.number(), v.pipe(v.string(), v.digits(message), v.transform(Number))], message),
    v.integer(message),
    v.minValue(least, message),
    v.maxValue(most, message),
  );
}

/** An object with these fields and no others. */
export function fields<const Entries extends v.ObjectEntries>(entries: Entries) {
  const known = Object.keys(entries).join(', ');
  return v.strictObject(entries, ({ expected, path }) =>
    expected === 'never' ? `is unknown; there are ${known}` : path ? 'is missing' : `must have the fields ${known}`,
  );
}

/** @throws Problem invalid */
export function checked<Input>(schema: v.GenericSchema<unknown, Input>, given: unknown): Input {
  const result = v.safeParse(schema, given, { abortPipeEarly: true });
  if (result.success) return result.output;
  const reasons = result.issues.slice(0, 10).map((issue) => `${v.getDotPath(issue) ?? 'the input'}: ${issue.message}`);
  throw new Problem('invalid', reasons.join('; ').slice(0, 1000));
}
