/**
 * The command `npm run sim`; `--help` prints its options.
 *
 * Simulates clusters, with one process for each core. For each seed that breaks a promise, it prints the seed, the
 * event, the reason, and the command that repeats it, and at the end those seeds by rule. Every hundredth seed runs twice
 * and must have the same hash.
 *
 * Exit status: 128 if a pending request did not finish, 129 if a result was wrong, 130 if a seed had two different
 * hashes, 131 if a required rare event never occurred in a long run.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { appendTo } from '../../src/base';
import { FAILPOINTS, setFailpoint } from '../../src/base/failpoints';
import { PROBES as MODEL_PROBES, simulate, STAGES, type Stage as ModelStage } from './models/simulation';
import { failUsage, readArguments } from '../program-arguments';
import type { RealVerdict } from './real-nodes/cluster';
import { LINEARIZABLE_PROBES, simulateLinearizable } from './real-nodes/linearizable/linearizable';
import { MACHINES_PROBES, simulateMachines } from './real-nodes/machines/machines';
import { MAINTENANCE_PROBES, simulateMaintenance } from './real-nodes/maintenance/maintenance';
import { MOVES_PROBES, simulateMoves } from './real-nodes/moves/simulation';
import { SERVICE_PROBES, simulateService } from './real-nodes/service/service';
import { DIRECT_PROBES } from './real-nodes/system/cluster-clients';
import { simulateDirect, simulateSystem, SYSTEM_PROBES } from './real-nodes/system/system';

/** The last seven stages have real nodes. They are much slower, so they run only on request. */
type Stage = ModelStage | 'system' | 'direct' | 'linearizable' | 'moves' | 'maintenance' | 'machines' | 'service';
type Run = (stage: Stage, seed: number) => Promise<RealVerdict>;
const PROBES = {
  ...MODEL_PROBES,
  system: SYSTEM_PROBES,
  direct: DIRECT_PROBES,
  linearizable: LINEARIZABLE_PROBES,
  moves: MOVES_PROBES,
  maintenance: MAINTENANCE_PROBES,
  machines: MACHINES_PROBES,
  service: SERVICE_PROBES,
};

const EXIT = { liveness: 128, correctness: 129, repetition: 130, rarity: 131 } as const;
const REPORT_EVERY_MS = 10_000;
const SEEDS_PER_REPETITION = 100;
/** After this many seeds, every required event must have occurred. */
const SEEDS_FOR_PROBES = 2000;
const DEFAULT_MINUTES = 1;
/** No core is left for the threads of the garbage collector. */
const CHILD_FLAGS = ['--single-threaded-gc', '--max-semi-space-size=64'];

const USAGE = `npm run sim -- [options]

Options
  --minutes N   how long it runs (${DEFAULT_MINUTES})
  --seeds N     how many seeds it runs, instead of --minutes
  --seed S      the first seed (default: from the clock); alone: only this one
  --stage NAME  one of ${STAGES.join(', ')}; may be repeated (default: these); or, with real nodes, system, direct, linearizable, moves, maintenance, machines or service
  --events N    how many events a seed has (5000)
  --jobs N      how many seeds run at once (default: one for each core)
  --bug NAME    switch on this failpoint
  --log         print the trace of a stage with real nodes: faults, logs, views and replies
  --help        this text`;

const { values } = readArguments(USAGE, ['seed', 'seeds', 'minutes', 'events', 'jobs'], {
  options: {
    seed: { type: 'string' },
    seeds: { type: 'string' },
    minutes: { type: 'string' },
    stage: { type: 'string', multiple: true },
    events: { type: 'string', default: '5000' },
    jobs: { type: 'string' },
    bug: { type: 'string' },
    log: { type: 'boolean', default: false },
  },
});
const unknown = values.stage?.find((name) => !Object.hasOwn(PROBES, name));
if (unknown !== undefined) failUsage(USAGE, `no such stage: ${unknown}`);
const stages = (values.stage ?? STAGES) as readonly Stage[];
const events = Number(values.events);
const startMs = Date.now();
const firstSeed = values.seed === undefined ? startMs % 1_000_000_000 : Number(values.seed);
const isOne = values.seed !== undefined && values.seeds === undefined && values.minutes === undefined;
const seedsMax = isOne ? 1 : Number(values.seeds ?? Infinity);
const minutes = values.minutes ?? (seedsMax === Infinity ? DEFAULT_MINUTES : Infinity);
const deadlineMs = startMs + Number(minutes) * 60_000;

const totals = { seeds: 0, events: 0, virtualMs: 0, faults: 0 };
/** Counts by stage and name. */
const probes = new Map<string, number>();
/** The seeds that broke a promise, by stage and rule. */
const failures = new Map<string, number[]>();
let reportMs = startMs;
let nextSeed = firstSeed;

