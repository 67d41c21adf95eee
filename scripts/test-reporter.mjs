/**
 * What `npm test` prints about the tests: their progress, each failure as it happens, and a short summary.
 */
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';

const PROGRESS_INTERVAL_MS = 15_000;
const SLOWEST_FILES = 10;
const NAMED_FILES_MAX = 4;
const NOT_CHOSEN = 'not chosen by their title';
const NO_DATA = 'no data of other projects in SLOTCACHE_TEST_DATA';

/** With SLOTCACHE_SKIPS=listed, as in CI, a skip in any other file fails the run. */
const ALLOWED_SKIPS = {
  'test/values/bloom/module-drill.test.ts': 'no distribution has a package of RedisBloom',
  'test/values/json-storage/valkey-drill.test.ts': 'nor one of valkey-json',
  'test/compatibility/peers/modules-drill.test.ts': 'the same two modules',
  'test/compatibility/transcripts/transcripts.test.ts': 'the same two modules, as oracles',
  'test/compatibility/peers/newer-commands-drill.test.ts': 'each case is for some of the versions',
  'test/compatibility/peers/newer-features.test.ts': 'likewise',
};

export const seconds = (ms) => `${(ms / 1000).toFixed(1)} s`;

export class SummaryReporter {
  counts = { passed: 0, failed: 0, skipped: 0 };
  /** The name and the duration of each file that has ended. */
  files = [];
  /** For each reason, the file of each test that was skipped for it. */
  skips = new Map();
  /** The title and the first line of each failure. They are repeated at the end, where a long log is read first. */
  failures = [];
  /** What each test has printed, by its id. It is shown only if the test fails. */
  logs = new Map();

  constructor({ printsEachFile }) {
    this.printsEachFile = printsEachFile;
  }

  onInit(vitest) {
    this.vitest = vitest;
  }

  onTestRunStart(specifications) {
    this.fileCount = specifications.length;
    this.progressAtMs = Date.now();
    console.log(this.fileCount === 0 ? 'No test file matches.' : `Running ${this.fileCount} test files …`);
  }

  onUserConsoleLog({ taskId, content }) {
    this.logs.set(taskId, (this.logs.get(taskId) ?? '') + content);
  }

  onTestCaseResult(test) {
    const { state, errors } = test.result();
    if (state === 'passed') this.counts.passed++;
    if (state === 'failed') this.fail(`${test.module.relativeModuleId} > ${test.fullName}`, errors, test);
  }

  onTestModuleEnd(module) {
    const name = module.relativeModuleId;
    // A file that cannot be loaded, or a hook that throws, counts as one failed test.
    for (const suite of [module, ...module.children.allSuites()]) {
      if (suite.errors().length > 0)
        this.fail(suite === module ? name : `${name} > ${suite.fullName}`, suite.errors(), suite);
    }
    this.noteSkips(module);
    const { duration } = module.diagnostic();
    this.files.push({ name, duration });
    // The scripts in .ci collect the times of several runs in this file.
    if (process.env.SLOTCACHE_TIMES) appendFileSync(process.env.SLOTCACHE_TIMES, `${timeLine({ name, duration })}\n`);
    const progress = `${this.files.length} of ${this.fileCount} files`;
    if (this.printsEachFile) {
      console.log(`${timeLine({ name, duration })} (${progress})`);
    } else if (Date.now() - this.progressAtMs >= PROGRESS_INTERVAL_MS) {
      this.progressAtMs = Date.now();
      console.log(`  ${progress}`);
    }
  }

  onTestRunEnd(_modules, unhandledErrors) {
    for (const error of unhandledErrors) this.fail('an error outside of the tests', [error]);
  }

  fail(title, errors, { id, project } = {}) {
    this.counts.failed++;
    this.failures.push(`  ${title}\n    ${String(errors[0]?.message).split('\n')[0].slice(0, 300)}`);
    console.log(`\nFAILED: ${title}\n${this.logs.get(id) ?? ''}`);
    for (const error of errors) this.vitest.logger.printError(error, { project });
  }

