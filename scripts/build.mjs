/**
 * `npm run build [-- --if-stale] [--no-declarations]`: builds dist/, which is the package as it is published, and build/,
 * the programs that the other npm scripts run.
 *
 * Those scripts and the tests call it with `--if-stale`: it then builds only if a source is newer than the last build.
 * Type declarations take most of the time, and a program runs without them.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { buildConsole } from './build-console.mjs';

const FOLDERS = ['dist', 'build'];
const SOURCES = ['src', 'bin', 'console', 'bench', 'test', 'package.json', 'tsup.config.ts', 'tsconfig.json'];
/** No program imports tests; without this, each edit of one would cost a build. */
const isSource = (path) => /\.(tsx?|json|css|html|svg)$/.test(path) && !path.endsWith('.test.ts');
/** Files that every build writes, the second one only with declarations. */
const CODE = 'dist/bin/cache-server.js';
const DECLARATIONS = 'dist/index.d.ts';

const { values } = parseArgs({
  options: {
    'if-stale': { type: 'boolean', default: false },
    'no-declarations': { type: 'boolean', default: false },
  },
});
const withDeclarations = !values['no-declarations'];

if (!values['if-stale'] || isStale()) build();

function isStale() {
  const changedMs = newest(SOURCES);
  const stamps = withDeclarations ? [CODE, DECLARATIONS] : [CODE];
  return stamps.some((stamp) => !existsSync(stamp) || statSync(stamp).mtimeMs < changedMs);
}

function build() {
  console.log('Building slotcache …');
  const startMs = Date.now();
  const env = { ...process.env, SLOTCACHE_DECLARATIONS: withDeclarations ? 'yes' : 'no' };
  const tsup = 'node_modules/tsup/dist/cli-default.js';
  const { status } = spawnSync(process.execPath, [tsup, '--silent'], { stdio: 'inherit', env });
  if (status !== 0) process.exit(1);
  buildConsole();
  FOLDERS.forEach((folder) => removeLeftovers(folder, startMs));
}

/**
 * Removes what earlier builds wrote and this one did not: everything in dist/ would be published. Done after the build,
 * not before, because tests and daemons may be using these files.
 */
function removeLeftovers(folder, startMs) {
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) {
      removeLeftovers(path, startMs);
      if (readdirSync(path).length === 0) rmSync(path, { recursive: true });
    } else if (statSync(path).mtimeMs < startMs && (withDeclarations || !/\.d\.c?ts$/.test(path))) {
      rmSync(path, { force: true });
    }
  }
}

function newest(paths) {
  let latest = 0;
  for (const path of paths) {
    const stat = statSync(path);
    if (stat.isDirectory()) latest = Math.max(latest, newest(readdirSync(path).map((name) => join(path, name))));
    else if (isSource(path)) latest = Math.max(latest, stat.mtimeMs);
  }
  return latest;
}
