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

const IMPORT = /^import (?:(.*) from )?".*";\n/gm;
const EXPORT = /^export \{(.*)\};\n/m;

/** Returns the local name of each binding in a clause such as `a, { b, c as d }`. */
const importedNames = (clause = ''): string[] => clause.match(/[\w$]+(?=\s*(?:[,}]|$))/g) ?? [];

/**
 * Puts the code of a chunk into a function, whose parameters are the imports. V8 folds the variables of a function into
 * compiled code if nothing assigns to them. At the top of a module it does so only for a `const` that is not exported, and
 * loads and checks every other constant, function and class at each use.
 *
 * So a binding is copied once. That is correct, because chunks have no cycles and no module has an `export let`.
 */
const foldConstants: NonNullable<Options['plugins']>[number] = {
  name: 'fold-constants',
  renderChunk(code, { entryPoint }) {
    const exported = EXPORT.exec(code)?.[1].split(',');
    if (entryPoint !== undefined || exported === undefined) return null;
    const imports = [...code.matchAll(IMPORT)];
    const parameters = imports.flatMap(([, clause]) => importedNames(clause)).join(', ');
    const names = exported.map((each) => each.trim().split(' as '));
    const lines = [
      ...imports.map(([line]) => line),
      `const [${names.map((_, i) => `$${i}`).join(', ')}] = (function (${parameters}) {\n`,
      code.replace(IMPORT, '').replace(EXPORT, ''),
      `return [${names.map(([local]) => local).join(', ')}];\n})(${parameters});\n`,
      `export { ${names.map((name, i) => `$${i} as ${name.at(-1)}`).join(', ')} };\n`,
    ];
    return { code: lines.join('') };
  },
};

/**
 * Comments are a sixth of the code that Node must parse at each start, and their characters beyond ASCII make it keep
 * the whole text with two bytes each. The second pass restores the lines, for stack traces.
 */
const dropComments: typeof foldConstants = {
  name: 'drop-comments',
  renderChunk: async (code) => ({
    code: (await transform((await transform(code, { minifyWhitespace: true })).code)).code,
  }),
};

/** `require('ioredis')` returns a class, so its replacement must too. The class has the other exports as properties. */
const exportClass: typeof foldConstants = {
  name: 'export-class',
  renderChunk(code, { entryPoint }) {
    const isReplacement = this.format === 'cjs' && entryPoint === library['testing/ioredis/index'];
    return isReplacement ? { code: `${code}module.exports = exports.default;\n` } : null;
  },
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
      'turn-probe': 'bench/turn-probe.ts',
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
  plugins: [dropComments, foldConstants, exportClass],
  ...PASSES[name],
}));
