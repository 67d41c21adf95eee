/**
 * Checks the table of cluster settings in docs/CONTROL.md, and the rules that join two settings.
 * `UPDATE=1 npx vitest run test/config/cluster-settings.test.ts && npm run format` writes the table.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import {
  clusterSettingsMarkdown,
  DEFAULT_CLUSTER_SETTINGS,
  withSetting,
} from '../../src/config/state/cluster-settings';

const FILE = new URL('../../docs/CONTROL.md', import.meta.url);
const TABLE = /^\| setting +\| default .*\n(?:\|.*\n)+/m;

/** The cells without the spaces and dashes by which Prettier aligns them. */
const cellsOf = (table: string): string[] =>
  table
    .trim()
    .split('\n')
    .map((line) => line.replace(/\s*\|\s*/g, '|').replace(/-{2,}/g, '-'));

test('docs/CONTROL.md has the table', () => {
  const text = readFileSync(FILE, 'utf8');
  if (process.env.UPDATE === '1')
    writeFileSync(
      FILE,
      text.replace(TABLE, () => `${clusterSettingsMarkdown()}\n`),
    );
  const [table = ''] = TABLE.exec(readFileSync(FILE, 'utf8')) ?? [];
  expect(cellsOf(table)).toEqual(cellsOf(clusterSettingsMarkdown()));
});

test('a lease that is as long as allowed stays so when down-after-ms changes', () => {
  expect(withSetting(DEFAULT_CLUSTER_SETTINGS, 'down-after-ms', 2000)['lease-ms']).toBe(1600);
});

test('a shorter lease stays as it is, unless it becomes too long', () => {
  const settings = withSetting(DEFAULT_CLUSTER_SETTINGS, 'lease-ms', 500);
  expect(withSetting(settings, 'down-after-ms', 2000)['lease-ms']).toBe(500);
  expect(withSetting(settings, 'down-after-ms', 400)['lease-ms']).toBe(320);
});

test.each([
  ['lease-ms', 801, 'lease-ms is at most 0.8 × down-after-ms, 800'],
  ['down-after-ms', 299, 'down-after-ms is 300 to 600000'],
  ['down-after-ms', 1.5, 'down-after-ms is 300 to 600000'],
] as const)('refuses %s %d', (name, value, message) => {
  expect(() => withSetting(DEFAULT_CLUSTER_SETTINGS, name, value)).toThrow(message);
});
