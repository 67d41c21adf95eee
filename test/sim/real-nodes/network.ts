/**
 * Connections of bytes on virtual time, so that real nodes run in a simulation. As with TCP, bytes arrive late but in order,
 * and a cut holds them until it is healed.
 */
import type { Random } from '../../../src/base';
import type { Connection, ConnectionHandler, Network } from '../../../src/net';
import type { SimulatedMachine, SimulatedTime } from '../../../src/sim';

export const HOST = '127.0.0.1';

/** One run of a process. */
export interface Host {
  readonly name: string;
  readonly machine: SimulatedMachine;
}

export class VirtualNetwork {
  /** By the name of the receiver: added to the latency, ms. */
  readonly delays = new Map<string, number>();
  private readonly cuts = new Set<string>();
  private readonly ports = new Map<number, { host: Host; accept: (connection: Connection) => ConnectionHandler }>();
  private readonly ends = new Set<End>();

  constructor(
    readonly time: SimulatedTime,
    private readonly random: Random,
    private readonly latencyMs: number,
  ) {}

  of(host: Host): Network {
    return {
      listen: async (address, _options, accept) => {
        this.ports.set((address as { port: number }).port, { host, accept });
        return { kind: 'tcp', address, close: async () => undefined };
      },
      connect: (address, handler, opened) => this.connect(host, (address as { port: number }).port, handler, opened),
    };
  }

  cut(a: string, b: string): void {
    this.cuts.add(`${a}|${b}`).add(`${b}|${a}`);
  }

  isCut(a: Host, b: Host): boolean {
    return this.cuts.has(`${a.name}|${b.name}`);
  }

  heal(): void {
    this.cuts.clear();
    this.delays.clear();
    for (const end of this.ends) end.deliver();
  }

  /** Closes the connections of a process to another one, or to all. */
  reset(name: string, other: string | null = null): void {
    for (const end of this.ends)
      if (end.host.name === name && (other ?? end.peer.host.name) === end.peer.host.name) end.destroy();
  }

  forget(end: End): void {
    this.ends.delete(end);
  }

  latencyTo({ name }: Host): number {
    return 0.05 + this.random.fraction() ** 3 * this.latencyMs + (this.delays.get(name) ?? 0);
  }

  private connect(
    host: Host,
    port: number,
    handler: ConnectionHandler,
    opened: (connection: Connection) => void,
  ): void {
    const target = this.ports.get(port);
    if (target?.host.machine.isUp !== true) {
      const error = Object.assign(new Error(`connect ECONNREFUSED ${HOST}:${port}`), { code: 'ECONNREFUSED' });
      return void host.machine.timers.after(0.2, () => handler.closed(error));
    }
    const [near, far] = [new End(this, host), new End(this, target.host)];
    [near.peer, far.peer, near.handler] = [far, near, handler];
    this.ends.add(near).add(far);
    far.arrive(() => (far.handler = target.accept(far)));
    near.arrive(() => opened(near));
  }
}

class End implements Connection {
  readonly remoteAddress = `${HOST}:1`;
  readonly localAddress = `${HOST}:1`;
  readonly isLocal = true;
  readonly unsentBytes = 0;
  peer!: End;
  handler: ConnectionHandler | null = null;
  private readonly arrived: (() => void)[] = [];
  private lastArrivalMs = 0;
  private isPaused = false;
  private isFinished = false;
  private isClosed = false;

  constructor(
    private readonly network: VirtualNetwork,
    readonly host: Host,
  ) {}

  write(bytes: Uint8Array): boolean {
    const { peer } = this;
    const copy = Buffer.from(bytes);
    if (!this.isFinished) peer.arrive(() => peer.handler!.received(copy, 0, copy.length));
    return true;
  }

  pauseReading(): void {
    this.isPaused = true;
  }

  resumeReading(): void {
    this.isPaused = false;
    this.network.time.after(0, () => this.deliver());
  }

  finish(): void {
    if (!this.isFinished) this.peer.arrive(() => this.peer.destroy());
    this.isFinished = true;
  }

  end(): void {
    this.destroy();
  }

  destroy(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.finish();
    this.network.forget(this);
    this.host.machine.timers.after(0, () => this.handler?.closed(null));
  }

  arrive(event: () => void): void {
    const { network } = this;
    this.lastArrivalMs = Math.max(this.lastArrivalMs, network.time.nowMs + network.latencyTo(this.host));
    network.time.at(this.lastArrivalMs, () => {
      this.arrived.push(event);
      this.deliver();
    });
  }

  deliver(): void {
    const mayPass = (): boolean =>
      this.arrived.length > 0 && !this.isPaused && !this.isClosed && !this.network.isCut(this.host, this.peer.host);
    if (!mayPass()) return;
    this.host.machine.run(() => {
      while (mayPass()) this.arrived.shift()!();
    });
  }
}
