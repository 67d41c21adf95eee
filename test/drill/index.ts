/**
 * The command `npm run drill`; `--help` prints its drills and options.
 *
 * The drills break real processes, disks and links: processes are killed, disks lose power, bits flip, disks are full or fail,
 * links break. Each drill then checks that all acknowledged data are still there, and nothing else. It prints
 * figures. If a promise was broken, the exit status is 1 and the output names a directory with the evidence.
 *
 * `--policy` selects variants of the drills, separated by commas. For most drills they are fsync policies; for
 * flips they are kinds of files, for sync faults, for replicas formations, and for control and moves failures, where
 * `-redis` means stock Redis servers. `--peer` runs the same drills with redis-server, only to measure it.
 */
import { dirname, resolve } from 'node:path';
import { MIB } from '../../src/base';
import type { Transport } from '../../src/net';
import { failUsage, readArguments } from '../program-arguments';
import { drillAdmin, RECOVERIES } from './admin';
import { drillAvailability, SCENARIOS } from './availability/availability';
import { drillMachinesUpgrade, MACHINE_UPGRADES } from './availability/machines-upgrade';
import { drillUpgrade, ORDER_NAMES } from './availability/upgrade';
import { drillBudget } from './budget';
import { CONTROL_VARIANTS, drillControl } from './control/control';
import { monitorLinks, LINK_MONITOR } from './control/link-monitors';
import { workAsClient, ZONE_CLIENT } from './control/zone-client';
import { serveInZone } from './control/zone-process';
import { drillFlips, FILE_KINDS } from './flips';
import { drillFull } from './full';
import { drillHealth, HEALTH_VARIANTS } from './health/health';
import { MISTAKES } from './health/mistakes';
import { drillKill } from './kill';
import { KubernetesDrill } from './kubernetes/drill';
import { SCENARIOS as KUBERNETES_SCENARIOS } from './kubernetes/scenarios';
import { LIMIT_SCENARIOS } from './limits/scenarios';
import { Stage } from './limits/stage';
import { drillLinearizable } from './linearizable/linearizable';
import { SCENARIOS as LINEARIZABLE_SCENARIOS } from './linearizable/scenarios';
import { drillMoves, MOVE_VARIANTS } from './moves/moves';
import { drillPower } from './power';
import { drillQuorum, QUORUMS, type Quorum } from './quorum';
import { drillReplicas, FORMATION_NAMES } from './replicas';
import { skipped, type Report } from '../harness/report';
import { ourTarget, PEER, POLICIES, type Policy, type Target } from './server-process';
import { drillSoak } from './soak';
import { drillSync, SYNC_FAULTS, type SyncFault } from './sync';
import { drillTransport } from './transport';

const FAILURES_SHOWN_MAX = 5;

await serveInZone(process.argv.slice(2), { [ZONE_CLIENT]: workAsClient, [LINK_MONITOR]: monitorLinks });

const USAGE = `npm run drill -- [drill [policy …] …] [options]

Drills (default: all), each with its policies
  kill      kill -9 under load: ${[...POLICIES, 'rdb'].join(', ')}
  power     the machine loses power: ${POLICIES.join(', ')}
  flips     a bit of a file changes: ${Object.keys(FILE_KINDS).join(', ')}
  full      the disk is full: ${POLICIES.join(', ')}
  sync      syncs fail: ${SYNC_FAULTS.join(', ')}
  replicas  broken links, restarts and promotions: ${FORMATION_NAMES.join(', ')}
  quorum    the master is killed and its replica promoted: ${QUORUMS.join(', ')}
  control   faults of a cluster in three zones (root on Linux): ${CONTROL_VARIANTS.join(', ')}
  moves     faults at each step of a move of slots (root on Linux): ${MOVE_VARIANTS.join(', ')}
  soak      clients come and go, a minute for each round (Linux): native, node
  transport the contract of the transports: native, node
  upgrade   a cluster of the version in --from is upgraded under traffic (Linux)
            separate daemons: ${ORDER_NAMES.join(', ')}; slotcache node: ${Object.keys(MACHINE_UPGRADES).join(', ')}
  admin     cache-admin loses its directory, and is recovered (Linux): ${Object.keys(RECOVERIES).join(', ')}
  budget    full machines get a save, a synchronisation, a move, an undo and slow readers at once (Linux): machines
  availability  faults of a cluster with default settings, under writers and blocked consumers (Linux):
${scenarioLines(SCENARIOS)}
  linearizable  what ioredis sees of three machines with default settings, and the pauses of its writes (root on Linux):
${scenarioLines(LINEARIZABLE_SCENARIOS)}
  limits        memory-limit, and what heavy clients cost the others (Linux):
${scenarioLines(LIMIT_SCENARIOS)}
  health        the verdict of a cluster with passwords and TLS (openssl, redis-benchmark):
${scenarioLines(HEALTH_VARIANTS)}
  kubernetes    the image and the Helm chart in a Kubernetes of its own (root on Debian):
${scenarioLines(KUBERNETES_SCENARIOS)}

Options
  --rounds N       how often each fault is tried
  --seconds N      availability, limits, health: how long the fault or the load lasts
  --mib N          limits: the memory-limit of each daemon (1024); budget: the memory of each machine (4096)
  --loops N        availability: the number of busy loops
  --from DIR       upgrade, admin adopt: a built checkout of the older version
  --shell LINE     kubernetes: no scenario, but this command with kubectl, helm and $CHART; try bash
  --sandbox N      kubernetes: use the sandbox that a running --shell keeps
  --new-image      kubernetes: build the image of that sandbox again
  --seed S         the first seed (1)
  --policy P,…     only these policies
  --no-limits      control, availability, linearizable, health, kubernetes: a figure above its limit is no failure; errors and lost writes still are
  --json           print each report as a line of JSON, with its figures as numbers
  --peer           the same with redis-server, only to measure it
  --server SCRIPT  the cache-server to drill (dist/bin/cache-server.js)
  --help           this text`;

