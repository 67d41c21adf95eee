import { transform } from 'esbuild';
import { defineConfig, type Options } from 'tsup';
import manifest from './package.json';

/** The entry point `slotcache/<name>` is dist/<name>/index.js, which is built from src/public/<name>.ts. */
const library = Object.fromEntries(
  Object.keys(manifest.exports)
    .filter((path) => !path.endsWith('.json'))
    .map((path) => path.slice('./'.length))
    .map((name) => (name === '' ? ['index', 'src/public/index.ts'] : [`${name}/index`, `src/public/${name}.ts`])),
);

/** The paths in dist/bin must stay, because running agents and supervisors start the programs of newer versions. */
const programs = {
  ...Object.fromEntries(Object.keys(manifest.bin).map((name) => [`bin/${name}`, `bin/${name}.ts`])),
  'bin/cluster/end-with-parent': 'src/local/end-with-parent.ts',
  'bin/cluster/reaper': 'src/local/reaper.ts',
  'bin/agent/balancer': 'src/daemon/balancer/balancer.ts',
};

/**
 * esbuild turns top-level `const` into `var` when it bundles, and V8 then no longer folds these constants into code:
 * the slot hash takes 15 % longer (measured, Node 20). Only constants of ours have names in capitals; they get their
 * `const` back.
 */
const keepConstants: NonNullable<Options['plugins']>[number] = {
  name: 'keep-constants',
  renderChunk: (code) => ({ code: code.replace(/^var (?=[A-Z][A-Z0-9_]* = )/gm, 'const ') }),
};

/**
 * Comments are a sixth of the code that Node must parse at each start, and their characters beyond ASCII make it keep
 * the whole text with two bytes each. The second pass restores the lines, for stack traces.
 */
const dropComments: typeof keepConstants = {
  name: 'drop-comments',
  renderChunk: async (code) => ({
    code: (await transform((await transform(code, { minifyWhitespace: true })).code)).code,
  }),
};

/** scripts/build.mjs chooses one of these passes by its name. */
const PASSES: Record<string, Options> = {
  esm: { entry: { ...library, ...programs }, format: 'esm' },
  // The addon is found by `createRequire`, which takes a URL or a path.
  cjs: { entry: library, format: 'cjs', define: { 'import.meta.url': '__filename' } },
  tools: {
    outDir: 'build',
    external: ['bullmq'],
    entry: {
      bench: 'bench/index.ts',
      'snapshot-traffic': 'bench/snapshot-traffic.ts',
      drill: 'test/drill/index.ts',
      fuzz: 'test/fuzz/index.ts',
      sim: 'test/sim/main.ts',
    },
    format: 'esm',
  },
};

export default defineConfig(({ name = 'esm' }) => ({
  target: 'node20',
  platform: 'node',
  splitting: true,
  plugins: [dropComments, keepConstants],
  ...PASSES[name],
}));
