/**
 * Every file of examples/ prints what its last comment says. Here they run against the source, and in
 * installed/test-kit.test.ts against the package.
 */
import { format } from 'node:util';
import { expect, onTestFinished, test, vi } from 'vitest';
import { exampleOf, EXAMPLES, EXAMPLES_FOLDER } from './example';

test.each(EXAMPLES)('examples/%s prints what it says', async (file) => {
  let printed = '';
  const log = vi.spyOn(console, 'log').mockImplementation((...values) => void (printed += `${format(...values)}\n`));
  onTestFinished(() => log.mockRestore());
  await import(new URL(file, EXAMPLES_FOLDER).href);
  expect(printed).toBe(exampleOf(file).output);
});
