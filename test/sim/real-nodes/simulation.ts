/**
 * Simulates moves of slots with real nodes, for one seed. The promises M1 to M8 are those of docs/MOVING.md.
 */
import { Random } from '../../../src/base';
import { Violation, type Verdict } from '../../../src/sim';
import { GROUP_NONE, SLOT_COUNT, type SlotId } from '../../../src/slots';
import { Clients } from './clients';
import { Cluster, GROUPS } from './cluster';
import { FAULT_PROBES, isHarmless, Nemesis, type Aim } from './nemesis';

const ROUNDS = 8;
/** `move-hold-ms` and a margin, and the same with an election. */
const HOLD_MS_MAX = 200 + 100;
const DISTURBED_HOLD_MS_MAX = 5000;
const END_MS_MAX = 40_000;

export type MoveVerdict = Omit<Verdict, 'stage'>;
export const MOVE_PROBES = [...FAULT_PROBES, 'moves done', 'writes'];

/** @param print gets the log of all nodes */
export async function simulateMoves(
  seed: number,
  print: ((line: string) => void) | null = null,
  aim?: Aim,
): Promise<MoveVerdict> {
  const random = new Random(seed);
  const isCalm = seed % 3 === 0 && (aim === undefined || isHarmless(aim.fault));
  const swarm = {
    isCalm,
    hasOldProxy: seed % 12 === 0,
    hasQuorum: random.below(3) > 0,
    latencyMs: [0.5, 3, 10][random.below(3)],
  };
  const cluster = new Cluster(random, swarm, print);
  const clients = new Clients(cluster);
  const nemesis = new Nemesis(cluster, clients, aim);
  let fault: Verdict['fault'] = null;
  try {
    await run(cluster, clients, nemesis);
  } catch (error) {
    const rule = error instanceof Violation ? error.rule : 'assertion';
    const message = error instanceof Violation ? error.message : String((error as Error).stack);
    fault = { kind: rule === 'liveness' ? 'liveness' : 'correctness', rule, message };
  }
  const { events, hash, nowMs } = cluster.time;
  const done = cluster.state.moves?.reports.filter(({ outcome }) => outcome === 'done').length ?? 0;
  const probes = new Map([...nemesis.probes, ['moves done', done], ['writes', clients.acknowledged]]);
  return { seed, fault, events, virtualMs: nowMs, hash, probes };
}

async function run(cluster: Cluster, clients: Clients, nemesis: Nemesis): Promise<void> {
  await cluster.start();
  clients.seed();
  await cluster.runUntil(
    () => clients.running === 0,
    10_000,
    () => 'the first writes do not end',
  );
  await cluster.runFor(100);
  watchHolds(cluster, nemesis);
  clients.start();
  for (let round = 0; round < ROUNDS; round++) {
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
