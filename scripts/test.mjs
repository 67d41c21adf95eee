/**
 * `npm test` builds the programs and runs the tests. If a file was edited, types, lint and format are checked beside them.
 * With a `--mode`, which names a suite of test/suites.ts, it also builds the tools, and runs only tests. Any failure fails the run.
 * Arguments go to vitest. The last line counts the tests.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { lstatSync, readdirSync } from 'node:fs';
import { constants, setPriority } from 'node:os';
import { parseCLI, startVitest } from 'vitest/node';
import { seconds, SummaryReporter } from './test-reporter.mjs';

const EDITED = editedFiles();
const CHECKS = {
  // The linter has the compiler of tsgo inside, so one pass does both. An edit can break the types of any other file.
  'types and lint': 'node_modules/oxlint/bin/oxlint --type-aware --type-check',
  'format of edited files': `node_modules/prettier/bin/prettier.cjs --cache --check -u ${EDITED.join(' ')}`,
};

const { filter, options } = parseCLI(['vitest', 'run', ...process.argv.slice(2)]);
const isQuick = options.mode === undefined;
const reporter = new SummaryReporter({ printsEachFile: !isQuick });
const failedSteps = [];

await Promise.all([buildAndTest(), isQuick && check()]);
if (process.env.SLOTCACHE_SKIPS === 'listed')
  failedSteps.push(...reporter.unlistedSkips().map((file) => `skipped tests in ${file}`));
reporter.printSummary();
if (failedSteps.length > 0) console.log(`FAILED: ${failedSteps.join(', ')}`);
// A process that a failed test has left behind must not keep the run from ending.
process.stdout.write(`${reporter.countLine(options.mode === 'loading')}\n`, () =>
  process.exit(failedSteps.length > 0 ? 1 : 0),
);

async function buildAndTest() {
  const isBuilt = await step('build', () => node(`scripts/build.mjs --if-stale ${isQuick ? 'code' : 'code tools'}`));
  if (isBuilt) await step('tests', test);
}

/**
 * The checks run one at a time and with a low priority, so that they cannot starve tests with deadlines. With the lowest
 * priority they would hardly advance on a busy machine.
 */
async function check() {
  if (EDITED.length === 0)
    return console.log('No file was edited, so types, lint and format are left to `npm run check`.');
  for (const [name, line] of Object.entries(CHECKS)) await step(name, () => node(line, { isInBackground: true }));
}

/** CI has checked what was cloned. These are the files written since `npm ci`. */
function editedFiles() {
  const installedMs = lstatSync('node_modules/.package-lock.json').mtimeMs;
  const inFolders = ['bench', 'bin', 'console', 'docs', 'examples', 'scripts', 'src', 'test'].flatMap((folder) =>
    readdirSync(folder, { recursive: true }).map((name) => `${folder}/${name}`),
  );
  return [...readdirSync('.'), ...inFolders].filter((path) => {
    const stat = lstatSync(path);
    return stat.isFile() && stat.mtimeMs > installedMs && !path.includes(' ');
  });
}

async function test() {
  const vitest = await startVitest('test', filter, { ...options, reporters: [reporter] });
  await vitest.close();
  // This is how vitest reports every kind of failure, including a name that matches no file.
  return !process.exitCode;
}

async function step(name, run) {
  const startMs = Date.now();
  const hasPassed = await run();
  console.log(`${hasPassed ? 'passed' : 'FAILED'}: ${name} (${seconds(Date.now() - startMs)})`);
  if (!hasPassed) failedSteps.push(name);
  return hasPassed;
}

/** Resolves with whether a program succeeds. Its output is printed only if it fails. */
async function node(line, { isInBackground = false } = {}) {
  const child = spawn(process.execPath, line.split(' '), { stdio: ['ignore', 'pipe', 'pipe'] });
  if (isInBackground) setPriority(child.pid, constants.priority.PRIORITY_BELOW_NORMAL);
  const output = [];
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (bytes) => output.push(bytes));
  const [status] = await once(child, 'close');
  if (status !== 0) process.stdout.write(Buffer.concat(output));
  return status === 0;
}
