import { transform } from 'esbuild';
import { defineConfig, type Options } from 'tsup';
import manifest from './package.json';

/** The published files: dist/<path>.js is built from src/<path>.ts, and dist/bin/<name>.js from bin/<name>.ts. */
const entryPoints = Object.values(manifest.exports).flatMap((entry) =>
  typeof entry === 'string' ? [] : [pathInDist(entry.import.default)],
);
const programs = [
  ...Object.values(manifest.bin).map(pathInDist),
  'bin/cluster/end-with-parent',
  'bin/cluster/reaper',
  'bin/agent/balancer',
];

function pathInDist(file: string): string {
  return file.slice('./dist/'.length, -'.js'.length);
}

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

/** dist/ is the package as it is published; build/ has the programs of this repository's own npm scripts. */
const common: Options = {
  target: 'node20',
  platform: 'node',
  clean: false,
  sourcemap: false,
  plugins: [dropComments, keepConstants],
};

export default defineConfig([
  {
    ...common,
    entry: Object.fromEntries(entryPoints.map((path) => [path, `src/${path}.ts`])),
    format: ['esm', 'cjs'],
    // The addon is found by `createRequire`, which takes a URL or a path.
    esbuildOptions(options, { format }) {
      if (format === 'cjs') options.define = { ...options.define, 'import.meta.url': '__filename' };
    },
    splitting: true,
    // TypeScript 6 objects to an option that tsup's declaration build sets by itself.
    dts: process.env.SLOTCACHE_DECLARATIONS !== 'no' && { compilerOptions: { ignoreDeprecations: '6.0' } },
  },
  {
    ...common,
    entry: Object.fromEntries(programs.map((path) => [path, `${path}.ts`])),
    format: ['esm'],
    splitting: true,
    dts: false,
  },
  {
    ...common,
    outDir: 'build',
    external: ['bullmq'],
    entry: {
      bench: 'bench/index.ts',
      'snapshot-traffic': 'bench/snapshot-traffic.ts',
      drill: 'test/drill/index.ts',
      fuzz: 'test/fuzz/index.ts',
      sim: 'test/sim/main.ts',
    },
    format: ['esm'],
    splitting: true,
    dts: false,
  },
]);
