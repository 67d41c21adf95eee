/**
 * The command `npm run sim`; `--help` prints its options.
 *
 * Simulates clusters, one seed after the other. For each seed that breaks a promise, it prints the seed, the
 * event, the reason, and the command that repeats it. Every hundredth seed runs twice and must have the same hash.
 *
 * Exit status: 128 if a pending request did not finish, 129 if a result was wrong, 130 if a seed had two different
 * hashes, 131 if a required rare event never occurred in a long run.
 */
import { PROBES as MODEL_PROBES, simulate, STAGES, type Stage as ModelStage } from '../../src/public/sim';
import { failUsage, readArguments } from '../program-arguments';
import { REAL_PROBES, simulateRealNodes, type RealVerdict } from './real-nodes/simulation';

/** The stage `moves` runs moves and failovers on real nodes. It is a hundred times slower, so it runs only on request. */
type Stage = ModelStage | 'moves';
const PROBES = { ...MODEL_PROBES, moves: REAL_PROBES };

const EXIT = { liveness: 128, correctness: 129, repetition: 130, rarity: 131 } as const;
const REPORT_EVERY_MS = 10_000;
const SEEDS_PER_REPETITION = 100;
/** After this many seeds, every required event must have occurred. */
const SEEDS_FOR_PROBES = 2000;
const DEFAULT_MINUTES = 1;

const USAGE = `npm run sim -- [options]

Options
  --minutes N   how long it runs (${DEFAULT_MINUTES})
  --seeds N     how many seeds it runs, instead of --minutes
  --seed S      the first seed (default: from the clock); alone: only this one
  --stage NAME  one of ${STAGES.join(', ')}; may be repeated (default: these); or moves
  --events N    how many events a seed has (5000)
  --log         print the log of all nodes, for moves
  --help        this text`;

const { values } = readArguments(USAGE, ['seed', 'seeds', 'minutes', 'events'], {
  options: {
    seed: { type: 'string' },
    seeds: { type: 'string' },
    minutes: { type: 'string' },
    stage: { type: 'string', multiple: true },
    events: { type: 'string', default: '5000' },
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
let reportMs = startMs;

for (let seed = firstSeed; totals.seeds < seedsMax && Date.now() < deadlineMs; seed++) {
  for (const stage of stages) await look(stage, await run(stage, seed));
  totals.seeds++;
  if (Date.now() - reportMs >= REPORT_EVERY_MS) report();
}
report();
if (!isOne) reportProbes();

async function run(stage: Stage, seed: number): Promise<RealVerdict> {
  return stage === 'moves'
    ? simulateRealNodes(seed, values.log ? { print: console.log } : {})
    : simulate(stage, seed, events);
}

async function look(stage: Stage, verdict: RealVerdict): Promise<void> {
  const { seed, fault } = verdict;
  totals.events += verdict.events;
  totals.virtualMs += verdict.virtualMs;
  for (const [name, count] of verdict.probes) {
    if (count > 0) probes.set(`${stage} ${name}`, (probes.get(`${stage} ${name}`) ?? 0) + count);
  }
  if (isOne) console.log(`seed ${seed}, ${stage}: ${verdict.events} events, hash ${verdict.hash}`);
  if (fault !== null) {
    totals.faults++;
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
