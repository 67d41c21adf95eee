/** One command sets the version in all places. */
import { execFileSync } from 'node:child_process';
import { cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { VERSION } from '../../../src/base';
import { ROOT } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';

const COPIED = 'package.json package-lock.json README.md docs deploy/helm scripts src/base/version.ts'.split(' ');

test('npm version leaves the former version only in the history and in measurements', () => {
  const folder = makeFolder();
  const read = (file: string): string => readFileSync(join(folder, file), 'utf8');
  for (const path of COPIED) cpSync(join(ROOT, path), join(folder, path), { recursive: true });
  writeFileSync(join(folder, 'CHANGELOG.md'), `## ${VERSION.includes('-') ? VERSION : 'Unreleased'}\n\n## 0.1.0\n`);
  const measured = read('docs/reference/benchmark-tables.md');
  for (const version of ['98.7.6-rc.1', '98.7.6'])
    execFileSync('npm', ['version', version, '--no-git-tag-version'], { cwd: folder });

  expect(read('CHANGELOG.md')).toMatch(/^## 98\.7\.6 - \d{4}-\d\d-\d\d\n\n## 0\.1\.0\n$/);
  expect(read('docs/reference/benchmark-tables.md')).toBe(measured);
  expect(read('src/base/version.ts')).toContain("VERSION = '98.7.6'");
  expect(read('deploy/helm/slotcache/Chart.yaml').match(/ersion: 98\.7\.6$/gm)).toHaveLength(2);
  expect(JSON.parse(read('package-lock.json')).version).toBe('98.7.6');
  // A sentence may be about the former version, but no command may use it.
  const codeOf = (page: string): string => (read(page).match(/^```.*?^```$|`[^`\n]+`/gms) ?? []).join('\n');
  const pages = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.md'));
  expect(pages.filter((page) => codeOf(page).includes(VERSION) || codeOf(page).includes('-rc.1'))).toEqual([]);
});
