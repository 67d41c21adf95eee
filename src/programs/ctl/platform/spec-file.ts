/**
 * Reads the YAML file of a cluster. The admin checks its fields.
 *
 * The parser of YAML recurses for each level, compares each key with all before it, and lets aliases multiply a value.
 * So the file first passes its lexer, which takes linear time, and is refused if it exceeds a limit.
 */
import type * as Yaml from 'yaml';
import type { InputOf } from '../../../platform/admin';
import { cutMessage, decodeText, KIB, readSettingsBytes, systemReason } from '../../../base';
import { EXIT, Failure } from '../failure';

/** The admin takes no larger request. */
const SPEC_BYTES_MAX = 256 * KIB;
const TOKENS_MAX = 10_000;
const DEPTH_MAX = 32;
const ALIASES_MAX = 16;
const UNCOUNTED: readonly unknown[] = ['space', 'newline', 'comment', 'scalar'];

/** `-` is standard input. */
export function readUserFile(path: string, bytesMax?: number): Uint8Array {
  try {
    return readSettingsBytes(path === '-' ? 0 : path, bytesMax);
  } catch (error) {
    throw new Failure(EXIT.usage, `cannot read '${path}': ${systemReason(error)}`);
  }
}

/** Every value stays text, so that a name such as `007` or a release such as `1.10` is not taken for a number. */
export async function readSpecFile(path: string): Promise<InputOf<'POST /plans/apply'>> {
  const yaml = await import('yaml');
  const text = decodeText(readUserFile(path, SPEC_BYTES_MAX));
  let specs: unknown[];
  try {
    if (/\r(?!\n)/.test(text)) throw new Error('a line ends with a carriage return alone: save it with LF or CRLF');
    checkLimits(yaml, text);
    const lineCounter = new yaml.LineCounter();
    // A pretty error quotes its line, and there may be an error for every second character.
    const options = { schema: 'failsafe', logLevel: 'error', prettyErrors: false, lineCounter } as const;
    const documents = yaml.parseAllDocuments(text, options);
    const [error] = documents.flatMap(({ errors }) => errors);
    if (error !== undefined) {
      const { col, line } = lineCounter.linePos(error.pos[0]);
      throw new Error(`${error.message} at line ${line}, column ${col}`);
    }
    // A `---` at the end begins an empty document.
    specs = documents.map((document): unknown => document.toJS()).filter(Boolean);
  } catch (error) {
    throw new Failure(EXIT.usage, `${path}: ${cutMessage((error as Error).message)}`);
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

function checkLimits({ CST, Lexer, Parser }: typeof Yaml, text: string): void {
  const parser = new Parser();
  let tokens = 0;
  let aliases = 0;
  for (const token of new Lexer().lex(text)) {
    const type = CST.tokenType(token);
    if (!UNCOUNTED.includes(type)) tokens++;
    if (type === 'alias') aliases++;
    Array.from(parser.next(token));
    if (tokens > TOKENS_MAX) throw new Error(`it has more than ${TOKENS_MAX} names, values and signs`);
    if (aliases > ALIASES_MAX) throw new Error(`it has more than ${ALIASES_MAX} aliases`);
    // The stack also has the document and the innermost value.
    if (parser.stack.length > DEPTH_MAX + 2) throw new Error(`it is nested deeper than ${DEPTH_MAX} levels`);
  }
}

function containsItself(value: unknown, parents: readonly unknown[] = []): boolean {
  if (typeof value !== 'object' || value === null) return false;
  return parents.includes(value) || Object.values(value).some((inner) => containsItself(inner, [...parents, value]));
}
