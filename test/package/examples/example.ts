/**
 * The programs of examples/. Each opens with a comment, and ends with another that says what it prints.
 */
import { readdirSync, readFileSync } from 'node:fs';

export const EXAMPLES_FOLDER = new URL('../../../examples/', import.meta.url);
export const EXAMPLES = readdirSync(EXAMPLES_FOLDER).filter((name) => name.endsWith('.mjs'));

export function exampleOf(file: string): { program: string; output: string } {
  const [source, output] = readFileSync(new URL(file, EXAMPLES_FOLDER), 'utf8').split('\n// prints:\n');
  return { program: source.replace(/^\/\*\*.*?\*\/\n/s, ''), output: output.replace(/^\/\/ ?/gm, '') };
}
