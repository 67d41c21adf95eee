/**
 * Scene: one step of a plan while it runs. It finds the victim, and undoes what the step has done when its time is over.
 */
import { sum } from '../../../../src/base';
import { anyOf, type Cluster } from '../cluster';
import type { Ending, Process } from '../process';
import type { Availability } from './availability';
import type { Moment, Step } from './plan';
import type { System } from './system';

const VICTIMS = {
  master: (cluster, group) => cluster.masterOf(group),
  replica: (cluster, group) => cluster.membersOf(group, 'replica').at(0),
  'last replica': (cluster, group) => cluster.membersOf(group, 'replica').at(-1),
  leader: ({ leader }) => leader,
  config: ({ configs, random }) => anyOf(random, configs),
  proxy: ({ proxies, random }) => anyOf(random, proxies),
  mirror: ({ mirror }) => mirror,
  external: ({ external }) => external,
} satisfies Record<string, (cluster: Cluster, group: number) => Process | undefined>;
export type Victim = keyof typeof VICTIMS;

/** A fault or an operation. */
export interface Action {
  /** How often a seed draws it, compared with the others. The default is 1. */
  readonly weight?: number;
  /** The default is the master. */
  readonly victims?: readonly Victim[];
  /** The moments that may follow, at which the next step can be aimed. */
  readonly causes?: readonly Moment[];
  /** Some episodes have only such steps, so that nothing excuses an error. */
  readonly isHarmless?: boolean;
  readonly needsMirror?: boolean;
  /** The step is left out if this is false. */
  readonly isPossible?: (scene: Scene) => boolean;
  readonly begin: (scene: Scene) => void;
}

export class Scene {
  readonly cluster: Cluster;
  readonly availability: Availability;
  readonly group: number;
  readonly other: number;
  readonly forMs: number;
  readonly endMs: number;

  private constructor(
    readonly system: System,
    readonly victim: Process,
    step: Step,
  ) {
    this.cluster = system.cluster;
    this.availability = system.availability;
    this.group = step.group ?? 1;
    this.other = step.other ?? 2;
    this.forMs = step.forMs ?? 0;
    this.endMs = this.cluster.time.nowMs + this.forMs;
  }

  /** Returns null if there is no such victim. */
  static of(system: System, step: Step): Scene | null {
    const victim = VICTIMS[step.victim ?? 'master'](system.cluster, step.group ?? 1);
    return victim === undefined ? null : new Scene(system, victim, step);
  }

  atEnd(task: () => void): void {
    this.system.faultsEndMs = Math.max(this.system.faultsEndMs, this.endMs);
    this.cluster.time.at(this.endMs, task);
  }

  /** Repeats a task until the end of the step. The task returns the time until its next run. */
  repeat(task: () => number): void {
    const { time } = this.cluster;
    const run = (): void => void (time.nowMs < this.endMs && time.after(task(), run));
    this.atEnd(() => undefined);
    run();
  }

  /** Repeats a task until it returns true. The episode does not end before that. */
  pursue(goal: string, intervalMs: number, task: () => boolean): void {
    const { cluster, goals } = this.system;
    const run = (): void => void (task() ? goals.splice(goals.indexOf(goal), 1) : cluster.time.after(intervalMs, run));
    goals.push(goal);
    run();
  }

  kill(victim: Process, ending: Ending): void {
    if (!victim.machine.isUp) return;
    this.availability.harm(victim);
    victim.kill(ending);
    this.atEnd(() => this.system.revive(victim));
  }

  /** Cuts one direction. A link that several steps have cut is mended by the last. */
  cut(senders: readonly Process[], receivers: readonly Process[]): void {
    const { cluster, cutsEndMs } = this.system;
    for (const { port: from } of senders) {
      for (const { port: to } of receivers) {
        const link = `${from} ${to}`;
        cluster.network.cut(from, to);
        cutsEndMs.set(link, Math.max(cutsEndMs.get(link) ?? 0, this.endMs));
        this.atEnd(() => cutsEndMs.get(link) === this.endMs && cluster.network.mend(from, to));
      }
    }
  }

  /** Cuts both directions, and counts that as harm to the first side. */
  separate(side: readonly Process[], rest = this.cluster.all.filter((each) => !side.includes(each))): void {
    this.cluster.trace(`cut off: ${side.map(({ name }) => name).join(', ')}`);
    for (const each of side) this.availability.harm(each);
    this.cut(side, rest);
    this.cut(rest, side);
  }

  /** If the victim is a master, it must be replaced after the sum of these settings. */
  expectFailover(...waits: (keyof Cluster['state']['settings'])[]): void {
    const detectionMs = sum(waits, (name) => this.cluster.state.settings[name]);
    this.availability.expectFailover(this.victim, detectionMs, this.forMs);
  }
}
