/**
 * How test files run, and beside what. test/suites.ts says which of them a `--mode` has.
 *
 * Without a mode, a file or folder that is named runs with few rounds, unless it is slow by nature. `--mode all` runs any
 * file with all rounds. Files run side by side, the longest first.
 */
import { mkdirSync, readdirSync } from 'node:fs';
import { join, relative } from 'node:path';
import { defineConfig, type Plugin } from 'vitest/config';
import { BaseSequencer, parseCLI, type TestSpecification } from 'vitest/node';
import { isSlow, SUITES, testNames, type Suite } from './test/suites.ts';

const ROOT = import.meta.dirname;
const CACHE_FOLDER = join(ROOT, 'node_modules/.cache');
mkdirSync(CACHE_FOLDER, { recursive: true });

/**
 * These run whole clusters, whose daemons need half a core even while they wait. With three such files on two cores,
 * each takes up to seven times as long as alone (measured). So they run two at a time, before the others.
 */
const WITH_CLUSTERS = [
  /^test\/drill\/.*-drill\./,
  /\/platform\/daemons\/|\/(production|separate-daemons|documentation|applications-drill)\./,
];

/** These take minutes. If one began late, the other workers would have to wait for it. */
const LONGEST = [
  /^test\/drill\/.*-drill\./,
  /\/(crash-matrix|production|console|documentation|applications-drill|package|simulation|system)\./,
];

/**
 * These replace modules or globals, measure their process or need a quiet one, so each gets a process of its own.
 * The other files share processes, because loading the source again for each one would take longer than their tests.
 */
const ISOLATED = [
  /\/(base\/buffers|server\/blocking|testing\/(drop-in|examples|faked-timers)|transcripts\/transcripts)\./,
  /\/(arena|register-kernel|conformance|without-webassembly|node-flags|warm-up|loop-lag)\.test\.ts$/,
];

/**
 * Short tests end before optimised code pays: by default the optimiser takes a quarter of their CPU (measured, Node 20).
 * The workers fill the cores, so more threads for V8 would only take turns.
 */
const QUICK_FLAGS = ['--no-turbo-inlining', '--no-flush-bytecode', '--min-semi-space-size=32', '--v8-pool-size=1'];

const matches = (file: string, patterns: readonly RegExp[]) => patterns.some((pattern) => pattern.test(file));
const isSlowFile = (file: string) => isSlow(file.slice('test/'.length, -'.test.ts'.length));

function filesIn(folder: string, ending: string): string[] {
  return readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith(ending))
    .map((path) => `${folder}/${path.replaceAll('\\', '/')}`);
}

function suiteOf(mode: string): Suite {
  if (mode === 'all') return { has: () => true, isFull: true };
  if (Object.hasOwn(SUITES, mode)) return SUITES[mode];
  if (mode !== 'test') throw new Error(`The modes are: all, ${Object.keys(SUITES).join(', ')}`);
  const { filter } = parseCLI(['vitest', ...process.argv.slice(2)]);
  // Vitest would leave such a file out without a word.
  for (const word of filter) {
    const named = testNames().filter((name) =>
      `${ROOT}/test/${name}.test.ts`.includes(word.replace(/^\.\/|:\d+$/g, '')),
    );
    if (named.length > 0 && named.every(isSlow))
      throw new Error(`${word} is slow, so run: npm run test:all -- ${word}`);
  }
  return filter.length > 0 ? { has: (name) => !isSlow(name) } : SUITES.quick;
}

const PROJECTS = [
  { name: 'clusters', isolate: false, maxWorkers: 2, sequence: { groupOrder: 1 } },
  { name: 'shared', isolate: false, sequence: { groupOrder: 2 } },
  { name: 'isolated', sequence: { groupOrder: 2 } },
];

function projectOf(file: string): string {
  if (matches(file, WITH_CLUSTERS) && isSlowFile(file)) return 'clusters';
  return matches(file, ISOLATED) ? 'isolated' : 'shared';
}

