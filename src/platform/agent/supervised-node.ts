/**
 * SupervisedNode: one node of this host, through all its runs and through restarts of the agent.
 *
 * A command first stores the wanted state in node.json, and then calls `converge`, which ends and starts processes until
 * it is reached. A new agent calls `converge` too. So a command that is interrupted or repeated has its effect once.
 *
 * A node has at most one process, because the methods that start or stop one run in the node's queue.
 */
import { dirname, join } from 'node:path';
import { assert, backOffMs, type World } from '../../base';
import type { Installation } from './installation';
import { causeInLog, lastLines, trimLog } from './node-log';
import { NodeProcess, type ProcessRecord } from './node-process';
import { acceptsConnections, attestEnd, changeSettings, withoutShared } from './node-requests';
import { changedSettings, haveSameEndpoints, settingOf } from './node-settings';
import { writeTlsFiles } from './node-tls';
import { endText, UNKNOWN_STATUS, type ExitStatus } from './process-end';
import { findProcess, hasEnded, startDetached } from './processes';
import { type NodeSpec, type NodeStatus, type NodeTls, type ProcessEnd } from './protocol';
import type { Queues } from './queues';
import { readState, writeState } from './state-files';

export interface NodeHost {
  readonly world: World;
  readonly installation: Installation;
  readonly queues: Queues;
  /** Whether a drill keeps this node stopped. */
  isKeptDown(node: SupervisedNode): boolean;
  /** The status of a node has changed. */
  changed(): void;
}

export interface NodeRecord {
  readonly spec: NodeSpec;
  readonly shouldRun: boolean;
  readonly run: ProcessRecord | null;
  /** The ids of the last `restart` commands, so that a repeated one restarts nothing. */
  readonly restartIds: readonly string[];
  readonly endsAtMs: readonly number[];
  readonly restarts: number;
  /** The last ends of any cause, for operators. `endsAtMs` has only the crashes that delay the next start. */
  readonly ends?: readonly ProcessEnd[];
  /** Whether the next start counts as a restart. */
  readonly hasCrashed: boolean;
}

const RESTART_IDS_MAX = 32;
const REPORTED_ENDS_MAX = 10;
const FAILURE_SHOWN_MS = 3000;

export class SupervisedNode {
  current: NodeProcess | null = null;
  readonly directory: string;
  private readonly world: World;
  private readonly logPath: string;
  /** The status of the current process. It may come a moment after /proc has shown the end. */
  private exitStatus = Promise.resolve(UNKNOWN_STATUS);
  private failure: { readonly text: string; readonly atMs: number } | null = null;
  /** The size of the log when the current process was started. */
  private logOffset = 0;
  private isReleased = false;
  private cancelStart = (): void => {};

  private constructor(
    private readonly host: NodeHost,
    private record: NodeRecord,
  ) {
    this.world = host.world;
    this.directory = host.installation.directoryOf(record.spec.id);
    this.logPath = join(this.directory, 'node.log');
  }

  static create(host: NodeHost, spec: NodeSpec): SupervisedNode {
    const record = { spec, shouldRun: false, run: null, restartIds: [], endsAtMs: [], restarts: 0, hasCrashed: false };
    const node = new SupervisedNode(host, record);
    host.world.files.makeDirectory(node.directory);
    host.world.files.syncDirectory(dirname(node.directory));
    return node;
  }

  /** Reads a node of an earlier agent, and adopts its process. Returns null if the directory has no node. */
  static load(host: NodeHost, id: string): SupervisedNode | null {
    const record = readState<NodeRecord>(host.world.files, join(host.installation.directoryOf(id), 'node.json'));
    if (record === null) return null;
    const node = new SupervisedNode(host, record);
    if (record.run !== null) node.adopt(record.run);
    return node;
  }

  get spec(): NodeSpec {
    return this.record.spec;
  }

  get status(): Omit<NodeStatus, 'residentBytes'> {
    const { spec, run, shouldRun, endsAtMs, restarts, ends = [] } = this.record;
    const idle = !shouldRun ? 'stopped' : isCrashLoop(endsAtMs) ? 'crashloop' : 'restarting';
    const state = run === null ? idle : run.isUp ? 'running' : 'starting';
    return { id: spec.id, state, pid: run?.pid ?? 0, restarts, ends };
  }

