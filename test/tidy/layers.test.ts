/**
 * Checks the structure of the code base: which module may import which, and what a file may not do by itself.
 *
 * A module is a folder of src/, and its index.ts is its only entry point for other modules. A module imports
 * only modules of lower layers of the table below, which is also in docs/ARCHITECTURE.md. Time, randomness and
 * the process are reached through World.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { describe, expect, test } from 'vitest';

/** The layers from bottom to top. A module imports only from lower layers. */
const LAYERS: readonly (readonly string[])[] = [
  ['base'],
  ['resp', 'slots', 'raft', 'failover', 'metrics', 'lua', 'disk', 'documents'],
  ['storage', 'net', 'commands'],
  ['replication', 'acl', 'sessions', 'views', 'analysis'],
  ['server', 'proxy', 'config', 'mirror', 'agent'],
  ['admin', 'sim', 'testing'],

  ['the package entry'],
  ['bin'],
];

/** Imports that the layers would allow but that are forbidden. */
const FORBIDDEN: readonly (readonly [string, string])[] = [
  ['proxy', 'storage'],
  ['config', 'storage'],
];

const LINES_PER_FILE_MAX = 450;

/** Globals that a file may not use directly, because they belong to World. */
const WORLD_GLOBALS =
  /(?<![.\w])(Date|performance|process|setTimeout|setInterval|setImmediate)\b(?!['\w:])|\bMath\.random\b/;

/** Files that may use these globals, and why. */
const FILES_WITH_GLOBALS: Readonly<Record<string, string>> = {
  'src/base/world.ts': 'makes the real World',
  'src/testing/faked-globals.ts': 'reads what test runners have faked',
  'src/documents/time-text.ts': 'formats a given time',
  'src/base/process-gauge.ts': 'measures this process for INFO',
  'src/agent/processes.ts': 'signals other processes',
  'src/net/native/addon.ts': 'loads the addon for this platform',
  'src/net/native/tls-addon.ts': 'checks the version of OpenSSL',
};

const root = resolve(import.meta.dirname, '../..');
const files = [...sourceFiles('src'), ...sourceFiles('bin')].map((path) => {
  const text = readFileSync(join(root, path), 'utf8');
  return {
    path,
    module: path.startsWith('bin/') ? 'bin' : path === 'src/index.ts' ? 'the package entry' : path.split('/')[1],
    text,
    code: withoutCommentsAndStrings(text),
  };
});
const modules = [...new Set(files.map(({ module }) => module))];

test.each(modules)('module %s belongs to a layer and has an entry point', (module) => {
  expect(LAYERS.flat()).toContain(module);
  if (existsSync(join(root, 'src', module))) expect(files.map(({ path }) => path)).toContain(`src/${module}/index.ts`);
});

describe.each(files)('$path', ({ path, module, text, code }) => {
  test('imports only from lower layers, and only through entry points', () => {
    expect(importsOf(text).flatMap((target) => importFault(path, module, target))).toEqual([]);
  });

  test('names what it exports', () => {
    expect(code).not.toMatch(/\bexport\s*\*/);
  });

  test('opens with a file comment', () => {
    const isEntryPoint = basename(path) === 'index.ts';
    if (!isEntryPoint) expect(text).toMatch(/^(#!.*\n)?\/\*\*\n/);
  });

  test(`has at most ${LINES_PER_FILE_MAX} lines`, () => {
    expect(text.split('\n').length - 1).toBeLessThanOrEqual(LINES_PER_FILE_MAX);
  });

  const mayUseGlobals = module === 'bin' || path in FILES_WITH_GLOBALS;
  if (!mayUseGlobals) {
    test('takes time, randomness and the process from its World', () => {
      expect(code.split('\n').filter((line) => WORLD_GLOBALS.test(line))).toEqual([]);
    });
  }
});

describe.each(sourceFiles('console'))('%s', (path) => {
  const text = readFileSync(join(root, path), 'utf8');

  test('takes only types from src, except from documents', () => {
    const imports = importsOf(text.replace(/^import type [^;]*;/gm, ''));
    expect(
      imports.filter((target) => /\/(src|bin)\/|^node:/.test(target) && !target.endsWith('/src/documents')),
    ).toEqual([]);
  });

  test(`opens with a file comment, and has at most ${LINES_PER_FILE_MAX} lines`, () => {
    expect(text).toMatch(/^\/\*\*\n/);
    expect(text.split('\n').length - 1).toBeLessThanOrEqual(LINES_PER_FILE_MAX);
  });
});

test('the files listed as exceptions exist', () => {
  expect(Object.keys(FILES_WITH_GLOBALS).filter((path) => !existsSync(join(root, path)))).toEqual([]);
});

test('the checks detect faults', () => {
  const faults = (path: string, target: string): string => importFault(path, path.split('/')[1], target).join();
  expect(faults('src/server/a.ts', '../storage')).toBe('');
  expect(faults('src/server/handlers/a.ts', '../../storage')).toBe('');
  expect(faults('src/server/handlers/a.ts', '../session')).toBe('');
  expect(faults('src/server/a.ts', '../storage/arena')).toContain('not through the entry point');
  expect(faults('src/server/a.ts', './b.js')).toContain('extension');
  expect(faults('src/server/a.ts', '../proxy')).toContain('not from a lower layer');
  expect(faults('src/base/a.ts', '../resp')).toContain('not from a lower layer');
  expect(faults('src/proxy/a.ts', '../storage')).toContain('forbidden');
  expect(faults('src/proxy/a.ts', '../../test/x')).toContain('outside src');
  expect(faults('src/proxy/a.ts', '../proxy')).toContain('the entry point of its own module');
  expect(importsOf("import {\n  a,\n  type B,\n} from '../a';\nexport { c } from './c';\nimport './d';")).toEqual([
    '../a',
    './c',
    './d',
  ]);
  expect(WORLD_GLOBALS.test(withoutCommentsAndStrings("f('Date'); // Date"))).toBe(false);
  expect(
    ['Date.now()', 'new Date()', 'Math.random()', 'process.env.A', 'setTimeout(f, 1)'].every((code) =>
      WORLD_GLOBALS.test(code),
    ),
  ).toBe(true);
});

/** Returns what is wrong with an import of `target` by a file: a list of at most one message. */
function importFault(path: string, module: string, target: string): string[] {
  if (/^node:(timers|process)/.test(target) && path !== 'src/base/world.ts') return [`${target}: belongs to World`];
  if (!target.startsWith('.')) return [];
  if (/\.(js|ts)$/.test(target)) return [`${target}: with an extension`];
  const parts = relative(root, resolve(root, dirname(path), target)).split('/');
  if (parts[0] !== 'src') return parts[0] === 'bin' && module === 'bin' ? [] : [`${target}: outside src`];
  const targetModule = parts[1];
  if (targetModule === module) return parts.length === 2 ? [`${target}: the entry point of its own module`] : [];
  if (parts.length !== 2) return [`${target}: not through the entry point`];
  if (layerOf(targetModule) >= layerOf(module)) return [`${target}: not from a lower layer`];
  if (FORBIDDEN.some(([from, to]) => from === module && to === targetModule)) return [`${target}: forbidden`];
  return [];
}

function layerOf(module: string): number {
  return LAYERS.findIndex((layer) => layer.includes(module));
}

function importsOf(text: string): string[] {
  const statements = text.matchAll(
    /^\s*(?:import|export)\b[^'"`;]*?\bfrom\s*['"]([^'"]+)['"]|^\s*import\s*['"]([^'"]+)['"]/gm,
  );
  const calls = text.matchAll(/\bimport\(\s*['"]([^'"]+)['"]\s*\)/g);
  return [...statements, ...calls].map((match) => match[1] ?? match[2]);
}

function sourceFiles(folder: string): string[] {
  if (!existsSync(join(root, folder))) return [];
  const names = readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' });
  return names
    .filter((name) => /\.tsx?$/.test(name))
    .map((name) => `${folder}/${name}`)
    .sort();
}

/**
 * Removes comments and strings, and keeps the lines. Good enough to search for words, not to parse: a regular
 * expression that contains a quote or `//` is not recognized.
 */
function withoutCommentsAndStrings(text: string): string {
  return text.replace(/\/\*[\s\S]*?\*\/|\/\/.*|'(?:\\.|[^'\\\n])*'|"(?:\\.|[^"\\\n])*"/g, (match) =>
    match.replace(/[^\n]/g, ''),
  );
}