const { values, positionals } = readArguments(USAGE, ['rounds', 'seconds', 'loops', 'mib', 'sandbox', 'seed'], {
  allowPositionals: true,
  options: {
    rounds: { type: 'string' },
    seconds: { type: 'string' },
    loops: { type: 'string' },
    mib: { type: 'string' },
    from: { type: 'string' },
    shell: { type: 'string' },
    sandbox: { type: 'string' },
    'new-image': { type: 'boolean', default: false },
    seed: { type: 'string', default: '1' },
    policy: { type: 'string', multiple: true },
    'no-limits': { type: 'boolean', default: false },
    json: { type: 'boolean', default: false },
    peer: { type: 'boolean', default: false },
    server: { type: 'string', default: 'dist/bin/cache-server.js' },
  },
});

const programs = resolve(dirname(values.server));
const checksTimes = !values['no-limits'];
const kubernetes = new KubernetesDrill(process.cwd(), {
  pid: numberOf(values.sandbox) ?? null,
  loadsImage: values['new-image'],
});

interface Drill {
  /** The default of `--rounds`. */
  readonly rounds: number;
  /** The variants that run one after the other. */
  readonly variants: readonly string[];
  readonly run: (target: Target, variant: string, rounds: number, seed: number) => Promise<Report>;
}

const DRILLS: Readonly<Record<string, Drill>> = {
  kill: {
    rounds: 50,
    variants: [...POLICIES, 'rdb'],
    run: (target, policy, rounds, seed) => drillKill(target, policy as Policy | 'rdb', { rounds, seed }),
  },
  power: {
    rounds: 20,
    variants: POLICIES,
    run: (target, policy, rounds, seed) => drillPower(target, policy as Policy, { rounds, seed }),
  },
  flips: {
    rounds: 300,
    variants: Object.keys(FILE_KINDS),
    run: (target, kind, rounds, seed) => drillFlips(target, kind, { rounds, seed }),
  },
  full: {
    rounds: 3,
    variants: POLICIES,
    run: (target, policy, rounds, seed) => drillFull(target, policy as Policy, { rounds, seed }),
  },
  sync: {
    rounds: 1,
    variants: SYNC_FAULTS,
    run: (target, fault, _rounds, seed) => drillSync(target, fault as SyncFault, seed),
  },
  replicas: {
    rounds: 1,
    variants: FORMATION_NAMES,
    run: (target, formation, rounds, seed) => drillReplicas(target, formation, { rounds, seed }),
  },
  quorum: {
    rounds: 200,
    variants: QUORUMS,
    run: (target, quorum, rounds, seed) => drillQuorum(target, quorum as Quorum, { rounds, seed }),
  },
  control: {
    rounds: 50,
    variants: CONTROL_VARIANTS,
    run: (_target, kind, rounds, seed) => drillControl(programs, kind, { rounds, seed, checksTimes }),
  },
  moves: {
    rounds: 50,
    variants: MOVE_VARIANTS,
    run: (_target, kind, rounds, seed) => drillMoves(programs, kind, { rounds, seed }),
  },
  soak: {
    rounds: 15,
    variants: ['native', 'node'],
    run: (_target, transport, minutes) => drillSoak(programs, transport, minutes),
  },
  transport: {
    rounds: 1,
    variants: ['native', 'node'],
    run: (_target, transport, rounds) => drillTransport(transport as Transport, rounds),
  },
  upgrade: {
    rounds: 3,
    variants: [...ORDER_NAMES, ...Object.keys(MACHINE_UPGRADES)],
    async run(_target, variant, rounds, seed) {
      if (values.from === undefined) return skipped('it needs --from');
      if (variant in MACHINE_UPGRADES)
        return drillMachinesUpgrade(resolve(values.from), resolve(programs, '../..'), variant);
      return drillUpgrade(resolve(values.from, 'dist/bin'), programs, variant, { rounds, seed });
    },
  },
  admin: {
    rounds: 5,
    variants: Object.keys(RECOVERIES),
    run(_target, recovery, rounds) {
      const first = values.from !== undefined && recovery === 'adopt' ? resolve(values.from, 'dist/bin') : programs;
      return drillAdmin(first, programs, recovery, rounds);
    },
  },
  availability: {
    // Each scenario has defaults of its own.
    rounds: 0,
    variants: Object.keys(SCENARIOS),
    run: (_target, scenario, _rounds, seed) =>
      drillAvailability(programs, scenario, {
        seed,
        checksTimes,
        rounds: numberOf(values.rounds),
        seconds: numberOf(values.seconds),
        loops: numberOf(values.loops),
      }),
  },
  linearizable: {
    rounds: 1,
    variants: Object.keys(LINEARIZABLE_SCENARIOS),
    run: (_target, scenario, _rounds, seed) => drillLinearizable(scenario, { seed, checksTimes }),
  },
  limits: {
    rounds: 1,
    variants: Object.keys(LIMIT_SCENARIOS),
    run({ isOurs }, name, _rounds, seed) {
      const seconds = numberOf(values.seconds) ?? (name === 'mixed' ? 1800 : 8);
      return new Stage(
        programs,
        { isPeer: !isOurs, limitBytes: Number(values.mib ?? 1024) * MIB, seconds, seed },
        LIMIT_SCENARIOS[name],
      ).run();
    },
  },
  budget: {
    rounds: 1,
    variants: ['machines'],
    run: () => drillBudget(Number(values.mib ?? 4096) * MIB),
  },
  health: {
    rounds: Object.keys(MISTAKES).length,
    variants: Object.keys(HEALTH_VARIANTS),
    run: (_target, name, rounds, seed) =>
      drillHealth(programs, name, { rounds, seed, checksTimes, seconds: numberOf(values.seconds) }),
  },
  kubernetes: {
    rounds: 1,
    variants: Object.keys(KUBERNETES_SCENARIOS),
    run: (_target, scenario) => kubernetes.play(scenario, checksTimes),
  },
};

