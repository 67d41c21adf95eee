/**
 * Which test files run when, and beside what.
 *
 * - The quick run (`npm test`) has all files except those that are slow by nature. Its random tests play few rounds.
 * - The slow run (`--mode slow`) has the rest, and repeats with all rounds each file that imports test/rounds.ts.
 *   If it is given names, it runs those files, whatever their kind. `--mode all` has all files.
 *
 * All files run side by side, the longest first.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { defineConfig, type Plugin } from 'vitest/config';
import { BaseSequencer, parseCLI, type TestSpecification } from 'vitest/node';

const ROOT = import.meta.dirname;

/** These need minutes, a compiler, the network or new daemons for each case, so fewer rounds would not make them quick. */
const SLOW_BY_NATURE = [
  /-drill\.test\.ts$/,
  /\/(installed|peers|platform\/daemons)\//,
  /^test\/programs\/(access|background|batch-threads|cache-config|cache-server|memory-return|metrics|npm-start|open-files|users)\./,
  /^test\/net\/sanitizer-fuzz\./,
];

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
  /\/(arena|register-kernel|conformance|without-webassembly)\.test\.ts$/,
];

/**
 * Short tests end before optimised code pays: by default the optimiser takes a quarter of their CPU (measured, Node 20).
 * The workers fill the cores, so more threads for V8 would only take turns.
 */
const QUICK_FLAGS = ['--no-turbo-inlining', '--no-flush-bytecode', '--min-semi-space-size=32', '--v8-pool-size=1'];
if (process.version.startsWith('v20.')) QUICK_FLAGS.push('--interrupt-budget=600000');

const matches = (file: string, patterns: readonly RegExp[]) => patterns.some((pattern) => pattern.test(file));
const hasRounds = (file: string) => /from '(\.\.\/)+rounds'/.test(readFileSync(join(ROOT, file), 'utf8'));

function filesIn(folder: string, ending: string): string[] {
  return readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith(ending))
    .map((path) => `${folder}/${path.replaceAll('\\', '/')}`);
}

function testFiles(mode: string): string[] {
  const all = filesIn('test', '.test.ts');
  if (mode === 'all') return all;
  if (mode !== 'slow') return all.filter((file) => !matches(file, SLOW_BY_NATURE));
  const hasNames = parseCLI(['vitest', ...process.argv.slice(2)]).filter.length > 0;
  return all.filter((file) => hasNames || matches(file, SLOW_BY_NATURE) || hasRounds(file));
}

const PROJECTS = [
  { name: 'clusters', isolate: false, maxWorkers: 2, sequence: { groupOrder: 1 } },
  { name: 'shared', isolate: false, sequence: { groupOrder: 2 } },
  { name: 'isolated', sequence: { groupOrder: 2 } },
];

function projectOf(file: string): string {
  if (matches(file, WITH_CLUSTERS) && matches(file, SLOW_BY_NATURE)) return 'clusters';
  return matches(file, ISOLATED) ? 'isolated' : 'shared';
}

class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rankOf = ({ moduleId }: TestSpecification): number =>
      [ISOLATED, LONGEST, SLOW_BY_NATURE, [/./]].findIndex((patterns) => matches(relative(ROOT, moduleId), patterns));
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
    context.experimental_defineCacheKeyGenerator(() => indexes);
  },
};

export default defineConfig(({ mode }) => {
  const isSlow = ['slow', 'all'].includes(mode);
  if (isSlow) process.env.SLOTCACHE_ROUNDS ??= 'full';
  // The limit only ends a test that hangs. Listing the public names alone takes over a minute on a busy machine.
  const timeoutMs = isSlow || process.env.SLOTCACHE_ROUNDS === 'full' ? 600_000 : 180_000;
  const files = testFiles(mode);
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
      testTimeout: timeoutMs,
      hookTimeout: timeoutMs,
      // The default of one second would assert a duration, which a loaded machine does not keep.
      expect: { poll: { timeout: 20_000 } },
      // Many tests wait for timers or processes, so two workers would leave two cores idle for a quarter of the time.
      maxWorkers: 3,
      execArgv: isSlow ? [] : QUICK_FLAGS,
      sequence: { sequencer: LongestFirst },
      experimental: { fsModuleCache: true },
      projects: PROJECTS.map((project) => ({
        extends: true,
        mode,
        test: { ...project, include: files.filter((file) => projectOf(file) === project.name) },
      })),
    },
  };
});
