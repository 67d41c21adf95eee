import { readdirSync, writeFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { dirname, relative } from 'node:path';
import { transform, type TransformOptions } from 'esbuild';
import MagicString from 'magic-string';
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
  'bin/cluster/end-with-parent': 'src/programs/local/end-with-parent.ts',
  'bin/cluster/reaper': 'src/programs/local/reaper.ts',
  'bin/cluster/backup-taker': 'src/programs/machine/backup-taker.ts',
  'bin/cache/server': 'src/programs/daemon/shared-cache.ts',
  'bin/cache/next-handler': 'src/cache/next/handler.ts',
  'bin/server/job': 'src/programs/daemon/job-thread.ts',
  'bin/admin/loader': 'src/programs/daemon/backup-loader.ts',
  'bin/agent/balancer': 'src/programs/daemon/balancer/balancer.ts',
};

/** A bundler takes a chunk as a whole or not at all. A file that is also an entry point gets a chunk of its own. */
const small = { 'small/slot-of': 'src/slots/slot-of.ts', 'small/encode-command': 'src/resp/encode-command.ts' };

/** With a chunk of its own, valibot is loaded only by the entry points that read JSON. */
const json = { 'small/json': 'src/base/json.ts' };

const IMPORT = /^import (?:(.*) from )?".*";\n/gm;
const EXPORT = /^export \{(.*)\};\n/m;

type Plugin = NonNullable<Options['plugins']>[number];
type Chunk = Parameters<NonNullable<Plugin['renderChunk']>>[1];

/** Only the build of the package has source maps, because they take most of its time. */
function resultOf(text: MagicString, { map, path }: Chunk) {
  return {
    code: text.toString(),
    ...(map && { map: text.generateMap({ source: path, hires: 'boundary' }).toString() }),
  };
}

/** esbuild continues the source map at the end of its input, so one result can pass through it again. */
async function transformed(input: { code: string; map?: string }, { map, path }: Chunk, options: TransformOptions) {
  const comment = input.map
    ? `\n//# sourceMappingURL=data:application/json;base64,${Buffer.from(input.map).toString('base64')}`
    : '';
  const output = await transform(input.code + comment, {
    ...options,
    sourcemap: Boolean(map),
    sourcefile: path,
    sourcesContent: false,
  });
  return { code: output.code, ...(map && { map: output.map }) };
}

/** Returns the local name of each binding in a clause such as `a, { b, c as d }`. */
const importedNames = (clause = ''): string[] => clause.match(/[\w$]+(?=\s*(?:[,}]|$))/g) ?? [];

/**
 * Puts the code of a chunk into a function, whose parameters are the imports. V8 folds the variables of a function into
 * compiled code if nothing assigns to them. At the top of a module it does so only for a `const` that is not exported, and
 * loads and checks every other constant, function and class at each use.
 *
 * So a binding is copied once. That is correct, because chunks have no cycles and no module has an `export let`.
 */
const foldConstants: Plugin = {
  name: 'fold-constants',
  renderChunk(code, chunk) {
    const exported = EXPORT.exec(code)?.[1].split(',');
    if (chunk.entryPoint !== undefined || exported === undefined) return null;
    const imports = [...code.matchAll(IMPORT)];
    const parameters = imports.flatMap(([, clause]) => importedNames(clause)).join(', ');
    const names = exported.map((each) => each.trim().split(' as '));
    const text = new MagicString(code)
      .replace(IMPORT, '')
      .replace(EXPORT, '')
      .prepend(`const [${names.map((_, i) => `$${i}`).join(', ')}] = (function (${parameters}) {\n`)
      .prepend(imports.map(([line]) => line).join(''))
      .append(`return [${names.map(([local]) => local).join(', ')}];\n})(${parameters});\n`)
      .append(`export { ${names.map((name, i) => `$${i} as ${name.at(-1)}`).join(', ')} };\n`);
    return resultOf(text, chunk);
  },
};

/**
 * Comments are a sixth of the code that Node must parse at each start, and their characters beyond ASCII make it keep
 * the whole text with two bytes each. The second pass restores the lines, which the other plugins read.
 */
const dropComments: Plugin = {
  name: 'drop-comments',
  renderChunk: async (code, chunk) =>
    transformed(await transformed({ code }, chunk, { minifyWhitespace: true }), chunk, {}),
};

/** These dependencies are CommonJS, and every node needs them. */
const REQUIRED = ['denque', 'eventemitter3'];
const REQUIRING_FILE = 'dist/required.cjs';
/**
 * Tools such as the standalone build of Next.js copy only the files that a program refers to. This function is never called. It
 * names the program of a local cache and the addons, in forms that bundlers leave alone. Turbopack follows the first, and
 * @vercel/nft the others.
 */
