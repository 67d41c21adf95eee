/**
 * VirtualNetwork: SimulatedTcp behind the `Network` and `Connection` of src/net, so that real nodes can use it.
 *
 * Order, cuts, refusals and half-open connections are those of SimulatedTcp. This file adds what its models do not need:
 * addresses, bytes that arrive in pieces, and flow control.
 */
import type { LookupAddress } from 'node:dns';
import { KIB, sleep, type Random } from '../../src/base';
import { addressText, type Address, type Connection, type ConnectionHandler, type Network } from '../../src/net';
import { NameCache } from '../../src/net/name-cache';
import { SimulatedMachine } from './models/simulated-machine';
import { SimulatedNetwork } from './models/simulated-network';
import { SimulatedTcp, type SimulatedSocket, type SocketEvents, type SocketHost } from './models/simulated-tcp';
import type { SimulatedTime } from './models/simulated-time';

/** Bytes that the receiver has not read count as unsent only if they are more than the kernels would take. */
const WINDOW_BYTES = 64 * KIB;
const DELAY_MS_MIN = 0.05;
const LOOKUP_MS_MAX = 10_000;

export class VirtualNetwork extends SimulatedNetwork {
  readonly tcp = new SimulatedTcp(this);
  readonly listeners = new Map<string, SocketHost>();
  /** Both ends of all connections, as long as their processes have them open. */
  readonly open = new Set<VirtualConnection>();
  /** A time that is added to the latency, by the index of the receiving machine. */
  readonly extraDelaysMs = new Map<number, number>();
  isLocal = true;
  /** How long DNS takes for the address of another computer, as if that were a name. With Infinity it fails, after a while. */
  lookupMs = 0;
  /** Gives each end of a connection its port. */
  nextPort = (): number => 1;
  /** Chooses how many of the remaining bytes of a write arrive together. */
  pieceBytes = (remaining: number): number => remaining;
  onWrite: (connection: VirtualConnection, bytes: Uint8Array) => void = () => undefined;
  onRead: (connection: VirtualConnection, bytes: Uint8Array) => void = () => undefined;

  constructor(
    time: SimulatedTime,
    private readonly chance: Random,
    private readonly latencyMsMax: number,
  ) {
    super(time, chance);
  }

  /** Starts a process. Cuts and delays belong to the index, so they also apply after a restart. */
  newHost(index: number, name = '127.0.0.1', clockRate = 1): Host {
    return new Host(this, new SimulatedMachine(this.time, index, this.chance, clockRate), name);
  }

  /** Cuts both directions. */
  separate(one: number, other: number): void {
    this.cut(one, other);
    this.cut(other, one);
  }

  /** Unlike the delays of the weather, these have a limit, so that tests can wait for an arrival. */
  override delayMs(_from: number, to: number): number {
    return DELAY_MS_MIN + this.chance.fraction() ** 3 * this.latencyMsMax + (this.extraDelaysMs.get(to) ?? 0);
  }

  override healAll(): void {
    super.healAll();
    this.extraDelaysMs.clear();
  }
}

/** One run of a process, and the network as it sees it. */
export class Host implements Network {
  isPowered = true;
  private readonly names: NameCache;

  constructor(
    readonly network: VirtualNetwork,
    readonly machine: SimulatedMachine,
    readonly name: string,
  ) {
    this.names = new NameCache(machine.timers, () => this.resolve());
  }

  get connections(): VirtualConnection[] {
    return [...this.network.open].filter(({ host }) => host === this);
  }

  readonly listen: Network['listen'] = async (address, _options, accept) => {
    const port = new Port(this, (socket) => {
      const connection = new VirtualConnection(this);
      connection.establish(socket);
      connection.handler = accept(connection);
      return connection;
    });
    this.network.listeners.set(addressText(address), port);
    return { kind: 'tcp', address, close: async () => void (port.accept = null) };
  };

  readonly connect: Network['connect'] = (address, handler, opened) => {
    // The listener is looked up later, so that processes that start at the same moment find each other.
    this.lookUp(address, (error) => {
      if (error !== null) return handler.closed(error);
      const { listeners, tcp } = this.network;
      const connection = new VirtualConnection(this);
      const socket = tcp.dial(this, listeners.get(addressText(address)) ?? new Port(this, null), connection);
      connection.handler = handler;
      connection.opened = () => {
        connection.establish(socket);
        opened(connection);
        connection.deliver();
      };
    });
  };

  /** Like a daemon, each process has its own cache of names. */
  readonly rememberName = (host: string): void => {
    const isNew = this.names.lookupOf(`name-of-${host}`) === undefined;
    if (isNew || this.network.lookupMs > 0) this.names.remember(`name-of-${host}`);
  };

  private lookUp(address: Address, done: (error: Error | null) => void): void {
    const { machine, name, names, network } = this;
    const host = 'host' in address ? address.host : name;
    if (network.lookupMs === 0 || host === name || machine.index === 0)
      return void machine.timers.after(0, () => done(null));
    const lookup = names.lookupOf(`name-of-${host}`);
    if (lookup !== undefined) return lookup(host, {}, (error) => machine.run(() => done(error)));
    this.resolve().then(
      () => machine.run(() => done(null)),
      (error: Error) => machine.run(() => done(error)),
    );
  }

