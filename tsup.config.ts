import { readdirSync, writeFileSync } from 'node:fs';
import { posix, relative } from 'node:path';
import { defineConfig, type Options } from 'tsup';
import manifest from './package.json';
import { BANNER, renderChunk, REQUIRED, type Chunk } from './scripts/build-chunk';
import { linesOf, packLines, type Lines } from './scripts/build-lines';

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
  'bin/cache/relay': 'src/programs/daemon/relay-thread.ts',
  'bin/cache/next-handler': 'src/cache/next/handler.ts',
  'bin/server/job': 'src/programs/daemon/job-thread.ts',
  'bin/admin/loader': 'src/programs/daemon/backup-loader.ts',
  'bin/agent/balancer': 'src/programs/daemon/balancer/balancer.ts',
};

/** A bundler takes a chunk as a whole or not at all. A file that is also an entry point gets a chunk of its own. */
const small = { 'small/slot-of': 'src/slots/slot-of.ts', 'small/encode-command': 'src/resp/encode-command.ts' };

/** With a chunk of its own, valibot is loaded only by the entry points that read JSON. */
const json = { 'small/json': 'src/base/json.ts' };

const REQUIRING_FILE = 'dist/required.cjs';
/**
 * Tools such as the standalone build of Next.js copy only the files that a program refers to. This function is never called. It
 * names the programs of a local server and of a relay, and the addons, in forms that bundlers leave alone. Turbopack follows the first, and
 * @vercel/nft the others.
 */
const TRACED_FILES = `exports.traced = () => {
  require("child_process").fork("./bin/cache/server.js");
  require("child_process").fork(require("path").join(__dirname, "bin/cache/server.js"));
  require("child_process").fork("./bin/cache/relay.js");
  require("child_process").fork(require("path").join(__dirname, "bin/cache/relay.js"));
${readdirSync('native')
  .filter((name) => name.endsWith('.node'))
  .map((name) => `  require("fs").statSync(require("path").join(__dirname, "../native/${name}"));\n`)
  .join('')}};\n`;

type Plugin = NonNullable<Options['plugins']>[number];

/** Writes the package: each chunk for `import`, those of the library also for `require`, and the table of their lines. */
function packageFiles(): Plugin {
  const chunks = new Map<string, Chunk & { imports: string[] }>();
  const lines = new Map<string, Lines>();
  const nameOf = (path: string): string => relative('dist', path).replaceAll('\\', '/').replace(/\.js$/, '');
  return {
    name: 'package-files',
    renderChunk(code, info) {
      const name = nameOf(info.path);
      const chunk = {
        code,
        isEntryPoint: info.entryPoint !== undefined,
        requiringFile: `./${posix.relative(posix.dirname(`dist/${name}`), REQUIRING_FILE)}`,
        imports: info.imports!.filter(({ external }) => !external).map(({ path }) => nameOf(path)),
      };
      chunks.set(name, chunk);
      lines.set(name, linesOf(info.map as string));
      // Without a map, tsup writes no file for it and no comment that names one.
      info.map = null;
      return { code: renderChunk(chunk, 'js') };
    },
    buildEnd() {
      const required = new Set(Object.keys(library));
      for (const name of required) {
        const chunk = chunks.get(name)!;
        for (const imported of chunk.imports) required.add(imported);
        // `require('ioredis')` returns a class, so its replacement must too. The class has the other exports as properties.
        const tail = name === 'testing/ioredis/index' ? 'module.exports=exports.default;\n' : '';
        writeFileSync(`dist/${name}.cjs`, renderChunk(chunk, 'cjs') + tail);
      }
      const exported = REQUIRED.map((name) => `exports["${name}"] = require("${name}");\n`);
      writeFileSync(REQUIRING_FILE, exported.join('') + TRACED_FILES);
      packLines(lines);
    },
  };
}

/** The tools measure and simulate the code in the form that the package has. */
const toolFiles: Plugin = {
  name: 'tool-files',
  renderChunk: (code, { entryPoint }) => ({
    code: renderChunk({ code, isEntryPoint: entryPoint !== undefined, requiringFile: null }, 'js'),
  }),
};

/** scripts/build.mjs chooses one of these passes by its name. */
const PASSES: Record<string, Options> = {
  code: { entry: { ...library, ...programs, ...small, ...json }, sourcemap: true, plugins: [packageFiles()] },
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
    plugins: [toolFiles],
  },
};

export default defineConfig(({ name = 'code' }) => ({
  target: 'node26',
  platform: 'node',
  format: 'esm',
  splitting: true,
  // We use a small part of valibot. Loading all of it would add about 2 % to the start of a data node (measured).
  noExternal: ['valibot'],
  banner: { js: BANNER },
  // Comments and blanks are a third of the code that Node must parse at each start. Names stay, and lines stay short, for stack traces.
  minifyWhitespace: true,
  esbuildOptions(options) {
    options.lineLimit = 200;
    options.sourcesContent = false;
  },
  ...PASSES[name],
}));
