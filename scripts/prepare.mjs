/**
 * npm runs this before it packs the package, and when a user installs it from git: both need dist/. It does not run for
 * users of the published package.
 *
 * Output goes to standard error, because `npm pack` prints its result on standard output.
 */
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';

const { npm_command: command, npm_execpath: npm } = process.env;
const node = (...args) => execFileSync(process.execPath, args, { stdio: ['ignore', 2, 2] });

// After `npm ci` in a checkout, each script builds what it needs. `npm start` need not wait for the type declarations.
const isInstalledHere = command === 'ci' && process.env.INIT_CWD === process.cwd();
// `npx cachectl` in a checkout also comes here. It must not replace the files of a running cluster.
const isRunHere = command === 'exec' && existsSync('dist/bin/cachectl.js');
if (!isInstalledHere && !isRunHere) {
  if (command === 'pack' && !existsSync('node_modules')) node(npm, 'ci', '--include=dev', '--dry-run=false');
  node('scripts/build.mjs', '--if-stale');
}