  private async resolve(): Promise<LookupAddress[]> {
    const { lookupMs } = this.network;
    if (lookupMs > 0) await sleep(this.machine.timers, Math.min(lookupMs, LOOKUP_MS_MAX));
    if (lookupMs === Infinity) throw Object.assign(new Error('getaddrinfo EAI_AGAIN'), { code: 'EAI_AGAIN' });
    return [{ address: '', family: 4 }];
  }

  /** After a power loss, the peers are not told that their connections have ended. */
  kill(kind: 'process' | 'power'): void {
    this.isPowered = kind === 'process';
    this.machine.die();
    this.network.tcp.died(this.machine);
    for (const connection of this.connections) this.network.open.delete(connection);
  }
}

class Port implements SocketHost {
  readonly machine: SimulatedMachine;

  constructor(
    private readonly host: Host,
    public accept: SocketHost['accept'],
  ) {
    this.machine = host.machine;
  }

  get isPowered(): boolean {
    return this.host.isPowered;
  }
}

export class VirtualConnection implements Connection, SocketEvents {
  readonly localAddress: string;
  handler!: ConnectionHandler;
  peer!: VirtualConnection;
  opened?: () => void;
  /** Whether a test keeps arrived bytes back. It calls `deliver` to let them through. */
  isHeld = (): boolean => false;
  private socket!: SimulatedSocket;
  /** What has arrived and was not read yet. After 'finished', the peer may still read. */
  private readonly inbox: (Buffer | 'finished' | 'closed')[] = [];
  private unreadBytes = 0;
  private isPaused = false;
  private isFinished = false;

  constructor(readonly host: Host) {
    this.localAddress = `${host.name}:${host.network.nextPort()}`;
  }

  get remoteAddress(): string {
    return this.peer.localAddress;
  }

  get isLocal(): boolean {
    return this.host.network.isLocal;
  }

  get unsentBytes(): number {
    return this.unreadBytes > WINDOW_BYTES ? this.unreadBytes : 0;
  }

  private get isOpen(): boolean {
    return this.host.network.open.has(this);
  }

  write(bytes: Uint8Array): boolean {
    if (this.isFinished || !this.isOpen) return true;
    const { network } = this.host;
    network.onWrite(this, bytes);
    this.unreadBytes += bytes.length;
    for (let start = 0; start < bytes.length;) {
      const end = start + network.pieceBytes(bytes.length - start);
      this.socket.send(Buffer.from(bytes.subarray(start, end)));
      start = end;
    }
    return true;
  }

  pauseReading(): void {
    this.isPaused = true;
  }

  resumeReading(): void {
    this.isPaused = false;
    this.host.machine.timers.after(0, () => this.deliver());
  }

  finish(): void {
    if (!this.isFinished) this.socket.send('finished');
    this.isFinished = true;
  }

  end(): void {
    this.destroy();
  }

  destroy(): void {
    if (!this.isOpen) return;
    this.close();
    this.host.machine.timers.after(0, () => this.handler.closed(null));
  }

  /** Breaks the connection. The handler learns of it at once, and the bytes on their way to it are lost. */
  reset(): void {
    if (!this.isOpen) return;
    this.close();
    this.handler.closed(new Error('connection reset'));
  }

  establish(socket: SimulatedSocket): void {
    this.socket = socket;
    this.peer = socket.peer!.events as VirtualConnection;
    this.host.network.open.add(this);
  }

  arrived(payload: unknown): void {
    this.inbox.push(payload as Buffer | 'finished' | 'closed');
    this.deliver();
  }

  closed(isRefused: boolean): void {
    if (this.isOpen) return this.arrived('closed');
    const [message, code] = isRefused ? ['connection refused', 'ECONNREFUSED'] : ['connection reset', 'ECONNRESET'];
    this.handler.closed(Object.assign(new Error(message), { code }));
  }

  deliver(): void {
    while (this.inbox.length > 0 && this.isOpen && !this.isPaused && !this.isHeld()) {
      const bytes = this.inbox.shift()!;
      if (bytes === 'finished' && !this.isFinished && this.handler.inputEnded?.() === true) continue;
      if (typeof bytes === 'string') return this.destroy();
      this.host.network.onRead(this, bytes);
      this.handler.received(bytes, 0, bytes.length);
      // The buffer is only valid during the call. It is overwritten to find code that did not copy it.
      bytes.fill('X');
      this.peer.wasRead(bytes.length);
    }
  }

  private wasRead(bytes: number): void {
    const wasFull = this.unsentBytes > 0;
    this.unreadBytes -= bytes;
    if (wasFull && this.unsentBytes === 0)
      this.host.machine.timers.after(0, () => this.isOpen && this.handler.drained?.());
  }

  private close(): void {
    this.host.network.open.delete(this);
    this.socket.close();
  }
}
