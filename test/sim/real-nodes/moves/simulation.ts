/**
 * The stage `moves`: one fault at a time, aimed at a step of a move, under clients that send enough to hit a gap of a few
 * milliseconds. It checks the promises M1 to M8 of docs/reference/guarantees.md. Then masters fail (failovers.ts).
 */
import { Random } from '../../../../src/base';
import { Violation } from '../../models/violation';
import { GROUP_NONE, holdMsMax, SLOT_COUNT, type SlotId } from '../../../../src/slots';
import { Clients, EARLY_GROUP, type Swarm } from './clients';
import { anyOf, Cluster, GROUPS, type RealVerdict } from '../cluster';
import { Failovers, MASTER_FAULTS, OWNERS, type MasterFault } from './failovers';
import { FAULT_PROBES, isHarmless, Nemesis, type Aim } from './nemesis';

const MOVES = 8;
const FAILOVERS = 3;
const HOLD_MARGIN_MS = 100;
/** This includes an election. */
const DISTURBED_HOLD_MS_MAX = 5000;
/** No slot moves to a clock that is further ahead. */
const AHEAD_MS = 280;
const END_MS_MAX = 40_000;

export const MOVES_PROBES = [...FAULT_PROBES, ...MASTER_FAULTS, 'moves done', 'failovers done', 'writes'];

/** What a test decides instead of the seed. */
export interface Plan {
  /** The number of disturbed moves, and the fault that disturbs all of them. */
  readonly moves?: number;
  readonly aim?: Aim | undefined;
  readonly failovers?: readonly MasterFault[];
  readonly quorum?: 'auto' | 0 | 1;
  /** Gets the log of all nodes. */
  readonly print?: (line: string) => void;
}

export async function simulateMoves(seed: number, plan: Plan = {}): Promise<RealVerdict> {
  const { aim, moves = MOVES, print = null } = plan;
  const random = new Random(seed);
  const isCalm = seed % 3 === 0 && (aim === undefined || isHarmless(aim.fault)) && !plan.failovers?.length;
  const quorum = plan.quorum ?? anyOf(random, [0, 1, 'auto', 'auto'] as const);
  const quorums = { hasQuorum: quorum === 1, isAsynchronous: quorum === 0 };
  const group = { priorities: [100, 100], files: 'everysec', ...quorums } as const;
  const layout: Swarm = {
    isCalm,
    ...quorums,
    latencyMs: [0.5, 3, 10][random.below(3)],
    clockSpread: 0,
    groups: GROUPS.map((id) => ({ ...group, aheadMs: id === EARLY_GROUP ? AHEAD_MS : 0 })),
    owners: OWNERS,
    // The last two are the values of a cluster that an older version has formed.
    settings: { 'failover-interval-ms': 0, 'down-after-ms': 1000 },
    hasMirror: false,
  };
  const cluster = new Cluster(random, layout, print);
  const clients = new Clients(cluster);
  const anyFault = (): MasterFault => MASTER_FAULTS[random.below(MASTER_FAULTS.length)];
  return cluster.simulate(seed, async () => {
    const failovers = new Failovers(cluster);
    if (moves > 0) await runMoves(cluster, clients, new Nemesis(cluster, clients, aim), moves);
    await failovers.run(plan.failovers ?? Array.from({ length: isCalm ? 0 : FAILOVERS }, anyFault));
  });
}

async function runMoves(cluster: Cluster<Swarm>, clients: Clients, nemesis: Nemesis, moves: number): Promise<void> {
  clients.seed();
  await cluster.runUntil(() => clients.running === 0, 10_000, 'the first writes do not end');
  await cluster.runFor(100);
  watchHolds(cluster, nemesis);
  clients.start();
  for (let round = 0; round < moves; round++) {
    await nemesis.round();
  }
  await cluster.runFor(100);
  cluster.request(['MOVE', 'RESUME']);
  const obstacle = (): string | null =>
    (cluster.state.moves?.queue.length ?? 0) + cluster.view.leftovers.length === 0
      ? cluster.ailment
      : JSON.stringify(cluster.leader?.node.plane.status.moves?.());
  await cluster.waitOut(obstacle, END_MS_MAX, 'M6');
  clients.isStopping = true;
  await cluster.runUntil(() => clients.running === 0, 10_000, 'a client gets no reply');
  await cluster.runFor(500);
  checkData(cluster, clients);
}

function watchHolds(cluster: Cluster<Swarm>, nemesis: Nemesis): void {
  const firstLimitMs = cluster.state.settings['move-hold-ms'];
  let limitMs = firstLimitMs;
  let held = { hold: 0, sinceMs: 0 };
  cluster.afterEvent = () => {
    const { nowMs } = cluster.time;
    const hold = cluster.view.moves.find((move) => move.hold !== 0)?.hold ?? 0;
    // The limit doubles after each hold that has not given the slots away.
    if (hold !== held.hold && held.hold !== 0 && !/TO \d$/.test(cluster.state.events.at(-1)!.text))
      limitMs = Math.min(2 * limitMs, holdMsMax(firstLimitMs));
    if (hold !== held.hold) held = { hold, sinceMs: nowMs };
    const isSteady = nemesis.calmSinceMs + 1000 < held.sinceMs;
    if (hold !== 0 && nowMs - held.sinceMs > (isSteady ? limitMs + HOLD_MARGIN_MS : DISTURBED_HOLD_MS_MAX))
      throw new Violation('M6', `hold ${hold} has lasted ${Math.round(nowMs - held.sinceMs)} ms`);
  };
}

function checkData(cluster: Cluster<Swarm>, clients: Clients): void {
  for (const [name, value] of clients.known) {
    if ((value === 'cold' || !clients.mayHaveLostWrites) && clients.valueOf(name) !== value)
      throw new Violation('M2', `${name} is ${clients.valueOf(name)} at its owner, not ${value}`);
  }
  for (const group of GROUPS) {
    const slots = Array.from({ length: SLOT_COUNT }, (_, slot) => slot as SlotId);
    const foreign = slots.filter((slot) => (cluster.view.ownerOf(slot)?.id ?? GROUP_NONE) !== group);
    const [master, [replica]] = [cluster.masterOf(group), cluster.membersOf(group, 'replica')];
    for (const { name, node } of [master, replica])
      if (node.moves!.countKeys(foreign) > 0) throw new Violation('M5', `${name} has keys of other groups`);
  }
}
