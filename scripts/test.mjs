/**
 * `npm test`: types, lint, format, build, package checks, then all tests. The checks of the source run beside
 * those of the package, because each uses one core. A failure in either leaves out the tests.
 * The last line counts the tests. Arguments go to vitest.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const scratch = mkdtempSync(join(tmpdir(), 'slotcache-test-'));
const results = join(scratch, 'results.json');
process.on('exit', () => rmSync(scratch, { recursive: true, force: true }));

const tool = (path) => `node_modules/${path}`;
const sourceSteps = [
  ['types', () => node(tool('tsgo/bin/tsc'), '-p', '.')],
  ['types of the console', () => node(tool('tsgo/bin/tsc'), '-p', 'console')],
  ['lint', () => node(tool('oxlint/bin/oxlint'), '--type-aware')],
  ['format', () => node(tool('prettier/bin/prettier.cjs'), '--check', '--log-level', 'warn', '.')],
];
const packageSteps = [
  ['build', () => node('scripts/build.mjs', '--if-stale')],
  ['package', () => node(tool('publint/src/cli.js'), '--strict')],
  ['exports', () => node(tool('@arethetypeswrong/cli/dist/index.js'), '--pack', '.', '--format', 'ascii', '--quiet')],
];

if ((await Promise.all([passes(sourceSteps), passes(packageSteps)])).includes(false)) process.exit(1);
process.exitCode = (await passes([['tests', test]])) ? 0 : 1;
printCount();

async function passes(steps) {
  for (const [name, run] of steps) {
    const startMs = Date.now();
    const status = await run();
    console.log(`${status === 0 ? 'passed' : 'FAILED'}: ${name} (${((Date.now() - startMs) / 1000).toFixed(1)} s)`);
    if (status !== 0) return false;
  }
  return true;
}

async function node(...args) {
  return (await once(spawn(process.execPath, args, { stdio: 'inherit' }), 'exit'))[0];
}

function test() {
  const reporters = ['--reporter=default', '--reporter=json', `--outputFile.json=${results}`];
  return node(tool('vitest/vitest.mjs'), 'run', ...reporters, ...process.argv.slice(2));
}

function printCount() {
  const { numPassedTests, numFailedTests, numPendingTests } = JSON.parse(readFileSync(results, 'utf8'));
  console.log(`${numPassedTests} passed, ${numFailedTests} failed, ${numPendingTests} skipped`);
}
