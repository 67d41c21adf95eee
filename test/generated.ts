import { readFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { expect } from 'vitest';

/**
 * Fails if a committed file differs from the text that the declarations give today. With `UPDATE=1` it writes the file.
 * The path begins at the root of the repository.
 */
export function expectCurrent(path: string, text: string): void {
  const file = resolve(import.meta.dirname, '..', path);
  if (process.env.UPDATE) writeFileSync(file, text);
  expect(readFileSync(file, 'utf8'), `${path} is stale: run \`npm run generate\``).toBe(text);
}
