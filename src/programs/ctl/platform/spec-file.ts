/**
 * Reads the YAML file of a cluster. The admin checks its fields.
 */
import { readFileSync } from 'node:fs';
import type { InputOf } from '../../../platform/admin';
import { decodeText, systemReason } from '../../../base';
import { EXIT, Failure } from '../failure';

/** `-` is standard input. */
export function readUserFile(path: string): Uint8Array {
  try {
    return readFileSync(path === '-' ? 0 : path);
  } catch (error) {
    throw new Failure(EXIT.usage, `cannot read '${path}': ${systemReason(error)}`);
  }
}

/** Every value stays text, so that a name such as `007` or a release such as `1.10` is not taken for a number. */
export async function readSpecFile(path: string): Promise<InputOf<'POST /plans/apply'>> {
  const { parseAllDocuments } = await import('yaml');
  const text = decodeText(readUserFile(path))
    // Text that was copied from a page may have no-break spaces, and DOS ends a file with Ctrl-Z.
    .replaceAll('\u00a0', ' ')
    .replaceAll('\x1a', '');
  let specs: unknown[];
  try {
    const documents = parseAllDocuments(text, { schema: 'failsafe', logLevel: 'error' });
    const [error] = documents.flatMap(({ errors }) => errors);
    if (error !== undefined) throw error;
    // A `---` at the end begins an empty document.
    specs = documents.map((document): unknown => document.toJS()).filter(Boolean);
  } catch (error) {
    throw new Failure(EXIT.usage, `${path}: ${(error as Error).message.trimEnd()}`);
  }
  if (specs.length > 1) throw new Failure(EXIT.usage, `${path}: a file describes one cluster, but more follows '---'`);
  const [spec] = specs;
  if (typeof spec !== 'object' || spec === null || Array.isArray(spec))
    throw new Failure(EXIT.usage, `${path} must have lines like 'name: orders'`);
  const fields = Object.entries(spec).map(([name, value]: [string, unknown]) => [name.toLowerCase(), value] as const);
  const twice = fields.find(([name], i) => fields.findIndex(([other]) => other === name) < i);
  if (twice !== undefined) throw new Failure(EXIT.usage, `${path} has '${twice[0]}' twice`);
  const endless = fields.find(([, value]) => containsItself(value));
  if (endless !== undefined)
    throw new Failure(EXIT.usage, `${path}: '${endless[0]}' has an alias that contains itself`);
  const given = fields.map(([name, value]) => [
    name,
    ['settings', 'proxy-settings', 'databases'].includes(name) && !value ? {} : value,
  ]);
  return Object.fromEntries(given) as InputOf<'POST /plans/apply'>;
}

function containsItself(value: unknown, parents: readonly unknown[] = []): boolean {
  if (typeof value !== 'object' || value === null) return false;
  return parents.includes(value) || Object.values(value).some((inner) => containsItself(inner, [...parents, value]));
}