  /** Why the last process has crashed or could not start; null once another one has run for a while. */
  get lastError(): string | null {
    const { current, failure, world } = this;
    if (current?.record.isUp === true && world.clock.monotonicMs() - (failure?.atMs ?? 0) > FAILURE_SHOWN_MS)
      return null;
    return failure?.text ?? null;
  }

  async ensure(spec: NodeSpec): Promise<void> {
    this.checkEndpoints(spec);
    // This comes before the spec is stored, because a value that the node refuses would prevent its next start.
    if (this.current?.record.mustEnd === false) await this.reconfigure(this.current, spec);
    this.store({ spec, shouldRun: true, endsAtMs: [] });
    if (this.current !== null) this.host.installation.configure(spec);
    await this.converge();
  }

  async restart(commandId: string, spec: NodeSpec): Promise<void> {
    const { restartIds } = this.record;
    if (restartIds.includes(commandId)) {
      this.store({ endsAtMs: [] });
    } else {
      this.checkEndpoints(spec);
      const ids = [...restartIds, commandId].slice(-RESTART_IDS_MAX);
      this.storeEnd({ spec, shouldRun: true, endsAtMs: [], restartIds: ids });
    }
    await this.converge();
  }

  certify(tls: NodeTls): void {
    if (this.spec.tls === undefined) throw new Error(`${this.spec.id} runs without TLS`);
    if (this.spec.tls.certificate !== tls.certificate) this.store({ spec: { ...this.spec, tls } });
    writeTlsFiles(this.world.files, this.spec, this.directory);
  }

  async stop(): Promise<void> {
    this.storeEnd({ shouldRun: false });
    await this.converge();
    this.tryToStore();
  }

  /** Ends the process before the directory is deleted. It works on a full disk too. */
  async kill(): Promise<void> {
    if (this.current !== null) this.current.record.mustEnd = true;
    this.record = { ...this.record, shouldRun: false };
    this.tryToStore();
    await this.current?.kill();
    this.release();
  }

  /** Stops supervising the node. Its process goes on. */
  release(): void {
    this.isReleased = true;
    this.cancelStart();
    this.current?.release();
  }

  /** Converges when the commands that wait are done. */
  resume(): void {
    const { id } = this.spec;
    const converge = async (): Promise<void> => {
      if (!this.isReleased && !this.host.isKeptDown(this)) await this.converge();
    };
    this.host.queues.run(id, converge).catch((error: Error) => this.world.log('warning', error.message));
  }

  /** Checks the process and trims its log. This is called periodically, outside the queue. */
  async inspect(): Promise<void> {
    this.current?.check();
    await this.current?.observe();
    trimLog(this.world.files, this.logPath);
  }

  lastLines(count: number): string {
    return lastLines(this.world.files, this.logPath, count);
  }

  private async converge(): Promise<void> {
    this.current?.check();
    if (this.current?.record.mustEnd === true) await this.current.stop();
    if (!this.record.shouldRun || isCrashLoop(this.record.endsAtMs)) return;
    const { id } = this.spec;
    const current = this.current ?? (await this.start());
    await current.untilUp();
    if (current.hasEnded)
      throw new Error(`${id} has ended: ${causeInLog(this.world.files, this.logPath, this.logOffset)}`);
    if (!current.record.isUp) throw new Error(`${id} has started, but accepts no connections`);
  }