const bug = FAILPOINTS.find((name) => name === values.bug) ?? null;
if (bug === null && values.bug !== undefined) throw new Error(`No failpoint has the name ${values.bug}`);
setFailpoint(bug);
if (process.send === undefined) await main();
else process.on('message', (job: Parameters<Run>) => void runHere(...job).then((verdict) => process.send!(verdict)));

async function main(): Promise<void> {
  const jobs = values.log ? 1 : Math.min(seedsMax, Number(values.jobs ?? availableParallelism()));
  await (jobs > 1 ? Promise.all(Array.from({ length: jobs }, workInChild)) : work(runHere));
  report();
  if (isOne) return;
  reportProbes();
  for (const [rule, seeds] of failures) console.log(`${rule} is broken by: ${seeds.sort((a, b) => a - b).join(' ')}`);
}

async function work(run: Run): Promise<void> {
  while (nextSeed - firstSeed < seedsMax && Date.now() < deadlineMs) {
    const seed = nextSeed++;
    for (const stage of stages) await look(stage, await run(stage, seed), run);
    totals.seeds++;
    if (Date.now() - reportMs >= REPORT_EVERY_MS) report();
  }
}

async function workInChild(): Promise<void> {
  const child = fork(process.argv[1], process.argv.slice(2), { serialization: 'advanced', execArgv: CHILD_FLAGS });
  let job: Parameters<Run> | null = null;
  child.on('exit', (code) => {
    if (code !== 0) throw new Error(`the process that ran ${job?.join(' ')} has failed`);
  });
  await work(async (stage, seed) => {
    job = [stage, seed];
    child.send(job);
    return (await once(child, 'message'))[0] as RealVerdict;
  });
  child.disconnect();
}

async function runHere(stage: Stage, seed: number): Promise<RealVerdict> {
  if (stage === 'system') return simulateSystem(seed, {}, values.log ? console.log : null);
  if (stage === 'direct') return simulateDirect(seed, values.log ? console.log : null);
  if (stage === 'linearizable') return simulateLinearizable(seed, {}, values.log ? console.log : null);
  if (stage === 'maintenance') return simulateMaintenance(seed, {}, values.log ? console.log : null);
  if (stage === 'machines') return simulateMachines(seed, {}, values.log ? console.log : null);
  if (stage === 'service') return simulateService(seed, values.log ? console.log : null);
  if (stage === 'moves') return simulateMoves(seed, values.log ? { print: console.log } : {});
  return simulate(stage, seed, events);
}

async function look(stage: Stage, verdict: RealVerdict, run: Run): Promise<void> {
  const { seed, fault } = verdict;
  totals.events += verdict.events;
  totals.virtualMs += verdict.virtualMs;
  for (const [name, count] of verdict.probes) {
    if (count > 0) probes.set(`${stage} ${name}`, (probes.get(`${stage} ${name}`) ?? 0) + count);
  }
  if (isOne) console.log(`seed ${seed}, ${stage}: ${verdict.events} events, hash ${verdict.hash}`);
  if (fault !== null) {
    totals.faults++;
    appendTo(failures, `${stage}: ${fault.rule}`, seed);
    process.exitCode = EXIT[fault.kind];
    console.log(`seed ${seed}, ${stage}, event ${verdict.events}: ${fault.message}`);
    console.log(`  repeat with: npm run sim -- --seed ${seed} --stage ${stage} --events ${events}`);
  }
  if (seed % SEEDS_PER_REPETITION !== 0) return;
  const { hash } = await run(stage, seed);
  if (hash === verdict.hash) return;
  process.exitCode = EXIT.repetition;
  console.log(`seed ${seed}, ${stage}: not deterministic: hash ${verdict.hash}, then ${hash}`);
}

function report(): void {
  reportMs = Date.now();
  const seconds = (reportMs - startMs) / 1000;
  const perSecond = Math.round(totals.events / seconds);
  const hours = (totals.virtualMs / 3_600_000).toFixed(1);
  const { seeds, faults } = totals;
  console.log(`${seeds} seeds, ${totals.events} events (${perSecond}/s), ${hours} virtual hours, ${faults} faults`);
}

/** Prints how often the required events occurred and, after a long run, which ones never did. */
function reportProbes(): void {
  for (const stage of stages) {
    const counts = PROBES[stage].map((name) => `${name} ${probes.get(`${stage} ${name}`) ?? 0}`);
    console.log(`${stage}: ${counts.join(', ')}`);
  }
  const missing = stages.flatMap((stage) => PROBES[stage].filter((name) => !probes.has(`${stage} ${name}`)));
  if (missing.length === 0 || totals.seeds < SEEDS_FOR_PROBES) return;
  process.exitCode ||= EXIT.rarity;
  console.log(`required events that never occurred: ${missing.join(', ')}`);
}
