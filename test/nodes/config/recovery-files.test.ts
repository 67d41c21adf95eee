/**
 * The files of a backup mean the same to `cachectl recover`, however they were saved.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { RECOVER_VERB } from '../../../src/programs/ctl/recover';
import type { VerbContext } from '../../../src/programs/ctl/verb';
import { makeFolder } from '../../harness/folder';

const VIEW = '{"version":3,"groups":[],"slots":[]}';
const SETTINGS = '{"down-after-ms":1000,"lease-ms":800}';
const directory = makeFolder();

async function wordsFor(view: string | Buffer, settings: string | Buffer): Promise<readonly string[]> {
  const paths = { view: join(directory, 'view'), settings: join(directory, 'settings') };
  writeFileSync(paths.view, view);
  writeFileSync(paths.settings, settings);
  const ask = vi.fn<VerbContext['control']['send']>().mockResolvedValue({ notes: [] });
  await RECOVER_VERB.steps!({ control: { send: ask }, show: () => undefined } as unknown as VerbContext, [], paths);
  return ask.mock.calls[0][0];
}

test.each([
  ['utf8', '', '\n'],
  ['utf8', '\uFEFF', '\r\n'],
  ['utf16le', '\uFEFF', '\r\n'],
] as const)('%s %j %j', async (encoding, mark, end) => {
  const saved = (...lines: string[]): Buffer => Buffer.from(mark + lines.join(end) + end, encoding);
  const words = ['VIEW', VIEW, 'SETTINGS', SETTINGS];
  expect(await wordsFor(saved(VIEW), saved('down-after-ms  1000', 'lease-ms       800'))).toEqual(words);
  expect(await wordsFor(saved(JSON.stringify(VIEW)), saved(SETTINGS))).toEqual(words);
});

test('a file that is cut off, empty or the other one is named', async () => {
  for (const view of [VIEW.slice(0, 20), '', SETTINGS])
    await expect(wordsFor(view, SETTINGS)).rejects.toThrow("view' is not the output");
  for (const settings of ['', VIEW])
    await expect(wordsFor(VIEW, settings)).rejects.toThrow("settings' is not the output");
});
