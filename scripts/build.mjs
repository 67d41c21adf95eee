/**
 * `npm run build [-- --if-stale] [part …]`: builds the named parts. Without a name, it builds dist/, the package as it is published.
 *
 * The npm scripts and the tests ask only for the parts that they run, with `--if-stale`. A part is then built only if
 * one of its sources is newer than its last build.
 */
import { copyFileSync, existsSync, readdirSync, rmSync, statSync, utimesSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parseArgs } from 'node:util';

const SOURCES = ['src', 'scripts', 'package.json', 'tsup.config.ts', 'tsconfig.json', 'tsconfig.build.json'];

/** A part owns the files that match `files` below the folder of `stamp`. The time of `stamp` is that of its build. */
const PARTS = {
  /** The programs, the console, and the library for `import` and `require`. */
  code: {
    sources: [...SOURCES, 'bin', 'console'],
    stamp: 'dist/index.js',
    files: /\.(c?js|br)$/,
    async build() {
      await bundle('code');
      // This library is bundled, because it has no form that `require` can load under Jest.
      copyFileSync('node_modules/@exodus/bytes/LICENSE', 'dist/LICENSE.exodus-bytes.txt');
      copyFileSync('node_modules/valibot/LICENSE.md', 'dist/LICENSE.valibot.txt');
      (await import('./build-console.mjs')).buildConsole();
    },
  },
  types: {
    sources: SOURCES,
    stamp: 'dist/index.d.ts',
    files: /\.d\.c?ts$/,
    build: async () => (await import('./build-declarations.mjs')).buildDeclarations(),
  },
  /** The programs of `npm run bench`, `drill`, `fuzz` and `sim`. */
  tools: {
    sources: [...SOURCES, 'bench', 'test'],
    stamp: 'build/bench.js',
    files: /\.js$/,
    build: () => bundle('tools'),
  },
};

const { values, positionals } = parseArgs({
  options: { 'if-stale': { type: 'boolean' } },
  allowPositionals: true,
});
const names = positionals.length > 0 ? positionals : ['types', 'code'];
if (!names.every((name) => Object.hasOwn(PARTS, name))) {
  console.error(`The parts of the build are: ${Object.keys(PARTS).join(', ')}`);
  process.exit(1);
}
const parts = names.map((name) => PARTS[name]).filter((part) => !values['if-stale'] || isStale(part));
if (parts.length > 0) console.log('Building slotcache …');
await Promise.all(parts.map(buildPart));

async function bundle(name) {
  await (await import('tsup')).build({ name, silent: true });
}

function isStale({ sources, stamp }) {
  return !existsSync(stamp) || statSync(stamp).mtimeMs < newest(sources);
}

async function buildPart({ build, stamp, files }) {
  const startMs = Date.now();
  try {
    await build();
  } catch (error) {
    console.error(error.message);
    if (existsSync(stamp)) utimesSync(stamp, 0, 0);
    process.exitCode = 1;
    return;
  }
  // Everything in dist/ would be published. Old files go only now, because tests and daemons may be using them.
  for (const name of readdirSync(dirname(stamp), { recursive: true })) {
    const path = join(dirname(stamp), name);
    if (files.test(name) && statSync(path).mtimeMs < startMs) rmSync(path, { force: true });
  }
}

/** No program imports tests or transcripts, so an edit of one costs no build. */
function newest(paths) {
  let latest = 0;
  for (const path of paths) {
    const stat = statSync(path);
    if (stat.isDirectory()) latest = Math.max(latest, newest(readdirSync(path).map((name) => join(path, name))));
    else if (/(?<!\.test)\.(tsx?|mjs|json|css|html|svg)$/.test(path)) latest = Math.max(latest, stat.mtimeMs);
  }
  return latest;
}
