/**
 * Checks the structure of the code base: which module may import which, and what a file may not do by itself.
 *
 * A module is a folder of src/ or of one of its groups, and its index.ts is its only entry point for other modules. A module
 * imports only modules of lower layers of the table below. Time, randomness and the process are reached through World.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { expect, test } from 'vitest';
import { groupBy } from '../../../src/base';

/** The layers from bottom to top. A module imports only from lower layers. */
const LAYERS: readonly (readonly string[])[] = [
  ['base'],
  ['prometheus'],
  ['resp', 'slots', 'raft', 'failover', 'metrics', 'lua', 'documents'],
  ['storage', 'net', 'commands', 'loading'],
  ['values'],
  ['replication', 'acl', 'sessions', 'views', 'peers', 'tenants', 'places', 'analysis'],
  ['call', 'external', 'settings'],
  ['handlers of values', 'cache'],
  ['server', 'proxy', 'config', 'mirror', 'raft-service', 'agent'],
  ['operations'],
  ['admin', 'testing'],
  ['api'],
  ['daemon', 'ctl'],
  ['local'],
  ['machine'],
  ['public', 'bin'],
];

/** Matches the folder of a module. Four folders of src/ only group modules. */
const MODULE_FOLDER = /^(bin|src\/((parts|nodes|platform|programs)\/)?[^/]+)/;

/** The code of the programs is not exported. It may use the process, and is imported file by file to load less. */
const PROGRAMS = ['daemon', 'ctl', 'local', 'machine', 'bin'];

/** Imports that the layers would allow but that are forbidden. */
const FORBIDDEN: readonly (readonly [string, string])[] = [
  ['proxy', 'storage'],
  ['proxy', 'values'],
  ['config', 'storage'],
  ['config', 'values'],
];

/** These modules import the others file by file. A value type is built from the inner structures of the engine. */
const INSIDERS: Readonly<Record<string, readonly string[]>> = {
  values: ['storage'],
  'handlers of values': ['values', 'commands'],
  server: ['handlers of values'],
  daemon: ['net', 'cache'],
  // Every process of an application imports it, so it loads as little as it can.
  cache: ['external'],
  // The entry point would load the storage engine for each verb.
  ctl: ['operations', 'cache'],
  local: ['operations'],
  machine: ['operations'],
};

/** These files take types, but no code, from a higher layer. */
const FILES_WITH_HIGHER_TYPES: Readonly<Record<string, string>> = {
  'src/storage/snapshot/format.ts': 'the public SnapshotFormat has methods for streams',
};

const FILES_PER_FOLDER_MAX = 35;
const LINES_PER_PROGRAM_MAX = 30;