class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rankOf = ({ moduleId }: TestSpecification): number => {
      const file = relative(ROOT, moduleId);
      return [matches(file, ISOLATED), matches(file, LONGEST), isSlowFile(file), true].indexOf(true);
    };
    return (await super.sort(files)).sort((a, b) => rankOf(a) - rankOf(b));
  }
}

/**
 * In vitest each use of an imported name calls a getter, and one more for each index.ts on the way. This code turns the
 * getters of a loaded module into values, which saves a fifth of the CPU of the storage models (measured). A name that
 * a cycle of imports has not defined yet keeps its getter.
 */
const PLAIN_EXPORTS = `
;for (const [name, value] of Object.entries(__vite_ssr_exports__)) {
  if (value !== undefined) Object.defineProperty(__vite_ssr_exports__, name, { value, writable: true });
}
// V8 gives an object fast properties when it is used as a prototype.
for (const _ in Object.create(__vite_ssr_exports__)) break;`;

const fastModules: Plugin = {
  name: 'fast-modules',
  enforce: 'post',
  transform(code, id) {
    if (!id.startsWith(`${ROOT}/src/`) || !id.endsWith('.ts')) return null;
    if (/^export let /m.test(code))
      this.error('Tests and built code would not see changes of an `export let`. Export a function.');
    return { code: code + PLAIN_EXPORTS, map: null };
  },
  configureVitest(context) {
    // The cache of transformed modules holds resolved imports, which are wrong once a file has become a folder.
    const indexes = ['src', 'test'].flatMap((folder) => filesIn(folder, 'index.ts')).join();
    context.defineCacheKeyGenerator(() => indexes);
  },
};

export default defineConfig(({ mode }) => {
  const { has, isFull = false, isSerial = false, isOnlyLoaded = false } = suiteOf(mode);
  const isLong = isFull || isSerial;
  if (isFull) process.env.SLOTCACHE_ROUNDS ??= 'full';
  // The limit only ends a test that hangs. Listing the public names alone takes over a minute on a busy machine.
  const timeoutMs = isLong || process.env.SLOTCACHE_ROUNDS === 'full' ? 600_000 : 180_000;
  const files = testNames()
    .filter(has)
    .map((name) => `test/${name}.test.ts`);
  return {
    plugins: [fastModules],
    resolve: {
      // Examples import the package by its name, as its users do; here that is the source.
      alias: [
        { find: /^slotcache$/, replacement: `${ROOT}/src/public/index.ts` },
        { find: /^slotcache\/(.*)$/, replacement: `${ROOT}/src/public/$1.ts` },
      ],
    },
    test: {
      setupFiles: [
        'test/equal-bytes.ts',
        'test/folder-removal.ts',
        'test/property-seed.ts',
        'test/transport-choice.ts',
      ],
      // No title matches this, so neither a test nor a hook runs. Some files have tests only for the peers that are installed.
      ...(isOnlyLoaded && { testNamePattern: /(?!)/, passWithNoTests: true }),
      // The programs keep their compiled code here, and not in the home of whoever runs the tests.
      env: { CACHE_DIRECTORY: CACHE_FOLDER },
      testTimeout: timeoutMs,
      hookTimeout: timeoutMs,
      // The default of one second would assert a duration, which a loaded machine does not keep.
      expect: { poll: { timeout: 20_000 } },
      // Many tests wait for timers or processes, so two workers would leave two cores idle for a quarter of the time.
      maxWorkers: 3,
      execArgv: isLong && !isOnlyLoaded ? [] : QUICK_FLAGS,
      sequence: { sequencer: LongestFirst },
      fsModuleCache: true,
      projects: PROJECTS.map((project) => ({
        extends: true,
        mode,
        test: {
          ...project,
          ...(isSerial && { maxWorkers: 1 }),
          include: files.filter((file) => (isOnlyLoaded ? 'shared' : projectOf(file)) === project.name),
        },
      })),
    },
  };
});