  private async start(): Promise<NodeProcess> {
    const { installation } = this.host;
    const { spec, restarts, hasCrashed } = this.record;
    assert(this.host.queues.isBusy(spec.id), 'a node is started only in its queue');
    this.cancelStart();
    try {
      this.logOffset = this.world.files.size(this.logPath) ?? 0;
      // Otherwise the answer of another program would be taken for that of the node.
      for (const port of [spec.port, spec.metricsPort]) {
        const isTaken = await acceptsConnections(installation.address, port);
        if (isTaken) throw new Error(`port ${port} is in use on ${installation.address}`);
      }
      if (this.isReleased) throw new Error('the agent is stopping');
      if (this.host.isKeptDown(this)) throw new Error('a drill keeps it down');
      const command = installation.configure(spec);
      const password = settingOf(spec, 'requirepass');
      const run = { command, pid: 0, start: '', password, isUp: false, runId: '', mustEnd: false, signalledAtMs: 0 };
      this.store({ run, restarts: restarts + Number(hasCrashed), hasCrashed: false });
      const { promise, resolve: exited } = Promise.withResolvers<ExitStatus>();
      this.exitStatus = promise;
      void this.exitStatus.then(() => this.current?.check());
      Object.assign(run, await startDetached(command, this.directory, this.logPath, exited));
      this.world.log('notice', `Node ${spec.id} is started with pid ${run.pid}`);
      return this.supervise(run);
    } catch (error) {
      this.ended();
      this.failure = { text: (error as Error).message, atMs: this.world.clock.monotonicMs() };
      throw new Error(`${spec.id} cannot start: ${(error as Error).message}`, { cause: error });
    }
  }

  private adopt(run: ProcessRecord): void {
    const found = findProcess(run.command, this.directory);
    if (found !== null && (run.pid === 0 || (found.pid === run.pid && found.start === run.start))) {
      this.world.log('notice', `Node ${this.spec.id} is adopted with pid ${found.pid}`);
      this.supervise(Object.assign(run, found));
      return;
    }
    if (run.runId !== '' && hasEnded(run)) attestEnd(this.world.timers, this.spec, run.runId);
    this.record = { ...this.record, run: null, hasCrashed: run.pid !== 0 && !run.mustEnd };
    const cause = run.mustEnd ? 'command' : 'crash';
    if (run.pid !== 0) this.noteEnd({ atMs: this.world.clock.wallMs(), cause, ...UNKNOWN_STATUS });
  }

  private noteEnd(end: ProcessEnd): void {
    this.world.log(end.cause === 'crash' ? 'warning' : 'notice', `Node ${this.spec.id} has ended ${endText(end)}`);
    // After a signal, the warnings in the log are about something else.
    const text = end.exitCode
      ? causeInLog(this.world.files, this.logPath, this.logOffset)
      : `it has ended ${endText(end)}`;
    const isKnownCrash = end.cause === 'crash' && (end.exitCode ?? end.signal) !== null;
    this.failure = isKnownCrash ? { text, atMs: this.world.clock.monotonicMs() } : null;
    this.record = { ...this.record, ends: [...(this.record.ends ?? []), end].slice(-REPORTED_ENDS_MAX) };
    this.host.changed();
  }

  private supervise(run: ProcessRecord): NodeProcess {
    assert(this.current === null, 'a node has at most one process');
    assert(this.record.run === run, 'a process is recorded before it is supervised');
    const owner = {
      directory: this.directory,
      spec: () => this.spec,
      changed: () => this.tryToStore(),
      ended: () => this.ended(),
    };
    this.current = new NodeProcess(this.world, this.host.installation.address, run, owner);
    this.tryToStore();
    return this.current;
  }

  /** Writes nothing at once, because a sync would delay the attestation. The next agent would find the end by itself. */
  private ended(): void {
    const { clock, log, timers } = this.world;
    const fault = this.host.isKeptDown(this) ? 'kill' : (this.current?.killedBy ?? null);
    const isIntended = this.record.run?.mustEnd === true || fault === 'kill';
    const isCrash = !isIntended && fault === null;
    const endsAtMs = isCrash ? withEnd(this.record.endsAtMs, clock.wallMs()) : this.record.endsAtMs;
    const end = { atMs: clock.wallMs(), cause: isCrash ? 'crash' : fault === null ? 'command' : 'drill' } as const;
    if (this.current !== null) void this.exitStatus.then((status) => this.noteEnd({ ...end, ...status }));
    if (isCrash && isCrashLoop(endsAtMs))
      log('warning', `Node ${this.spec.id} ends too often, so it is not restarted for now; see its log`);
    this.current = null;
    this.record = { ...this.record, run: null, endsAtMs, hasCrashed: !isIntended };
    this.host.changed();
    this.cancelStart();
    this.cancelStart = timers.after(isCrash ? restartDelayMs(endsAtMs) : FIRST_DELAY_MS, () => {
      this.tryToStore();
      this.resume();
    });
  }

