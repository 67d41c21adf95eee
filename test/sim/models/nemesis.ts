/** Nemesis: the faults of links and disks that the simulations of Raft and of a whole cluster share. */
import type { Random } from '../../../src/base';
import type { MemberDisk } from './member-disk';
import type { SimulatedMachine } from './simulated-machine';
import { FAIR_WEATHER, type SimulatedNetwork } from './simulated-network';
import type { SimulatedTime } from './simulated-time';
import { Probes } from './violation';

export const PAUSE_MS_MAX = 30_000;
/** The mean duration of a disk operation after the end of all faults. */
export const HEALED_SYNC_MS = 0.5;

export type Direction = 'both' | 'in' | 'out';
export type Side = readonly { readonly machine: SimulatedMachine }[];

export abstract class Nemesis {
  /** Counts the faults by their names. */
  readonly injected = new Probes();
  protected readonly time: SimulatedTime;
  protected isOver = false;

  constructor(
    protected readonly network: SimulatedNetwork,
    protected readonly random: Random,
  ) {
    this.time = network.time;
  }

  /** Ends all faults. No new ones follow. */
  end(): void {
    this.isOver = true;
    this.network.healAll();
    this.network.weather = FAIR_WEATHER;
  }

  protected cut(side: Side, others: Side, way: Direction, durationMs: number): void {
    const links: [number, number][] = [];
    for (const { machine: one } of side) {
      for (const { machine: other } of others) {
        if (way !== 'in') links.push([one.index, other.index]);
        if (way !== 'out') links.push([other.index, one.index]);
      }
    }
    this.cutLinks(links, durationMs);
  }

  protected cutLinks(links: readonly (readonly [number, number])[], durationMs: number): void {
    for (const [from, to] of links) this.network.cut(from, to);
    this.time.after(durationMs, () => {
      for (const [from, to] of links) this.network.mend(from, to);
    });
  }

  protected slowDisk(disk: MemberDisk, slowMeanMs: number): void {
    disk.syncMeanMs = this.drawMs(slowMeanMs);
    this.time.after(this.drawMs(2000), () => (disk.syncMeanMs = this.isOver ? HEALED_SYNC_MS : disk.plan.syncMeanMs));
  }

  protected oneOf<T>(choices: readonly T[]): T {
    return choices[this.random.below(choices.length)];
  }

  /** Draws from an exponential distribution. */
  protected drawMs(meanMs: number): number {
    return -meanMs * Math.log(1 - this.random.fraction());
  }
}
