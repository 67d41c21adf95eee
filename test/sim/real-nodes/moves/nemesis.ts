/**
 * The operator and the faults of a simulation of moves. One fault happens at a time, mostly at a step of a move and to a
 * process that takes part in it.
 */
import { Violation } from '../../models/violation';
import { slotsText, type SlotMove } from '../../../../src/slots';
import { SLOTS, type Clients, type Swarm } from './clients';
import { anyOf, GROUPS, type Cluster } from '../cluster';

const MOMENTS = ['copy', 'hold', 'seal', 'give', 'removal'] as const;
const VICTIMS = ['source', 'target', 'replica of target', 'replica of source', 'leader', 'follower', 'proxy'] as const;
const HARMLESS = ['cancel', 'pause', 'reset link', 'cut link', 'slow', 'flush', 'new leader', 'old plan'] as const;
const HARMFUL = [
  'kill',
  'kill',
  'freeze',
  'isolate',
  'slow',
  'switch',
  'kill both',
  'lose replica and master',
  'no views',
] as const;
const MOMENT_MS_MAX = 2000;
export const FAULT_PROBES = [...new Set([...HARMLESS, ...HARMFUL]), ...MOMENTS.map((moment) => `at ${moment}`)];

type Fault = (typeof HARMLESS | typeof HARMFUL)[number];

/** The same fault in every round, instead of random ones. */
export interface Aim {
  readonly fault: Fault;
  readonly moment: (typeof MOMENTS)[number];
  readonly victim?: (typeof VICTIMS)[number];
}

export function isHarmless(fault: Fault): boolean {
  return HARMLESS.some((each) => each === fault);
}

export class Nemesis {
  /** Since when nothing is disturbed; Infinity during a fault. */
  calmSinceMs = 0;
  /** Used in half of the rounds, because some bugs need several tries of one fault. */
  private readonly favourite: Aim;

  constructor(
    private readonly cluster: Cluster<Swarm>,
    private readonly clients: Clients,
    private readonly aim?: Aim,
  ) {
    this.favourite = aim ?? {
      fault: this.anyFault(),
      moment: cluster.random.below(2) === 0 ? 'copy' : this.any(MOMENTS),
    };
  }

  /** Moves some slots with keys to any group, disturbs that, and waits until the cluster has recovered. */
  async round(): Promise<void> {
    const { cluster } = this;
    const { random, time } = cluster;
    const slots = SLOTS.filter(() => random.below(2) === 0);
    cluster.request(['SLOTS', 'MOVE', slotsText(slots.length > 0 ? slots : SLOTS), this.any(GROUPS)]);
    const isFavourite = this.aim !== undefined || random.below(2) === 0;
    const moment = isFavourite ? this.favourite.moment : this.any(MOMENTS);
    const untilMs = time.nowMs + MOMENT_MS_MAX;
    let move: SlotMove | undefined;
    await cluster.runUntil(() => this.isAt(moment, (move = cluster.view.moves[0] ?? move)) || time.nowMs > untilMs);
    if (move === undefined) return;
    const fault = isFavourite ? this.favourite.fault : this.anyFault();
    const victim = this.aim?.victim ?? this.any(VICTIMS);
    for (const name of [fault, `at ${moment}`]) cluster.probes.saw(name);
    cluster.trace(`FAULT ${fault}, ${victim}, at ${moment}`);
    this.calmSinceMs = Infinity;
    await this.inflict(fault, victim, move);
    await cluster.recover();
    cluster.request(['MOVE', 'RESUME']);
    this.calmSinceMs = time.nowMs;
    await cluster.runFor(random.below(400));
  }

  private any<Item>(items: readonly Item[]): Item {
    return anyOf(this.cluster.random, items);
  }

  private anyFault(): Fault {
    const { random, layout } = this.cluster;
    return this.any(layout.isCalm || random.below(4) === 0 ? HARMLESS : HARMFUL);
  }

