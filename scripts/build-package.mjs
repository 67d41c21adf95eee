/**
 * Builds dist/ before the package is packed (`prepack`), and when a user installs it from git (`postprepare`, which npm runs
 * after it has installed the dependencies in its clone). The usual script for both is `prepare`, but npm warns of that one
 * whenever a tarball is installed.
 *
 * Output goes to standard error, because `npm pack` prints its result on standard output.
 */
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';

const { npm_command: command, npm_execpath: npm } = process.env;
const node = (...args) => execFileSync(process.execPath, args, { stdio: ['ignore', 2, 2] });

// After `npm ci` in a checkout, each script builds what it needs. `npm start` need not wait for the type declarations.
if (command !== 'ci' || process.env.INIT_CWD !== process.cwd()) {
  if (command === 'pack' && !existsSync('node_modules')) node(npm, 'ci', '--include=dev', '--dry-run=false');
  node('scripts/build.mjs', '--if-stale');
}
