/**
 * Checks that every entry point, a file of src/public, is listed in the places that name them. The build follows
 * `exports` in package.json, and a pattern in `typesVersions` serves TypeScript's old `moduleResolution: node`, which does
 * not read `exports`.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, test } from 'vitest';
import manifest from '../../../package.json';

const root = resolve(import.meta.dirname, '../../..');
const modules = readdirSync(join(root, 'src/public'), { recursive: true, encoding: 'utf8' })
  .filter((name) => name.endsWith('.ts') && name !== 'index.ts')
  .map((name) => name.slice(0, -'.ts'.length));
const page = readFileSync(join(root, 'docs/reference/library/README.md'), 'utf8');
const architecture = readFileSync(join(root, 'docs/internals/architecture.md'), 'utf8');

test('every entry point is published and documented', () => {
  expect(modules.flatMap(gapsOf)).toEqual([]);
});

test('a module that is listed nowhere is reported with every place where it belongs', () => {
  expect(gapsOf('unheard-of')).toHaveLength(3);
});

/** What to add where, a sentence for each place. */
function gapsOf(module: string): string[] {
  const entry = {
    import: { types: `./dist/${module}/index.d.ts`, default: `./dist/${module}/index.js` },
    require: { types: `./dist/${module}/index.d.cts`, default: `./dist/${module}/index.cjs` },
  };
  const listed = (manifest.exports as Readonly<Record<string, unknown>>)[`./${module}`];
  const gaps: string[] = [];
  if (JSON.stringify(listed) !== JSON.stringify(entry)) {
    gaps.push(`package.json: add to "exports" "./${module}": ${JSON.stringify(entry)}`);
  }
  if (!page.includes(`\`slotcache/${module}\``))
    gaps.push(`docs/reference/library/README.md: add \`slotcache/${module}\` to the table of modules`);
  if (!new RegExp(`^  .*\\b${module.split('/')[0]}\\b`, 'm').test(architecture)) {
    gaps.push(`docs/internals/architecture.md: add ${module} to its layer in the table of modules`);
  }
  return gaps;
}