  private isAt(moment: (typeof MOMENTS)[number], move: SlotMove | undefined): boolean {
    const { cluster } = this;
    if (move === undefined) return false;
    const isOver = !cluster.view.moves.includes(move) && !cluster.view.moves.some(({ id }) => id === move.id);
    const [source, target] = [move.source, move.target].map((group) => cluster.masterOf(group).node);
    if (moment === 'copy') return (source.moves!.exporter?.report().bytes ?? 0) > 0;
    if (moment === 'hold') return move.hold !== 0;
    if (moment === 'seal') return (target.moves!.importer?.sealedHold ?? 0) !== 0;
    return isOver && (moment === 'give' || source.moves!.view.version >= cluster.view.version);
  }

  private async inflict(fault: Fault, victim: (typeof VICTIMS)[number], move: SlotMove): Promise<void> {
    const { cluster } = this;
    const { configs, network, proxies, random, layout } = cluster;
    const [source, target] = [cluster.masterOf(move.source), cluster.masterOf(move.target)];
    const leader = cluster.leader ?? configs[0];
    const [replica] = cluster.membersOf(move.target, 'replica');
    const chosen = {
      source,
      target,
      leader,
      follower: configs.find((each) => each !== leader)!,
      proxy: this.any(proxies),
      'replica of target': replica,
      'replica of source': cluster.membersOf(move.source, 'replica')[0],
    }[victim];
    const durationMs = this.any([30, 300, 2500]);
    switch (fault) {
      case 'cancel':
        return cluster.request(['MOVE', 'CANCEL', move.id]);
      case 'pause':
        cluster.request(['MOVE', 'PAUSE', 'NOW']);
        return cluster.runFor(100);
      case 'reset link':
        source.cutFrom([target]);
        await cluster.runFor(100);
        for (const each of source.host.connections) if (each.peer.host === target.host) each.destroy();
        return;
      case 'cut link':
        source.cutFrom([target]);
        break;
      case 'flush':
        return this.clients.flushAt(random.below(3) === 0 ? move.source : move.target);
      case 'new leader':
        return cluster.request(['CONFIG', 'LEADER', 1 + random.below(3)]);
      case 'old plan':
        return this.startOldPlan();
      case 'slow':
        network.extraDelaysMs.set(chosen.port, layout.isCalm ? 40 : this.any([40, 120, 400]));
        break;
      case 'kill':
        chosen.kill();
        break;
      case 'kill both':
        source.kill();
        target.kill();
        break;
      case 'freeze':
        chosen.machine.pause(durationMs);
        break;
      case 'isolate':
        chosen.cutFrom(cluster.all);
        break;
      case 'no views':
        chosen.cutFrom(configs);
        break;
      case 'switch':
        cluster.request(['GROUP', 'SWITCH', random.below(2) === 0 ? move.source : move.target, 'FORCE']);
        break;
      case 'lose replica and master':
        replica.cutFrom([target]);
        await cluster.runFor(700);
        // Otherwise the group would wait for its return, because the replica is below the floor.
        target.kill('disk');
        return cluster.runFor(2500);
    }
    await cluster.runFor(durationMs);
  }

  private async startOldPlan(): Promise<void> {
    const { cluster } = this;
    await cluster.runFor(300);
    cluster.request(['REBALANCE', 'PLAN'], (plan) => {
      if (plan.kind !== 'value') return;
      const { basis, plan: moves } = plan.value as Record<string, string>;
      cluster.request(['GROUP', 'WEIGHT', 3, 101 + (cluster.view.version % 800)], (changed) => {
        if (changed.kind !== 'value') return;
        cluster.request(['REBALANCE', 'START', basis, moves], ({ kind }) => {
          if (kind === 'value') throw new Violation('M7', 'a plan runs although the weights have changed');
        });
      });
    });
    await cluster.runFor(300);
  }
}