  noteSkips(module) {
    let reasonOfFile = this.vitest.config.testNamePattern ? NOT_CHOSEN : null;
    for (const test of module.children.allTests('skipped')) {
      reasonOfFile ??= skipReason(readFileSync(module.moduleId, 'utf8'));
      const reason = test.result().note ?? (hasFailedHook(test.parent) ? 'a hook failed' : reasonOfFile);
      if (!this.skips.has(reason)) this.skips.set(reason, []);
      this.skips.get(reason).push(module.relativeModuleId);
      this.counts.skipped++;
    }
  }

  /** A test may wait for the run with all rounds, and the data of other projects are not in the repository. */
  unlistedSkips() {
    const isFull = process.env.SLOTCACHE_ROUNDS === 'full';
    const isExcused = (reason) =>
      [NO_DATA, NOT_CHOSEN].includes(reason) || (!isFull && /rounds\(|IS_FULL_RUN/.test(reason));
    const files = [...this.skips].flatMap(([reason, skipped]) => (isExcused(reason) ? [] : skipped));
    return [...new Set(files)].filter((file) => !(file in ALLOWED_SKIPS));
  }

  printSummary() {
    if (this.skips.size > 0) console.log('\nSkipped tests:');
    for (const [reason, files] of this.skips) {
      const names = [...new Set(files)];
      const where = names.length > NAMED_FILES_MAX ? `${names.length} files` : names.join(', ');
      console.log(`${String(files.length).padStart(9)}  ${reason} (in ${where})`);
    }
    const slowest = this.files.toSorted((a, b) => b.duration - a.duration).slice(0, SLOWEST_FILES);
    if (slowest.length > 0) console.log(`\nSlowest files:\n${slowest.map(timeLine).join('\n')}\n`);
    if (this.failures.length > 0) console.log(`Failed tests:\n${this.failures.join('\n')}\n`);
  }

  countLine(isOnlyLoaded) {
    const { passed, failed, skipped } = this.counts;
    if (isOnlyLoaded && failed === 0) return `The files that were only loaded declare ${skipped} tests.`;
    return `${passed} passed, ${failed} failed, ${skipped} skipped`;
  }
}

const timeLine = ({ name, duration }) => `${seconds(duration).padStart(9)}  ${name}`;
const hasFailedHook = (suite) => suite !== undefined && (suite.errors().length > 0 || hasFailedHook(suite.parent));
const isOnPath = (program) => process.env.PATH.split(delimiter).some((folder) => existsSync(join(folder, program)));

/** The words by which a test file asks for a program, other than `hasProgram('name')`. */
const PROGRAMS = {
  'redis-server': /oracleVersion|\.skipped\b|'redis-server'/,
  'lua5.1': /luaVersion/,
  openssl: /hasOpenssl/,
  chromium: /CHROMIUM/,
  haproxy: /HAPROXY/,
};

/**
 * `skipIf` takes no reason, so the reason is read from the source of the file: the programs that it asks for and that
 * are missing, or else its conditions as they are written.
 */
function skipReason(source) {
  const programs = new Set(source.match(/(?<=hasProgram\(')[^']+/g));
  for (const [program, words] of Object.entries(PROGRAMS)) if (words.test(source)) programs.add(program);
  const missing = [...programs].filter((program) => !isOnPath(program));
  if (missing.length > 0) return `not installed: ${missing.join(', ')}`;
  if (source.includes('testData(') && !existsSync(process.env.SLOTCACHE_TEST_DATA ?? '../shared/data')) return NO_DATA;
  const conditions = new Set(source.match(/\b(skipIf|runIf|skip)\(([^()]|\([^()]*\))*\)/g));
  return [...conditions].join(' or ') || 'no reason given';
}