/** Globals that a file may not use directly, because they belong to World. */
const WORLD_GLOBALS =
  /(?<![.\w])(Date|performance|process|setTimeout|setInterval|setImmediate)\b(?!['\w:])|\bMath\.random\b/;

/** Files that may use these globals, and why. */
const FILES_WITH_GLOBALS: Readonly<Record<string, string>> = {
  'src/base/world.ts': 'makes the real World',
  'src/testing/faked-globals.ts': 'reads what test runners have faked',
  'src/parts/documents/time-text.ts': 'formats a given time',
  'src/net/x509.ts': 'writes and parses the dates of a certificate',
  'src/net/tls-reload.ts': 'parses the dates of a certificate',
  'src/base/system/cgroup.ts': 'reads the limits of this process',
  'src/base/system/lock-file.ts': 'asks which system this is',
  'src/base/system/process-gauge.ts': 'measures this process for INFO',
  'src/nodes/server/watchdog/thread.ts': 'runs in a thread that has no World',
  'src/platform/agent/processes.ts': 'signals other processes',
  'src/cache/local-server.ts': 'starts another process',
  'src/cache/local-folder.ts': 'finds the user of this process, and its folders',
  'src/cache/open-redis.ts': 'asks which system this is',
  'src/cache/link.ts': 'asks which system this is',
  'src/cache/place.ts': 'reads the variables that name a server',
  'src/cache/test-runner.ts': 'recognises a test runner',
  'src/cache/redis/remote-destination.ts':
    'reads the variable that names a database, and emits a warning of the process',
  'src/cache/redis/command-sender.ts': 'sends its last commands when the process ends',
  'src/cache/redis/connector.ts': 'has the methods of a socket',
  'src/cache/redis/relay-thread.ts': 'gives the environment to a thread',
  'src/cache/next/config.ts': 'reads the environment of Next.js',
  'src/cache/next/handler.ts': 'reads the environment and the clock of Next.js',
  'src/cache/next/store.ts': 'reads the environment and the clock of Next.js',
  'src/cache/codecs.ts': 'copies the Dates of a value',
  'src/cache/objects.ts': 'copies and freezes the Dates of a value',
  'src/cache/options.ts': 'emits a warning of the process',
  'src/cache/declaration.ts': 'emits a warning of the process',
  'src/cache/values.ts': 'emits a warning of the process',
  'src/base/system/addon.ts': 'loads an addon for this platform',
  'src/net/native/tls-addon.ts': 'checks the version of OpenSSL',
};

const root = resolve(import.meta.dirname, '../../..');
const files = [...sourceFiles('src'), ...sourceFiles('bin')].map((path) => {
  const text = readFileSync(join(root, path), 'utf8');
  return {
    path,
    module: moduleOf(path),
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
  const faults = faultsOf(({ path, module, text }) => {
    const imports = importsOf(path in FILES_WITH_HIGHER_TYPES ? withoutTypeImports(text) : text);
    return imports.flatMap((target) => importFault(path, module, target));
  });
  expect(faults).toEqual([]);
});

test(`a folder has at most ${FILES_PER_FOLDER_MAX} files`, () => {
  const folders = [...groupBy(files, ({ path }) => dirname(path))];
  expect(folders.filter(([, { length }]) => length > FILES_PER_FOLDER_MAX).map(([folder]) => folder)).toEqual([]);
});

test(`a file in bin/ only assembles, in at most ${LINES_PER_PROGRAM_MAX} lines`, () => {
  const long = files.filter(
    ({ module, text }) => module === 'bin' && text.split('\n').length - 1 > LINES_PER_PROGRAM_MAX,
  );
  expect(long.map(({ path }) => path)).toEqual([]);
});

test('no file switches over the types of values', () => {
  expect(faultsOf(({ code }) => code.match(/\bcase (rdb\.)?(TYPE|RDB)_\w+/g) ?? [])).toEqual([]);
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

test('the console and the client of the API take only types from other modules, except from documents', () => {
  const faults = [...sourceFiles('console'), ...sourceFiles('src/platform/api')].flatMap((path) =>
    importsOf(withoutTypeImports(readFileSync(join(root, path), 'utf8')))
      .filter(
        (target) =>
          target.startsWith('node:') ||
          /^(bin|src(?!\/platform\/api\b|\/parts\/documents$))/.test(join(dirname(path), target)),
      )
      .map((target) => `${path}: ${target}`),
  );
  expect(faults).toEqual([]);
});

test('the files listed as exceptions exist', () => {
  expect(Object.keys(FILES_WITH_GLOBALS).filter((path) => !existsSync(join(root, path)))).toEqual([]);
});

test('the checks detect faults', () => {
  const faults = (path: string, target: string): string => importFault(path, moduleOf(path), target).join();
  expect(faults('src/nodes/server/a.ts', '../../storage')).toBe('');
  expect(faults('src/nodes/server/handlers/a.ts', '../../../storage')).toBe('');
  expect(faults('src/nodes/server/handlers/a.ts', '../session')).toBe('');
  expect(faults('src/nodes/server/a.ts', '../../storage/arena')).toContain('not through the entry point');
  expect(faults('src/nodes/server/a.ts', './b.js')).toContain('extension');
  expect(faults('src/nodes/server/a.ts', '../proxy')).toContain('not from a lower layer');
  expect(faults('src/base/a.ts', '../resp')).toContain('not from a lower layer');
  expect(faults('src/nodes/proxy/a.ts', '../../storage')).toContain('forbidden');
  expect(faults('src/nodes/proxy/a.ts', '../../../test/x')).toContain('outside src');
  expect(faults('src/nodes/proxy/a.ts', '../proxy')).toContain('the entry point of its own module');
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
  const targetModule = moduleOf(parts.join('/'));
  const isEntryPoint = parts.join('/').replace(MODULE_FOLDER, '') === '';
  if (targetModule === module) return isEntryPoint ? [`${target}: the entry point of its own module`] : [];
  const needsEntryPoint =
    module !== 'public' && !PROGRAMS.includes(targetModule) && !INSIDERS[module]?.includes(targetModule);
  if (needsEntryPoint && !isEntryPoint) return [`${target}: not through the entry point`];
  if (layerOf(targetModule) >= layerOf(module)) return [`${target}: not from a lower layer`];
  if (FORBIDDEN.some(([from, to]) => from === module && to === targetModule)) return [`${target}: forbidden`];
  return [];
}

/** The folder of a value type has files of three layers, so that the proxy can load its commands without its data. */
function moduleOf(path: string): string {
  if (/^src\/values\/(.*\/)?commands\b/.test(path)) return 'commands';
  if (/^src\/values\/(.*\/)?handlers\b/.test(path)) return 'handlers of values';
  return basename(MODULE_FOLDER.exec(path)![0]);
}

function withoutTypeImports(text: string): string {
  return text.replace(/^import type [^;]*;/gm, '');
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
