/**
 * TestProcess: stands for the process of one node. Every event of the node (a timer, bytes, the disk) passes through it,
 * so it can be frozen as by SIGSTOP, or killed without running any code of the node.
 */
import {
  alignedTimers,
  realClock,
  realFiles,
  realTimers,
  realWorld,
  silentLog,
  type Log,
  type TestClock,
  type Timers,
  type World,
} from '../../base';
import type { Listener, Network } from '../../net';
import type { SimulatedDisk } from '../disk';
import type { Endpoint } from './endpoint';
import type { TestNetwork } from './test-network';

/** All nodes of a test process wake together. */
const SHARED_TIMERS = alignedTimers(realTimers, realClock);

export class TestProcess {
  state: 'running' | 'frozen' | 'dead' = 'running';
  /** How long bytes from clients and proxies are held. */
  delayMs = 0;
  readonly world: World & { readonly network: Network };
  readonly endpoints = new Set<Endpoint>();
  readonly listeners = new Set<Listener>();
  /** The tasks that became due during a freeze. They are a Set, so that an interval is due only once. */
  private readonly postponed = new Set<() => void>();
  private readonly cancels = new Set<() => void>();

  /**
   * @param disk null for the real one
   * @param base the timers below those of the process. A blocked command ends by them or by the clock, whichever is first
   */
  constructor(
    readonly name: string,
    readonly network: TestNetwork,
    clock: TestClock,
    readonly disk: SimulatedDisk | null,
    log: Log = silentLog,
    base: Timers = SHARED_TIMERS,
  ) {
    const timers: Timers = {
      every: (intervalMs, task) => this.plan(task, true, (due) => base.every(intervalMs, due)),
      after: (delayMs, task, isAwaited) => this.plan(task, false, (due) => base.after(delayMs, due, isAwaited)),
      commandTimeout: (delayMs, task) =>
        this.plan(task, false, (due) => {
          const cancel = (): void => cancels.forEach((each) => each?.());
          const timeOut = (): void => {
            cancel();
            due();
          };
          const cancels = [clock.after(delayMs, timeOut), base.commandTimeout?.(delayMs, timeOut)];
          return cancel;
        }),
      endOfTurn: (task) => base.endOfTurn(() => this.run(task)),
    };
    if (disk !== null) disk.onPending = () => timers.endOfTurn(() => disk.runPending(1));
    this.world = {
      ...realWorld({ clock: { ...realClock, wallMs: clock.wallMs }, timers, files: disk ?? realFiles, log }),
      network: network.of(this),
      trustsClock: true,
      isOfTestKit: true,
    };
  }

  run(task: () => void): void {
    if (this.state === 'running') task();
    else if (this.state === 'frozen') this.postponed.add(task);
  }

  /** Ends a freeze, and passes on the bytes that may pass now. */
  resume(): void {
    if (this.state === 'dead') return;
    this.state = 'running';
    for (const task of this.postponed) if (this.postponed.delete(task)) task();
    this.deliver();
  }

  deliver(): void {
    for (const endpoint of this.endpoints) endpoint.deliver();
  }

  async kill(): Promise<void> {
    this.state = 'dead';
    for (const cancel of this.cancels) cancel();
    for (const endpoint of this.endpoints) endpoint.destroy();
    await Promise.all(Array.from(this.listeners, (listener) => listener.close()));
  }

  private plan(task: () => void, repeats: boolean, start: (due: () => void) => () => void): () => void {
    if (this.state === 'dead') return () => undefined;
    const fire = (): void => {
      if (!repeats) this.cancels.delete(cancel);
      task();
    };
    const stop = start(() => this.run(fire));
    const cancel = (): void => {
      stop();
      this.postponed.delete(fire);
      this.cancels.delete(cancel);
    };
    this.cancels.add(cancel);
    return cancel;
  }
}