function scenarioLines(scenarios: Readonly<Record<string, { readonly does: string }>>): string {
  return Object.entries(scenarios)
    .map(([name, { does }]) => `    ${name.padEnd(18)}${does}`)
    .join('\n');
}

function numberOf(text: string | undefined): number | undefined {
  return text === undefined ? undefined : Number(text);
}

/** A word after the first that names no drill is a policy. */
const isPolicy = (word: string, i: number): boolean => i > 0 && !(word in DRILLS);
const policies = [...(values.policy ?? []), ...positionals.filter(isPolicy)].flatMap((each) => each.split(','));

async function main(): Promise<void> {
  const names = positionals.length > 0 ? positionals.filter((word, i) => !isPolicy(word, i)) : Object.keys(DRILLS);
  const unknown = names.find((name) => !(name in DRILLS));
  if (unknown !== undefined) failUsage(USAGE, `no such drill: ${unknown}`);
  const variants = names.flatMap((name) => DRILLS[name].variants);
  const missing = policies.find((policy) => !variants.includes(policy));
  if (missing !== undefined) failUsage(USAGE, `none of these drills has the policy ${missing}`);
  if (positionals.includes('upgrade') && values.from === undefined) failUsage(USAGE, 'upgrade needs --from');
  const target = values.peer ? PEER : ourTarget(values.server);
  for (const name of names) await drill(target, name, DRILLS[name]);
}

function isWanted(variant: string): boolean {
  return policies.length === 0 || policies.includes(variant);
}

async function drill(target: Target, name: string, { rounds, run, variants }: Drill): Promise<void> {
  const count = Number(values.rounds ?? rounds);
  for (const variant of variants.filter(isWanted)) {
    const report = await run(target, variant, count, Number(values.seed)).catch((error: Error) =>
      notDone(target, error),
    );
    const { figures, failures } = report;
    if (failures.length > 0) process.exitCode = 1;
    if (values.json) {
      console.log(JSON.stringify({ drill: name, variant, ...report }));
      continue;
    }
    console.log(`${name} ${variant}, ${target.name}: ${figures}`);
    for (const failure of failures.slice(0, FAILURES_SHOWN_MAX)) console.log(`  FAILED ${failure}`);
    if (failures.length > FAILURES_SHOWN_MAX) console.log(`  … and ${failures.length - FAILURES_SHOWN_MAX} more`);
  }
}

/** A drill that did not complete has failed. A peer is only reported, because it may end where our server must not. */
function notDone(target: Target, error: Error): Report {
  return { figures: `not completed: ${error.message}`, failures: target.isOurs ? [error.stack ?? error.message] : [] };
}

// The servers are killed when this process exits.
process.once('SIGTERM', () => process.exit(143));
process.once('SIGINT', () => process.exit(130));
if (values.shell === undefined) await main();
else if (!(await kubernetes.shell(values.shell).catch((error: Error) => console.error(error.message))))
  process.exitCode = 1;
await kubernetes.close();
