/**
 * The command `npm run fuzz`; `--help` prints its subjects and options.
 *
 * Without a subject, sends random commands to a data node and to a real redis-server, and compares their replies and
 * data (differential-fuzzer.ts).
 *
 * - `snapshots`: takes snapshots while random commands run (snapshots.ts).
 * - `disk`: runs random commands on a disk that crashes and fails (disk.ts).
 * - `crash-points`: crashes at every disk operation of all workloads of up to N operations (disk-crash-points.ts).
 * - `lua`: compares the Lua engine with lua5.1 and redis-server (lua/trial.ts).
 * - `sockets`: wrong calls of the addons, and random use of their connections (sockets.ts).
 *
 * If there is a fault, the exit status is 1, and the output contains the seed or the shortest conversation that shows
 * it. The same seed always does the same.
 */
import { families } from '../../src/commands/catalogue';
import { oracleVersion } from '../compatibility/oracle/oracle-stage';
import { milliseconds, quantile } from '../harness/report';
import { failUsage, readArguments } from '../program-arguments';
import { SKIPPED } from './comparison';
import { DiskTrial } from './disk';
import { crashAtEveryOperation, workloads } from './disk-crash-points';
import { DifferentialFuzzer, type Difference } from './differential-fuzzer';
import { luaVersion, LuaTrial } from './lua/trial';
import { SnapshotTrial } from './snapshots';
import { SocketTrial } from './sockets';

const ROUND = 400;
const REPORT_EVERY_MS = 5000;

const USAGE = `npm run fuzz -- [family …] [--sentences N] [options]
npm run fuzz -- snapshots | disk | crash-points | lua | sockets [--rounds N] [options]

Subjects
  family …      random commands of these families (default: all), compared with redis-server:
                ${families.map(({ name }) => name).join(', ')}
  snapshots     snapshots that are taken while random commands run
  disk          random commands on a disk that crashes and fails
  crash-points  a crash at every disk operation of all workloads of up to N operations
  lua           random programs, compared with lua5.1, and random scripts, compared with redis-server
  sockets       wrong calls of the native transport's addons, and random use of their connections

Options
  --sentences N  how many commands (1000000)
  --rounds N     how many snapshots (100000), rounds (10000), operations (2) or thousands of programs (1000)
  --addons DIR   sockets: a folder with addons instead of the prebuilt ones
  --seed S       the first seed (1); the same seed always does the same
  --keep-going   continue after a fault
  --help         this text`;

const { values, positionals } = readArguments(USAGE, ['sentences', 'rounds', 'seed'], {
  allowPositionals: true,
  options: {
    sentences: { type: 'string', default: '1000000' },
    rounds: { type: 'string' },
    seed: { type: 'string', default: '1' },
    addons: { type: 'string' },
    'keep-going': { type: 'boolean', default: false },
  },
});
const firstSeed = Number(values.seed);

/** Prints the progress from time to time. */
class Reporter {
  private reportMs = Date.now();
  private faults = 0;

  /** Called after each round. Returns whether to continue. */
  passed(fault: string | null, seed: number, progress: () => string): boolean {
    if (fault !== null) {
      this.faults++;
      console.log(`\nSeed ${seed}: ${fault}`);
      process.exitCode = 1;
    }
    if (Date.now() - this.reportMs > REPORT_EVERY_MS) {
      this.reportMs = Date.now();
      console.log(`${progress()}, ${this.faults} faults`);
    }
    return fault === null || values['keep-going'];
  }

  end(progress: string): void {
    console.log(`${progress}, ${this.faults} faults`);
  }
}

function fuzzSnapshots(): void {
  const last = firstSeed + Number(values.rounds ?? 100_000) - 1;
  const trial = new SnapshotTrial(firstSeed);
  const reporter = new Reporter();
  let seed = firstSeed;
  const progress = (): string => `${seed - firstSeed} snapshots`;
  while (seed <= last) {
    if (!reporter.passed(trial.round(seed), seed++, progress)) break;
  }
  reporter.end(progress());
}

