/**
 * Finds out whether this process belongs to a test, and to which.
 *
 * The thread that runs a test file gives it an id, and leaves that in a variable, which its threads and child processes inherit.
 * A child whose test has opened nothing has only the variables of the runner. It finds the same id by looking for the test's process.
 */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { runInThisContext } from 'node:vm';
import { threadId } from 'node:worker_threads';
import { systemFile } from '../base';

export interface TestRun {
  readonly id: string;
  /** The process that runs the test. */
  readonly pid: number;
  /** Whether this very thread runs it. */
  readonly isOwn: boolean;
  /** A digest of the server that the test's environment names, and that the test leaves alone. */
  readonly spared: string;
}

const VARIABLE = 'SLOTCACHE_TEST';
/** Vitest, Jest, node:test, tap and Playwright set these for all that they start. */
const RUNNER_VARIABLES = [
  'VITEST',
  'JEST_WORKER_ID',
  'NODE_TEST_CONTEXT',
  'TAP_CHILD_ID',
  'PLAYWRIGHT_TEST',
  'TEST_PARALLEL_INDEX',
];
/** Mocha, Jasmine, AVA and Cucumber set no variable. */
const RUNNER_PROGRAM = /node_modules[\\/](\.bin[\\/])?(_?mocha|jasmine|ava|@cucumber|cucumber-js)([\\/]|$)/;
/** Bun and Deno run a test file as their main program. */
const TEST_FILE = /[._](test|spec)\.[cm]?[jt]sx?$/;
const TEST_PROCESS = /vitest|jest|playwright\S*\0test|\0--test|[._](test|spec)\.[cm]?[jt]sx?\0/;
/** Each test file has globals of its own. They serve both copies of this package, if it was imported and required. */
const OWN = Symbol.for('slotcache.test');

/**
 * Returns null unless a test runner is at work.
 * @param named a digest of the server that the environment names; '' for none
 * @param isDeclared whether the user says that this is a test
 */
export function testRunOf(named: string, isDeclared: boolean): TestRun | null {
  const globals = globalThis as { [OWN]?: TestRun };
  if (globals[OWN] !== undefined) return publish((globals[OWN] = { ...globals[OWN], spared: named }));
  const [id, pid, thread, spared = ''] = process.env[VARIABLE]?.split(' ') ?? [];
  // Vitest and Jest can run several files in one thread, which then finds the variable of the last one.
  const isLeftOver = Number(pid) === process.pid && Number(thread) === threadId;
  if (id && !isLeftOver && !isFileOfVitestOrJest()) return { id, pid: Number(pid), isOwn: false, spared };
  const isInherited = RUNNER_VARIABLES.some((name) => name in process.env);
  if (runsTests(named === '') || (isDeclared && !isInherited)) {
    const ownId = isLeftOver ? `${idOf(process.pid)}-${process.hrtime.bigint()}` : idOf(process.pid);
    return publish((globals[OWN] = { id: ownId, pid: process.pid, isOwn: true, spared: named }));
  }
  if (!isInherited) return null;
  const ancestor = testProcessFrom(process.pid) ?? process.ppid;
  return { id: idOf(ancestor), pid: ancestor, isOwn: false, spared: '' };
}

/** Returns a sign of a test that a staging or production system may have too, or null. */
export function hintOfTest(): string | null {
  const mode = process.env['NODE_ENV'];
  if (mode === 'test') return 'NODE_ENV is test';
  return mode !== 'production' && hasLoadedNodeTest() ? 'node:test is loaded' : null;
}

function runsTests(trustsImport: boolean): boolean {
  const { Bun, describe, it } = globalThis as Record<string, unknown> & { Bun?: { main: string } };
  const program = Bun?.main ?? process.argv[1] ?? '';
  if (isFileOfVitestOrJest() || RUNNER_PROGRAM.test(program)) return true;
  if (typeof describe === 'function' && typeof it === 'function') return true;
  const mode = process.env['NODE_ENV'];
  if (TEST_FILE.test(program) && (Bun === undefined ? 'Deno' in globalThis && mode !== 'production' : mode === 'test'))
    return true;
  if (!hasLoadedNodeTest()) return false;
  const { getTestContext } = createRequire(process.execPath)('node:test') as { getTestContext?: () => unknown };
  if ('NODE_TEST_CONTEXT' in process.env || getTestContext?.() !== undefined) return true;
  // A file of node:test that is run by itself may open its server before its first test.
  return trustsImport && mode !== 'production' && hasWord(program, 'node:test');
}

function isFileOfVitestOrJest(): boolean {
  return '__vitest_worker__' in globalThis || Symbol.for('jest-native-promise') in globalThis;
}

function hasLoadedNodeTest(): boolean {
  return (process as { moduleLoadList?: string[] }).moduleLoadList?.includes('NativeModule test') === true;
}

function hasWord(path: string, word: string): boolean {
  try {
    return readFileSync(path).includes(word);
  } catch {
    return false;
  }
}

function publish(test: TestRun): TestRun {
  // Jest gives a test file a copy of `process`, while node:child_process reads the real one.
  for (const { env } of [process, runInThisContext('globalThis.process') as typeof process])
    env[VARIABLE] = [test.id, test.pid, threadId, test.spared].join(' ');
  return test;
}

/** The start time of the process keeps a later one with the same number from finding its files. */
function idOf(pid: number): string {
  return [pid, statusOf(pid)[19], process.env['VITEST_WORKER_ID']].join('-');
}

function testProcessFrom(pid: number): number | null {
  if (!(pid > 1)) return null;
  return TEST_PROCESS.test(systemFile(`/proc/${pid}/cmdline`)) ? pid : testProcessFrom(Number(statusOf(pid)[1]));
}

/** The fields that follow the name of the program. Only Linux has them. */
function statusOf(pid: number): string[] {
  return systemFile(`/proc/${pid}/stat`)
    .replace(/^.*\) /s, '')
    .split(' ');
}
