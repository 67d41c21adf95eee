/**
 * NodeProcess: one run of a node, started or adopted, from its start to its end. It attests the end of a data node.
 */
import type { World } from '../base';
import { acceptsConnections, attestEnd } from './node-requests';
import { settingOf } from './node-settings';
import { hasEnded, sendSignal } from './processes';
import type { Fault, NodeSpec } from './protocol';
import { RunWatch } from './run-watch';
import { pause } from './queues';

/** What the next agent needs to take the process over. It is stored before the start, with the pid 0. */
export interface ProcessRecord {
  readonly command: readonly string[];
  pid: number;
  start: string;
  /** The `requirepass` that is in effect. */
  password: string;
  /** It has accepted a connection. */
  isUp: boolean;
  /** Of a data node; '' until it is known. */
  runId: string;
  /** A command wants this process to end. */
  mustEnd: boolean;
  /** When it was told to end; 0 before. */
  signalledAtMs: number;
}

export interface ProcessOwner {
  spec(): NodeSpec;
  /** The record was changed. */
  changed(): void;
  ended(): void;
}

const STEP_MS = 20;
const START_MS_MAX = 60_000;
const STOP_MS_MAX = 15_000;
/** A data node may save its data first. */
const SAVE_MS_MAX = 600_000;
const DEFAULT_DRAIN_MS = 10_000;
const RUN_ID_MS_MAX = 2000;

export class NodeProcess {
  hasEnded = false;
  /** The fault of a drill. It may be over before the process has ended. */
  killedBy: Fault['kind'] | null = null;
  private readonly watch: RunWatch;

  constructor(
    private readonly world: World,
    private readonly address: string,
    readonly record: ProcessRecord,
    private readonly owner: ProcessOwner,
  ) {
    this.watch = new RunWatch(world.timers, () => this.check());
  }

  /** Looks whether the process has ended. */
  check(): void {
    if (this.hasEnded || !hasEnded(this.record)) return;
    const spec = this.owner.spec();
    if (this.record.runId !== '') attestEnd(this.world.timers, spec, this.record.runId);
    // Workers that are left would keep their connections.
    if (spec.kind === 'proxy') sendSignal(-this.record.pid, 'SIGKILL');
    this.release();
    this.owner.ended();
  }

  /** Stops looking after the process. */
  release(): void {
    this.hasEnded = true;
    this.watch.close();
  }

  /** Also to the workers of a proxy. */
  signalGroup(signal: NodeJS.Signals): void {
    this.check();
    if (!this.hasEnded) sendSignal(-this.record.pid, signal);
  }

  /** Finds out whether the process is up by now, and keeps a data node watched. */
  async observe(): Promise<void> {
    const { address, record } = this;
    const { kind, port, metricsPort } = this.owner.spec();
    if (!record.isUp && !(await acceptsConnections(address, kind === 'balancer' ? metricsPort : port))) return;
    if (kind === 'server' && !this.hasEnded) {
      const opened = this.watch.open({ host: address, port }, record.password, record.pid).then((runId) => {
        if (runId === null || runId === record.runId) return;
        record.runId = runId;
        if (record.isUp) this.owner.changed();
      });
      if (!record.isUp) await Promise.race([opened, pause(this.world.timers, RUN_ID_MS_MAX)]);
    }
    if (record.isUp) return;
    record.isUp = true;
    this.owner.changed();
  }

  /** Resolves when the process is up, has ended, or has taken too long. */
  async untilUp(): Promise<void> {
    const { clock, timers } = this.world;
    const deadlineMs = clock.monotonicMs() + START_MS_MAX;
    for (;;) {
      await this.observe();
      this.check();
      if (this.record.isUp || this.hasEnded || clock.monotonicMs() > deadlineMs) return;
      await pause(timers, STEP_MS);
    }
  }

  /** Ends the process cleanly, and kills it if that takes too long. */
  async stop(): Promise<void> {
    const { record, world } = this;
    const spec = this.owner.spec();
    this.signalGroup('SIGCONT');
    // A second SIGTERM would cut the shutdown short.
    if (record.signalledAtMs === 0 && !this.hasEnded) {
      sendSignal(record.pid, spec.kind === 'proxy' && record.isUp ? 'SIGQUIT' : 'SIGTERM');
      record.signalledAtMs = world.clock.wallMs();
      this.owner.changed();
    }
    if (await this.endsWithin(record.signalledAtMs + stopMsMax(spec) - world.clock.wallMs())) return;
    world.log('warning', `Node ${spec.id} has not ended in time, and is killed`);
    await this.kill();
  }

  async kill(): Promise<void> {
    this.signalGroup('SIGKILL');
    if (!(await this.endsWithin(STOP_MS_MAX))) throw new Error(`pid ${this.record.pid} does not end`);
  }

  killForDrill(fault: Fault['kind']): void {
    this.killedBy = fault;
    this.kill().catch((error: Error) => this.world.log('warning', error.message));
  }

  private async endsWithin(limitMs: number): Promise<boolean> {
    const { clock, timers } = this.world;
    const deadlineMs = clock.monotonicMs() + limitMs;
    while (!this.hasEnded && clock.monotonicMs() < deadlineMs) {
      await pause(timers, STEP_MS);
      this.check();
    }
    return this.hasEnded;
  }
}

function stopMsMax(spec: NodeSpec): number {
  if (spec.kind === 'server') return SAVE_MS_MAX;
  return STOP_MS_MAX + (spec.kind === 'proxy' ? Number(settingOf(spec, 'drain-timeout')) || DEFAULT_DRAIN_MS : 0);
}