  private async reconfigure(current: NodeProcess, spec: NodeSpec): Promise<void> {
    await current.untilUp();
    // A config server has no CONFIG SET.
    if (current.hasEnded || spec.kind === 'config') return;
    if (spec.kind === 'balancer') return this.host.installation.syncBackends(spec);
    const changes = changedSettings(this.spec, spec);
    // A mirror takes no commands, and no client notices its restart.
    if (spec.kind === 'mirror') return changes.length > 0 ? this.storeEnd({}) : undefined;
    // An interrupted command may have set the new password already.
    const password = new Map(changes).get('requirepass') ?? current.record.password;
    // The only port of a proxy may have a certificate that this program cannot check.
    const path = settingOf(this.spec, 'port') === '0' ? settingOf(this.spec, 'unixsocket') : '';
    const address = {
      ...(path === '' ? { host: this.host.installation.address, port: spec.port } : { path }),
      tls: this.spec.tls,
    };
    // Without an admin user, a proxy takes other config servers only from a client that knows their password.
    const needsProof = spec.kind === 'proxy' && changes.length > 0 && settingOf(this.spec, 'admin-user') !== 'yes';
    const proof = needsProof ? [['config-password', settingOf(spec, 'config-password')] as const] : [];
    const all = [...new Map([...proof, ...changes])];
    const { timers } = this.world;
    const passwords = [current.record.password, password];
    const own = spec.kind === 'server' ? await withoutShared(timers, address, passwords, all) : all;
    await changeSettings(timers, address, passwords, own);
    current.record.password = password;
  }

  private checkEndpoints(spec: NodeSpec): void {
    this.current?.check();
    if (this.current === null || haveSameEndpoints(this.spec, spec)) return;
    throw new Error(`${spec.id} runs with another kind, engine or port: stop it first`);
  }

  /** Stores the changes and marks the current process as one that must end. */
  private storeEnd(changes: Partial<NodeRecord>): void {
    const { run } = this.record;
    this.store({ ...changes, run: run === null ? null : { ...run, mustEnd: true } });
    if (run !== null) run.mustEnd = true;
    this.record = { ...this.record, run };
  }

  /** Changes nothing if the file cannot be written. */
  private store(changes: Partial<NodeRecord>): void {
    const record = { ...this.record, ...changes };
    writeState(this.world.files, join(this.directory, 'node.json'), record, formatOf(record.spec));
    this.record = record;
    this.host.changed();
  }

  private tryToStore(): void {
    try {
      if (!this.isReleased) this.store({});
    } catch (error) {
      this.world.log('warning', (error as Error).message);
    }
  }
}

/** An agent of format 1 would start a node without its TLS, and a mirror with directives that it does not take. */
export function formatOf({ kind, tls }: NodeSpec): 1 | 2 {
  return tls !== undefined || kind === 'mirror' ? 2 : 1;
}

const FIRST_DELAY_MS = 500;
const DELAY_MS_MAX = 30_000;
const WINDOW_MS = 120_000;
const CRASH_LOOP_ENDS = 5;
/** So many ends are remembered, which is enough to reach the longest delay. */
const ENDS_MAX = 8;

/**
 * Decides when a node that has ended by itself is started again, from the times of its recent ends, oldest first.
 * Earlier ends are forgotten after a window without any.
 */
export function withEnd(endsAtMs: readonly number[], nowMs: number): number[] {
  const isRecent = Math.abs(nowMs - (endsAtMs.at(-1) ?? nowMs)) <= WINDOW_MS;
  return [...(isRecent ? endsAtMs : []), nowMs].slice(-ENDS_MAX);
}

export function restartDelayMs(endsAtMs: readonly number[]): number {
  return backOffMs(FIRST_DELAY_MS, DELAY_MS_MAX, endsAtMs.length - 1);
}

export function isCrashLoop(endsAtMs: readonly number[]): boolean {
  return endsAtMs.length >= CRASH_LOOP_ENDS && endsAtMs.at(-1)! - endsAtMs.at(-CRASH_LOOP_ENDS)! <= WINDOW_MS;
}
