/**
 * Simulates a cluster of real nodes, for one seed. First slots move while faults occur, and the promises M1 to M8 of
 * docs/MOVING.md are checked. Then masters fail (failovers.ts).
 */
import { Random } from '../../../src/base';
import { Violation, type Verdict } from '../../../src/public/sim';
import { faultOf } from '../../../src/sim/simulation';
import { GROUP_NONE, SLOT_COUNT, type SlotId } from '../../../src/slots';
import { Clients } from './clients';
import { Cluster, GROUPS } from './cluster';
import { Failovers, MASTER_FAULTS, type MasterFault } from './failovers';
import { FAULT_PROBES, isHarmless, Nemesis, type Aim } from './nemesis';

const MOVES = 8;
const FAILOVERS = 3;
/** `move-hold-ms` and a margin, and the same with an election. */
const HOLD_MS_MAX = 200 + 100;
const DISTURBED_HOLD_MS_MAX = 5000;
const END_MS_MAX = 40_000;

export type RealVerdict = Omit<Verdict, 'stage'>;
export const REAL_PROBES = [...FAULT_PROBES, ...MASTER_FAULTS, 'moves done', 'failovers done', 'writes'];

/** What a test decides instead of the seed. */
export interface Plan {
  /** The number of disturbed moves, and the fault that disturbs all of them. */
  readonly moves?: number;
  readonly aim?: Aim | undefined;
  readonly failovers?: readonly MasterFault[];
  readonly hasQuorum?: boolean;
  /** Gets the log of all nodes. */
  readonly print?: (line: string) => void;
}

export async function simulateRealNodes(seed: number, plan: Plan = {}): Promise<RealVerdict> {
  const { aim, moves = MOVES, print = null } = plan;
  const random = new Random(seed);
  const isCalm = seed % 3 === 0 && (aim === undefined || isHarmless(aim.fault)) && !plan.failovers?.length;
  const swarm = {
    isCalm,
    hasOldProxy: seed % 12 === 0,
    hasQuorum: plan.hasQuorum ?? random.below(3) > 0,
    latencyMs: [0.5, 3, 10][random.below(3)],
  };
  const cluster = new Cluster(random, swarm, print);
  const clients = new Clients(cluster);
  const anyFault = (): MasterFault => MASTER_FAULTS[random.below(MASTER_FAULTS.length)];
  let fault: Verdict['fault'] = null;
  try {
    await cluster.start();
    const failovers = new Failovers(cluster);
    if (moves > 0) await runMoves(cluster, clients, new Nemesis(cluster, clients, aim), moves);
    await failovers.run(plan.failovers ?? Array.from({ length: isCalm ? 0 : FAILOVERS }, anyFault));
  } catch (error) {
    fault = faultOf(error);
  }
  const { probes, state, time } = cluster;
  probes.saw('moves done', state.moves?.reports.filter(({ outcome }) => outcome === 'done').length ?? 0);
  probes.saw('writes', clients.acknowledged);
  return { seed, fault, events: time.events, virtualMs: time.nowMs, hash: time.hash, probes: probes.counts };
}

async function runMoves(cluster: Cluster, clients: Clients, nemesis: Nemesis, moves: number): Promise<void> {
  clients.seed();
  await cluster.runUntil(
    () => clients.running === 0,
    10_000,
    () => 'the first writes do not end',
  );
  await cluster.runFor(100);
  watchHolds(cluster, nemesis);
  clients.start();
  for (let round = 0; round < moves; round++) {
    if (round === 2) cluster.isProxyOld = false;
    await nemesis.round();
  }
  await cluster.runFor(100);
  cluster.request(['MOVE', 'RESUME']);
  const isOver = (): boolean =>
    (cluster.state.moves?.queue.length ?? 0) + cluster.view.leftovers.length === 0 && cluster.isWell;
  await cluster.runUntil(isOver, END_MS_MAX, () => JSON.stringify(cluster.leader?.node.plane.status.moves?.()), 'M6');
  clients.isStopping = true;
  await cluster.runUntil(
    () => clients.running === 0,
    10_000,
    () => 'a client gets no reply',
  );
  await cluster.runFor(500);
  checkData(cluster, clients);
}

function watchHolds(cluster: Cluster, nemesis: Nemesis): void {
  let held = { hold: 0, sinceMs: 0 };
  cluster.afterEvent = () => {
    const { nowMs } = cluster.time;
    const hold = cluster.view.moves.find((move) => move.hold !== 0)?.hold ?? 0;
    if (hold !== held.hold) held = { hold, sinceMs: nowMs };
    const isSteady = nemesis.calmSinceMs + 1000 < held.sinceMs;
    if (hold !== 0 && nowMs - held.sinceMs > (isSteady ? HOLD_MS_MAX : DISTURBED_HOLD_MS_MAX))
      throw new Violation('M6', `hold ${hold} has lasted ${Math.round(nowMs - held.sinceMs)} ms`);
  };
}

function checkData(cluster: Cluster, clients: Clients): void {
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
