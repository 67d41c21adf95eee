/**
 * NodeProcess: one process of a node, which this agent has started or adopted. When that of a data node ends, it tells
 * the config servers (it attests the end), so that they can fail over without waiting for the lease.
 */
import { join } from 'node:path';
import { assert, pause, sum, type Files, type Timers, type World } from '../../base';
import { infoField } from '../../parts/metrics';
import type { Client } from '../../net';
import { acceptsConnections, attestEnd, connectTo, logins, type NodeAddress } from './node-requests';
import { settingOf } from './node-settings';
import { findProcess, hasEnded, sendSignal } from './processes';
import type { Fault, NodeSpec } from './protocol';
import { readState } from './state-files';

/** What the next agent needs to take the process over. It is stored before the start, with the pid 0. */
export interface ProcessRecord {
  readonly command: readonly string[];
  pid: number;
  start: string;
  /** The `requirepass` that is in effect. */
  password: string;
  /** Whether the process has accepted a connection. */
  isUp: boolean;
  /** The run id of a data node. It is '' until it is known. */
  runId: string;
  /** Whether a command wants this process to end. */
  mustEnd: boolean;
  /** When the process was told to end, or 0 if it was not. */
  signalledAtMs: number;
}

export interface ProcessOwner {
  readonly directory: string;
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
/** After that time, it is killed only if its snapshot does not grow for so long. */
const STALLED_SAVE_MS = 120_000;
const DEFAULT_DRAIN_MS = 10_000;
const RUN_ID_MS_MAX = 2000;
/** The system closes the sockets of a process shortly before it marks the process as ended. */
const LAST_CHECK_MS = 1024;

export class NodeProcess {
  hasEnded = false;
  /** The fault by which a drill has killed the process. The drill may be over before the process has ended. */
  killedBy: Fault['kind'] | null = null;
  private readonly watch: RunWatch;

  constructor(
    private readonly world: World,
    private readonly address: string,
    readonly record: ProcessRecord,
    private readonly owner: ProcessOwner,
  ) {
    assert(record.pid > 0, "a supervised process has a pid; a signal to 0 would hit the agent's own group");
    this.watch = new RunWatch(world.timers, () => this.check());
  }

  /** Checks whether the process has ended. */
  check(): void {
    if (this.hasEnded || !hasEnded(this.record)) return;
    const spec = this.owner.spec();
    if (this.record.runId !== '') attestEnd(this.world.timers, spec, this.record.runId);
    // Workers that are left would keep their connections.
    if (spec.kind === 'proxy') sendSignal(-this.record.pid, 'SIGKILL');
    this.release();
    this.owner.ended();
  }

  /** Stops supervising the process. */
  release(): void {
    this.hasEnded = true;
    this.watch.close();
  }

  /** Signals the process and its children, such as the workers of a proxy. */
  signalGroup(signal: NodeJS.Signals): void {
    this.check();
    if (!this.hasEnded) sendSignal(-this.record.pid, signal);
  }

  /** Finds out whether the process is up by now, and keeps a data node watched. */
  async observe(): Promise<void> {
    const { address, record } = this;
    const { kind, port, metricsPort, tls } = this.owner.spec();
    const probedPort = kind === 'balancer' || kind === 'mirror' ? metricsPort : port;
    if (!record.isUp && !(await acceptsConnections(address, probedPort))) return;
    if (kind === 'server' && !this.hasEnded) {
      const opened = this.watch.open({ host: address, port, tls }, record.password, record.pid).then((runId) => {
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
    // An agent that has restarted waits anew, because its clock may have been set since the signal.
    if (await this.endsWithin(stopMsMax(spec))) return;
    if (spec.kind === 'server' && (await this.endsWhileSaving())) return;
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

  private async endsWhileSaving(): Promise<boolean> {
    const { files } = this.world;
    const { directory } = this.owner;
    for (let bytesBefore = 0; ;) {
      const snapshots = files.list(directory).filter((name) => /^temp-.*\.rdb$/.test(name));
      const bytes = sum(snapshots, (name) => files.size(join(directory, name)) ?? 0);
      if (bytes === bytesBefore) return false;
      if (await this.endsWithin(STALLED_SAVE_MS)) return true;
      bytesBefore = bytes;
    }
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

/**
 * One idle connection to a data node. It yields the run id, and it closes when the process ends. The system
 * reports only the end of a child, so this is how the agent notices the end of an adopted process within milliseconds.
 * A closed connection proves nothing by itself: it is only the reason to look at the process.
 */
class RunWatch {
  private client: Promise<Client> | null = null;

  constructor(
    private readonly timers: Timers,
    private readonly checkProcess: () => void,
  ) {}

  /** Resolves with the run id; with null if a connection is open already, or if that process does not answer. */
  async open(address: NodeAddress, password: string, pid: number): Promise<string | null> {
    if (this.client !== null) return null;
    const closed = (): void => {
      if (this.client === connecting) this.client = null;
      this.checkProcess();
      for (let delayMs = 1; delayMs <= LAST_CHECK_MS; delayMs *= 2) this.timers.after(delayMs, this.checkProcess);
    };
    const connecting = (this.client = connectTo(this.timers, address, { closed }));
    try {
      const replies = await (await connecting).pipeline([...logins([password]), ['INFO', 'server']]);
      const info = String(replies.at(-1) as Buffer | Error);
      // Another program may have the port, and its run must never be attested.
      if (infoField(info, 'process_id') === String(pid)) return infoField(info, 'run_id');
    } catch {
      // The next call tries again.
    }
    if (this.client === connecting) this.close();
    return null;
  }

  close(): void {
    this.client?.then((client) => client.close()).catch(() => {});
    this.client = null;
  }
}

/** Kills the nodes of the agent whose `dir` this is. The agent must have ended, or it would start them again. */
export function killNodes(files: Files, directory: string): void {
  const folder = join(directory, 'nodes');
  for (const id of files.list(folder)) {
    const run = readState<{ run: ProcessRecord | null }>(files, join(folder, id, 'node.json'))?.run;
    const found = run == null ? null : findProcess(run.command, join(folder, id));
    if (found !== null) sendSignal(-found.pid, 'SIGKILL');
  }
}
