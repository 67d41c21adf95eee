/**
 * Checks the structure of the code base: which module may import which, and what a file may not do by itself.
 *
 * A module is a folder of src/, and its index.ts is its only entry point for other modules. A module imports
 * only modules of lower layers of the table below, which is also in docs/ARCHITECTURE.md. Time, randomness and
 * the process are reached through World.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { expect, test } from 'vitest';

/** The layers from bottom to top. A module imports only from lower layers. */
const LAYERS: readonly (readonly string[])[] = [
  ['base'],
  ['resp', 'slots', 'raft', 'failover', 'metrics', 'lua', 'disk', 'documents'],
  ['storage', 'net', 'commands'],
  ['replication', 'acl', 'sessions', 'views', 'analysis'],
  ['server', 'proxy', 'config', 'mirror', 'agent'],
  ['admin', 'sim', 'testing'],
  ['daemon', 'ctl'],
  ['local'],
  ['public', 'bin'],
];

/** The code of the programs is not exported. It may use the process, and is imported file by file to load less. */
const PROGRAMS = ['daemon', 'ctl', 'local', 'bin'];

/** Imports that the layers would allow but that are forbidden. */
const FORBIDDEN: readonly (readonly [string, string])[] = [
  ['proxy', 'storage'],
  ['config', 'storage'],
];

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
    module: path.startsWith('bin/') ? 'bin' : path.split('/')[1],
    text,
    code: withoutCommentsAndStrings(text),
  };
});

/** Applies a rule to all source files, and returns each fault with the path of its file. */
function faultsOf(rule: (file: (typeof files)[number]) => string[]): string[] {
  return files.flatMap((file) => rule(file).map((fault) => `${file.path}: ${fault}`));
}

test('every module belongs to a layer', () => {
  expect(faultsOf(({ module }) => (layerOf(module) < 0 ? [module] : []))).toEqual([]);
});

test('files import only from lower layers, and only through entry points', () => {
  expect(
    faultsOf(({ path, module, text }) => importsOf(text).flatMap((target) => importFault(path, module, target))),
  ).toEqual([]);
});

test('files name what they export', () => {
  expect(faultsOf(({ code }) => code.match(/\bexport\s*\*/g) ?? [])).toEqual([]);
});

test('files take time, randomness and the process from their World', () => {
  const faults = faultsOf(({ path, module, code }) => {
    if (PROGRAMS.includes(module) || path in FILES_WITH_GLOBALS) return [];
    return code.split('\n').filter((line) => WORLD_GLOBALS.test(line));
  });
  expect(faults).toEqual([]);
});

test('the console takes only types from src, except from documents', () => {
  const faults = sourceFiles('console').flatMap((path) =>
    importsOf(readFileSync(join(root, path), 'utf8').replace(/^import type [^;]*;/gm, ''))
      .filter((target) => /\/(src|bin)\/|^node:/.test(target) && !target.endsWith('/src/documents'))
      .map((target) => `${path}: ${target}`),
  );
  expect(faults).toEqual([]);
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
  if (/^node:(timers|process)/.test(target) && path !== 'src/base/world.ts' && !PROGRAMS.includes(module))
    return [`${target}: belongs to World`];
  if (!target.startsWith('.')) return [];
  if (/\.(js|ts)$/.test(target)) return [`${target}: with an extension`];
  const parts = relative(root, resolve(root, dirname(path), target)).split('/');
  if (parts[0] !== 'src') return parts[0] === 'bin' && module === 'bin' ? [] : [`${target}: outside src`];
  const targetModule = parts[1];
  if (targetModule === module) return parts.length === 2 ? [`${target}: the entry point of its own module`] : [];
  const needsEntryPoint = module !== 'public' && !PROGRAMS.includes(targetModule);
  if (needsEntryPoint && parts.length !== 2) return [`${target}: not through the entry point`];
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