const TRACED_FILES = `exports.traced = () => {
  require("child_process").fork("./bin/cache/server.js");
  require("child_process").fork(require("path").join(__dirname, "bin/cache/server.js"));
${readdirSync('native')
  .filter((name) => name.endsWith('.node'))
  .map((name) => `  require("fs").statSync(require("path").join(__dirname, "../native/${name}"));\n`)
  .join('')}};\n`;

/** Turns the clause of an import into declarations that take their values from an expression. */
const declarationsOf = (clause: string, value: string): string =>
  clause
    .match(/\{.*\}|[\w$]+(?=,|$)/g)!
    .map((names) => `const ${names.replaceAll(' as ', ': ')} = ${value};\n`)
    .join('');

/**
 * Avoids three costs of `import`, which together are a tenth of the start of a server (measured, Node 20):
 *
 * - An entry point imports chunks of which it uses nothing. The library has no side effects, so these imports go.
 * - Node reads every export of a built-in module, and so loads what it would load lazily, such as WebCrypto.
 * - Node scans the text of a CommonJS module for its exports. It need not scan those that a short file requires.
 *
 * Built-in modules are also taken past the `require` of a test runner, which may return mocks of them.
 */
const cheapenImports: Plugin = {
  name: 'cheapen-imports',
  renderChunk(code, chunk) {
    const { entryPoint, path } = chunk;
    if (this.options.outDir !== 'dist' || (entryPoint !== undefined && !/^src\/(public|testing)\//.test(entryPoint)))
      return null;
    const heads = new Set<string>();
    // A bundled library needs this global as soon as it is loaded, and Jest's jsdom lacks it.
    if (code.includes('new TextDecoder(')) heads.add('const { TextDecoder } = process.getBuiltinModule("util");\n');
    const body = new MagicString(code).replace(IMPORT, (line: string, clause?: string) => {
      const source = line.split('"')[1];
      if (clause === undefined) return '';
      // The `createRequire` of Jest must find ioredis, so that the kit and the test share it.
      if (this.format === 'cjs' && source === 'module') return line;
      if (isBuiltin(source)) return declarationsOf(clause, `process.getBuiltinModule("${source}")`);
      if (!REQUIRED.includes(source)) return line;
      heads.add(`import $required from "./${relative(dirname(path), REQUIRING_FILE).replaceAll('\\', '/')}";\n`);
      return declarationsOf(clause, `$required["${source}"]`);
    });
    return resultOf(body.prepend([...heads].join('')), chunk);
  },
  buildEnd() {
    const lines = REQUIRED.map((name) => `exports["${name}"] = require("${name}");\n`);
    if (this.options.outDir === 'dist') writeFileSync(REQUIRING_FILE, lines.join('') + TRACED_FILES);
  },
};

/**
 * Blanks are a fifth of the code of a chunk. Its names stay, and its lines stay short, for stack traces.
 * CommonJS keeps them: the source map of tsup's conversion is right only for whole lines, so each statement needs its own.
 */
const dropBlanks: Plugin = {
  name: 'drop-blanks',
  async renderChunk(code, chunk) {
    if (chunk.entryPoint !== undefined || this.format === 'cjs') return null;
    // A limit on lines would also break the path of an import, which not every tool can read.
    const imports = code.match(IMPORT) ?? [];
    const exported = EXPORT.exec(code)?.[0] ?? '';
    const bare = resultOf(new MagicString(code).replace(IMPORT, '').replace(EXPORT, ''), chunk);
    const body = await transformed(bare, chunk, { minifyWhitespace: true, lineLimit: 200 });
    // In a source map, a semicolon ends a line.
    const map = body.map?.replace('"mappings": "', `$&${';'.repeat(imports.length)}`);
    return { code: imports.join('') + body.code + exported, ...(map && { map }) };
  },
};

/** `require('ioredis')` returns a class, so its replacement must too. The class has the other exports as properties. */
const exportClass: Plugin = {
  name: 'export-class',
  renderChunk(code, { entryPoint }) {
    const isReplacement = this.format === 'cjs' && entryPoint === library['testing/ioredis/index'];
    return isReplacement ? { code: `${code}module.exports = exports.default;\n` } : null;
  },
};

/** scripts/build.mjs chooses one of these passes by its name. */
const PASSES: Record<string, Options> = {
  esm: { entry: { ...library, ...programs, ...small, ...json }, format: 'esm' },
  // The addon is found by `createRequire`, which takes a URL or a path.
  cjs: {
    entry: { ...library, ...json },
    format: 'cjs',
    define: { 'import.meta.url': '__filename' },
    // tsup would turn each of these operators into a call with closures.
    esbuildOptions(options) {
      options.supported = { 'optional-chain': false, 'nullish-coalescing': false };
    },
  },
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
  target: 'node26',
  platform: 'node',
  splitting: true,
  // We use a small part of valibot. Loading all of it would add about 2 % to the start of a data node (measured).
  noExternal: ['valibot'],
  plugins: [dropComments, foldConstants, cheapenImports, dropBlanks, exportClass],
  ...PASSES[name],
}));