async function fuzzDisk(): Promise<void> {
  const last = firstSeed + Number(values.rounds ?? 10_000) - 1;
  const trial = new DiskTrial();
  const reporter = new Reporter();
  const lostMs: number[] = [];
  let deaths = 0;
  let seed = firstSeed;
  const progress = (): string => `${seed - firstSeed} rounds, ${deaths} crashes`;
  while (seed <= last) {
    const round = await trial.round(seed);
    deaths += round.deaths;
    lostMs.push(...round.lostMs);
    if (!reporter.passed(round.fault, seed++, progress)) break;
  }
  reporter.end(progress());
  console.log(
    `everysec: ${lostMs.length} power losses lost acknowledged writes; the oldest one was ` +
      `${milliseconds(quantile(lostMs, 0.5))} old in the median, ${milliseconds(quantile(lostMs, 0.99))} at p99, ${milliseconds(quantile(lostMs, 1))} at most`,
  );
}

async function fuzzCrashPoints(): Promise<void> {
  const operationsMax = Number(values.rounds ?? 2);
  const reporter = new Reporter();
  let runs = 0;
  const progress = (): string => `${runs} crashes`;
  for (let operations = 0; operations <= operationsMax; operations++) {
    for (const workload of workloads(operations)) {
      const result = await crashAtEveryOperation(workload, firstSeed);
      runs += result.runs;
      if (!reporter.passed(result.fault, firstSeed, progress)) return reporter.end(progress());
    }
  }
  reporter.end(progress());
}

async function fuzzLua(): Promise<void> {
  if (luaVersion === null || oracleVersion === null) failUsage(USAGE, 'lua5.1 and redis-server must be on the PATH');
  const last = firstSeed + Number(values.rounds ?? 1000) - 1;
  const trial = new LuaTrial();
  const reporter = new Reporter();
  const progress = (): string => trial.progress;
  for (let seed = firstSeed; seed <= last; seed++) {
    if (!reporter.passed(await trial.round(seed, 1000), seed, progress)) break;
  }
  reporter.end(progress());
  await trial.close();
}

async function fuzzSockets(): Promise<void> {
  const last = firstSeed + Number(values.rounds ?? 10_000) - 1;
  const trial = new SocketTrial(values.addons);
  const reporter = new Reporter();
  const progress = (): string => `${trial.calls} calls, ${Math.round(trial.bytes / 1e6)} MB`;
  for (let seed = firstSeed; seed <= last; seed++) {
    if (!reporter.passed(await trial.round(seed), seed, progress)) break;
  }
  reporter.end(progress());
  // A fault may have left sockets open.
  process.exit();
}

async function fuzzCommands(): Promise<void> {
  const unknown = positionals.filter((name) => !families.some((family) => family.name === name));
  if (unknown.length > 0) failUsage(USAGE, `unknown family: ${unknown.join(', ')}`);
  if (oracleVersion === null) failUsage(USAGE, 'redis-server is not on the PATH');
  const total = Number(values.sentences);
  const duel = new DifferentialFuzzer(positionals);
  await duel.open();
  console.log(
    `${total} sentences to slotcache and to redis-server ${oracleVersion}; not sent: ${[...SKIPPED.keys()].join(', ')}`,
  );
  const reporter = new Reporter();
  const progress = (): string => `${duel.spoken} sentences`;
  for (let seed = firstSeed; duel.spoken < total; seed++) {
    const difference = await duel.round(seed, ROUND);
    if (!reporter.passed(difference === null ? null : render(difference), seed, progress)) break;
  }
  reporter.end(progress());
  await duel.close();
}

function render({ sentences, ours, theirs }: Difference): string {
  const lines = sentences.map((words) =>
    words.map((word) => JSON.stringify(word.length > 200 ? `${word.slice(0, 20)}…${word.length}` : word)).join(' '),
  );
  return ['a difference', ...lines.map((line) => `> ${line}`), 'ours:', ours, 'theirs:', theirs].join('\n');
}

const SUBJECTS: Readonly<Record<string, () => void | Promise<void>>> = {
  snapshots: fuzzSnapshots,
  disk: fuzzDisk,
  lua: fuzzLua,
  sockets: fuzzSockets,
  'crash-points': fuzzCrashPoints,
};

// The redis-server is stopped when this process exits.
process.once('SIGTERM', () => process.exit(143));
process.once('SIGINT', () => process.exit(130));
await (SUBJECTS[positionals[0]] ?? fuzzCommands)();
