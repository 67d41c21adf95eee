/**
 * StepContext: what a step can use. StepHandler: what a kind of step does.
 *
 * `run` and `undo` may be called again after they were interrupted at any point, and `undo` also after a `run` that had
 * done nothing yet. So both look at what is there, and do only what is missing. A Problem ends the step at once; after
 * any other error it is tried again.
 */
import { MINUTE_MS, pause } from '../../../../base';
import { Problem, type ChangeRequest, type OperationContext } from '../../../../operations';
import { Control } from '../../clusters/control';
import { stalledMsOf, whyNotReady } from '../../clusters/readiness';
import { CLUSTERS, nodesOf, type ClusterRecord, type NodeRecord } from '../../clusters/records';
import type { Deployer } from '../../hosts/deployer';
import type { Plan, Step, StepFields } from '../../plans/plan';
import type { Platform } from '../../platform';

export interface StepHandler<Does extends keyof StepFields> {
  run(step: Step<Does>, context: StepContext): Promise<void>;
  /** Without it, there is nothing to undo. */
  undo?(step: Step<Does>, context: StepContext): Promise<void>;
  readonly reversibility?: 'costly' | 'final';
}

export type StepHandlers<Does extends keyof StepFields> = { readonly [Each in Does]: StepHandler<Each> };

const POLL_MS = 100;
/** This time begins again whenever a node comes further with its data. */
const READY_WITHIN_MS = 15 * MINUTE_MS;

export class StepContext {
  /** @param id the same for each try of the step, also after a crash */
  constructor(
    readonly platform: Platform,
    readonly deployer: Deployer,
    readonly plan: Plan,
    readonly id: string,
    readonly signal: AbortSignal,
    readonly report: (progress: string) => void,
  ) {}

  /** The record is read each time, because steps change it. */
  get cluster(): ClusterRecord {
    return this.platform.store.get(CLUSTERS, this.plan.spec.name)!;
  }

  get control(): Control {
    return new Control(this.platform.world.timers, this.cluster, () => this.untilSaved());
  }

  get operation(): OperationContext & { readonly control: Control } {
    const { control, platform, report, signal } = this;
    return { control, report, signal, world: platform.world, patienceMs: MINUTE_MS };
  }

  /** Returns the nodes with these ids that the cluster still has, in the order of the ids. */
  nodes(ids: readonly string[]): NodeRecord[] {
    const { nodes } = this.cluster;
    return ids.flatMap((id) => nodes.find((node) => node.id === id) ?? []);
  }

  save(change: Partial<ClusterRecord>): void {
    // The step may have been aborted because its record was outdated.
    this.signal.throwIfAborted();
    this.platform.store.commit(CLUSTERS.put(this.plan.spec.name, { ...this.cluster, ...change }));
  }

  /** Waits until the hosts have the record and the task, so that another admin could go on from here. */
  async untilSaved(): Promise<void> {
    await this.deployer.copies.untilSettled(this.plan.spec.name, this.signal);
    this.signal.throwIfAborted();
  }

  async change(...change: ChangeRequest): Promise<void> {
    await this.control.change(...change);
  }

  /** Works on all at once. Rejects only when all have ended, so that nothing runs beside the next step. */
  async forAll(nodes: readonly NodeRecord[], work: (node: NodeRecord) => Promise<void>): Promise<void> {
    const failure = (await Promise.allSettled(nodes.map(work))).find((each) => each.status === 'rejected');
    if (failure !== undefined) throw failure.reason;
  }

  /**
   * Waits until `whyNot` returns null. Its errors count as reasons.
   * @param stalledMs says how long ago the work has last advanced; the limit counts from then
   */
  async until(whyNot: () => Promise<string | null>, limitMs: number, stalledMs?: () => Promise<number>): Promise<void> {
    const { clock, timers } = this.platform.world;
    const sinceMs = clock.monotonicMs();
    let advancedMs = sinceMs;
    for (;;) {
      const reason = await whyNot().catch((error: Error) => {
        if (error instanceof Problem) throw error;
        return error.message;
      });
      if (reason === null) return;
      this.report(reason);
      const waitedMs = clock.monotonicMs() - sinceMs;
      if (stalledMs !== undefined && waitedMs > limitMs / 2)
        advancedMs = Math.max(advancedMs, clock.monotonicMs() - (await stalledMs().catch(() => Infinity)));
      if (clock.monotonicMs() - advancedMs > limitMs)
        throw new Problem('unavailable', `${reason}, after ${Math.round(limitMs / 1000)} s`);
      await pause(timers, Math.min(10 * POLL_MS, POLL_MS + waitedMs / 20), this.signal);
    }
  }

  /** Gives up early on a node that cannot become ready by itself. */
  untilReady(nodes: readonly NodeRecord[]): Promise<void> {
    const { deployer, platform } = this;
    const whyNot = async (): Promise<string | null> => {
      for (const node of nodes) {
        if (deployer.isLost(node)) throw new Problem('unavailable', `${node.host}, the host of ${node.id}, is lost`);
        if (platform.agents.stateOf(node) === 'crashloop')
          throw new Problem('unavailable', `${node.id} ends again and again; see its log`);
      }
      const balancers = nodesOf(this.cluster, 'balancer').filter((node) => !deployer.isLost(node));
      return whyNotReady(this.control, this.cluster, nodes, balancers);
    };
    return this.until(whyNot, READY_WITHIN_MS, () => stalledMsOf(this.control, nodes));
  }
}
