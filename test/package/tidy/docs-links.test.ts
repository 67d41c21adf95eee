/**
 * Checks that the documentation names only things that exist: the targets of links, files of this repository, and
 * classes. Comments in the code must name only source files that exist. The pages in the package must link only to
 * what the package has, and must be near the README.
 *
 * A file may be named by the end of its path, for example `turn.ts` or `net/turn.ts`, also inside a code block. Links
 * to other sites are not followed.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { expect, test } from 'vitest';
import manifest from '../../../package.json';

const root = resolve(import.meta.dirname, '../../..');
const FOLDERS = ['bench', 'bin', 'console', 'docs', 'examples', 'scripts', 'src', 'test'];

const files = [
  ...readdirSync(root),
  ...FOLDERS.flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' }).map((name) => `${folder}/${name}`),
  ),
].map((path) => `/${path}`);
const pages = files.filter((path) => path.endsWith('.md'));
const code = files
  .filter((path) => /^\/(src|bin)\/.*\.ts$/.test(path))
  .map(textOf)
  .join('\n');

test('pages name only what exists', () => {
  const faults = pages.flatMap((page) => faultsOf(page, textOf(page)).map((fault) => `${page}: ${fault}`));
  expect(faults).toEqual([]);
});

test('the pages in the package link only to files in the package', () => {
  const faults = pages.filter(isPacked).flatMap((page) =>
    linkedFiles(page)
      .filter((file) => !isPacked(file))
      .map((file) => `${page}: ${file}`),
  );
  expect(faults).toEqual([]);
});

test.each([
  ['/README.md', pages.filter(isPacked)],
  ['/CONTRIBUTING.md', pages.filter((page) => page.startsWith('/docs/internals/'))],
])('each page for the readers of %s is at most two links from it', (start, wanted) => {
  const near = linkedFiles(start).filter((file) => pages.includes(file));
  const reached = new Set([start, ...near, ...near.flatMap(linkedFiles)]);
  expect(wanted.filter((page) => !reached.has(page))).toEqual([]);
});

test('pages name the tarball and the image of the present version', () => {
  const versions = pages.flatMap(
    (page) => textOf(page).match(/(?<=slotcache-)[\d.]+(?=\.tgz)|(?<=\/slotcache:)\d+\.\d+\.\d+/g) ?? [],
  );
  expect(new Set(versions)).toEqual(new Set([manifest.version]));
});

test('comments name only source files that exist', () => {
  const faults = files
    .filter((path) => path.endsWith('.ts'))
    .flatMap((path) => {
      const comments = textOf(path).match(/(?<!\S)\/\*[\s\S]*?\*\/|\/\/.*/g) ?? [];
      return missingFiles(comments.join('\n'), /[\w./-]+\.ts\b/g).map((name) => `${path}: ${name}`);
    });
  expect(faults).toEqual([]);
});

test('the checks detect faults', () => {
  const faults = (text: string): string[] => faultsOf('/docs/PAGE.md', text);
  expect(faults('[a](../src/public/index.ts), [b](https://redis.io/x.md), [c](../README.md#documentation)')).toEqual(
    [],
  );
  expect(faults('[a](../src/gone.ts)')).toEqual(['link to ../src/gone.ts']);
  expect(faults('[a](../README.md#gone)')).toEqual(['link to ../README.md#gone']);
  expect(faults('`src/public/index.ts`, `base/index.ts`, `index.ts`, `src/base/`, `dump.rdb`')).toEqual([]);
  expect(faults('`ndex.ts`, `base/gone.ts`, `src/gone/`')).toEqual(['ndex.ts', 'base/gone.ts', 'src/gone/']);
  expect(faults('```\nserver/gone.ts  does something\n```')).toEqual(['server/gone.ts']);
  expect(faults('`DataNode`, `GoneNode`, `GoneNode.start`')).toEqual(['GoneNode', 'GoneNode.start']);
  expect(['/docs/start.md', '/docs/internals/testing.md', '/src', '/CONTRIBUTING.md'].filter(isPacked)).toEqual([
    '/docs/start.md',
  ]);
});

function textOf(file: string): string {
  return readFileSync(join(root, file), 'utf8');
}

/** Whether npm packs a file, by the entries of `files` that are plain paths. package.test.ts looks at the real tarball. */
function isPacked(file: string): boolean {
  const entries = ['README.md', 'LICENSE', 'package.json', ...manifest.files];
  const matching = entries.filter((entry) => `${file}/`.startsWith(`/${entry.replace('!', '')}/`));
  return matching.length > 0 && !matching.some((entry) => entry.startsWith('!'));
}

/** The targets of the links in a text, except those to other sites. */
function linksOf(text: string): string[] {
  return [...text.matchAll(/\]\(([^)\s]+)\)/g)].map((match) => match[1]).filter((target) => !/^\w+:/.test(target));
}

function linkedFiles(page: string): string[] {
  return linksOf(textOf(page)).map((target) => fileOf(page, target));
}

function fileOf(page: string, target: string): string {
  const [path] = target.split('#');
  return path === '' ? page : join(dirname(page), path);
}

/** Returns the names and links on a page to which nothing corresponds. */
function faultsOf(page: string, text: string): string[] {
  const links = linksOf(text)
    .filter((target) => !isLinkValid(page, target))
    .map((target) => `link to ${target}`);
  const prose = text.replace(/\]\([^)\s]+\)/g, ']');
  // A block that begins with the name of its file belongs to the project of the reader.
  const withoutRecipes = prose.replace(/^```js\n\/\/ \S+\n.*?^```$/gms, '');
  const fileNames = missingFiles(withoutRecipes, /[\w./-]+\.(?:ts|mjs|md)\b/g);
  const quoted = [...prose.matchAll(/`([^`\n]+)`/g)].map((match) => match[1]);
  const folders = quoted.filter(
    (name) => /^[\w-]+\/[\w/-]*$/.test(name) && FOLDERS.includes(name.split('/')[0]) && !existsSync(join(root, name)),
  );
  // The changelog must name the classes that were removed.
  const classes = (page === '/CHANGELOG.md' ? [] : quoted).filter((name) => {
    const [className] = /^[A-Z][a-z]+[A-Z]\w*(?=$|\.\w+$)/.exec(name) ?? [];
    return className !== undefined && !new RegExp(`\\b(class|interface|type|const) ${className}\\b`).test(code);
  });
  return [...links, ...fileNames, ...folders, ...classes];
}

/** The file names in a text, found by `pattern`, with which no path in this repository ends. */
function missingFiles(text: string, pattern: RegExp): string[] {
  return [...text.matchAll(pattern)]
    .map((match) => match[0].replace(/^(\.\.?\/)+/, ''))
    .filter((name) => !files.some((path) => path.endsWith(`/${name}`)));
}

function isLinkValid(page: string, target: string): boolean {
  const [, anchor] = target.split('#');
  const file = fileOf(page, target);
  if (!existsSync(join(root, file))) return false;
  return anchor === undefined || anchorsOf(textOf(file)).includes(anchor);
}

/** The anchors that GitHub makes of headings. */
function anchorsOf(text: string): string[] {
  return [...text.matchAll(/^#+ (.+)$/gm)].map(([, heading]) =>
    heading
      .toLowerCase()
      .replace(/[^\w\s-]/g, '')
      .replace(/\s/g, '-'),
  );
}
