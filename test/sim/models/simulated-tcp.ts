/**
 * SimulatedTcp: TCP connections over the simulated network.
 *
 * Messages on a connection arrive in order and exactly once, or the connection breaks. A cut link does not break it:
 * messages are resent and arrive after the link is repaired. Until then the connection is half-open, and neither side
 * notices.
 *
 * When a process dies, its kernel closes its connections and refuses new ones. If the machine is off or the link is
 * cut, the other side learns this only when it sends something, or, if it has dialled, by its keep-alive probes. A
 * paused process accepts and reads nothing, and its connections stay open.
 */
import type { SimulatedMachine } from './simulated-machine';
import type { SimulatedNetwork } from './simulated-network';

/** Events of one socket. They run in turns of its process. */
export interface SocketEvents {
  /** The connection is established. Only the client side gets this event. */
  opened?(): void;
  arrived(payload: unknown): void;
  /**
   * The other side has closed the connection or is gone. `isRefused`: no process was listening. Not called after
   * `close`.
   */
  closed(isRefused: boolean): void;
}

/** A machine to which others can connect. */
export interface SocketHost {
  readonly machine: SimulatedMachine;
  /** False if the machine is off. It then does not even refuse connections. */
  readonly isPowered: boolean;
  /** Accepts a connection. Null if no process is listening. */
  readonly accept: ((socket: SimulatedSocket) => SocketEvents) | null;
}

const RESEND_MS = 100;
const CONNECT_RETRY_MS = 1000;
/** The idle time of src/net/sockets.ts, and Node's ten probes of a second each. */
const KEEP_ALIVE_MS = 25_000;

/** One end of a connection. */
export class SimulatedSocket {
  peer: SimulatedSocket | null = null;
  events: SocketEvents | null = null;
  isClosed = false;
  hasDialled = false;
  private readonly life: number;
  /** Arrival time of the last message that was sent. Later messages arrive after it. */
  private lastAtMs = 0;
  /** Messages that were sent before the connection was established. */
  private unsent: unknown[] = [];
  /** Each attempt that succeeds delivers the oldest of these, so that none overtakes a message that is being resent. */
  private readonly inTransit: (() => void)[] = [];

  constructor(
    private readonly network: SimulatedNetwork,
    readonly host: Pick<SocketHost, 'machine' | 'isPowered'>,
    private readonly remote: Pick<SocketHost, 'machine' | 'isPowered'>,
  ) {
    this.life = host.machine.life;
  }

  /** Whether the process that owns this socket is still running. */
  get isAlive(): boolean {
    return this.host.machine.isUp && this.host.machine.life === this.life;
  }

  send(payload: unknown): void {
    if (this.isClosed) return;
    if (this.peer === null) this.unsent.push(payload);
    else this.deliver(() => this.peer!.receive(payload, this));
  }

  /** The connection is established. */
  opened(): void {
    for (const payload of this.unsent.splice(0)) this.send(payload);
    this.events!.opened?.();
  }

  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    if (this.peer !== null) this.deliver(() => this.peer!.closedByPeer(false));
  }

  /** The process has died. Its kernel closes the connection if the machine still has power. */
  processDied(): void {
    if (!this.isClosed && this.host.isPowered) this.close();
    else if (!this.isClosed) this.vanish();
    this.isClosed = true;
  }

  /** Calls `arrive` when a message that is sent now reaches the other machine. */
  deliver(arrive: () => void): void {
    const { time } = this.network;
    const [from, to] = [this.host.machine.index, this.remote.machine.index];
    this.lastAtMs = Math.max(this.lastAtMs, time.nowMs + this.network.delayMs(from, to));
    this.inTransit.push(arrive);
    const attempt = (): void => {
      if (this.network.isCut(from, to) || !this.remote.isPowered) {
        this.network.messagesCut++;
        // A machine that is off loses its connections. Resending ends when this socket is closed.
        if (!this.isClosed || this.remote.isPowered) this.lastAtMs = Math.max(this.lastAtMs, time.nowMs + RESEND_MS);
        if (!this.isClosed) return void time.after(RESEND_MS, attempt);
        // The end of the stream is lost then. It must not arrive later in place of a reset.
        this.inTransit.pop();
        return this.vanish();
      }
      this.inTransit.shift()!();
    };
    time.at(this.lastAtMs, attempt);
  }

  /** The other side closed the connection, or refused it. */
  closedByPeer(isRefused: boolean): void {
    if (this.isClosed) return;
    this.host.machine.run(() => {
      if (this.isClosed || !this.isAlive) return;
      this.isClosed = true;
      this.events?.closed(isRefused);
    });
  }

  /** This end is gone, and the other one has not been told. */
  private vanish(): void {
    const { peer } = this;
    if (peer?.hasDialled) this.network.time.after(KEEP_ALIVE_MS, () => peer.isAlive && peer.closedByPeer(false));
  }

  private receive(payload: unknown, sender: SimulatedSocket): void {
    if (this.isClosed || !this.isAlive) {
      // The other kernel does not know this connection and resets it.
      this.deliver(() => sender.closedByPeer(false));
      return;
    }
    this.host.machine.run(() => {
      if (!this.isClosed && this.isAlive) this.events!.arrived(payload);
    });
  }
}

export class SimulatedTcp {
  /** By machine, the sockets of its running process. */
  private readonly sockets = new Map<SimulatedMachine, Set<SimulatedSocket>>();

  constructor(private readonly network: SimulatedNetwork) {}

  /** Connects to a host. Returns at once; the events follow later. */
  dial(from: Pick<SocketHost, 'machine' | 'isPowered'>, to: SocketHost, events: SocketEvents): SimulatedSocket {
    const near = new SimulatedSocket(this.network, from, to);
    near.events = events;
    near.hasDialled = true;
    this.note(near);
    near.deliver(() => {
      if (to.accept === null || !to.machine.isUp) {
        const far = new SimulatedSocket(this.network, to, from);
        return far.deliver(() => near.closedByPeer(true));
      }
      to.machine.run(() => this.accept(near, to));
      this.retryConnecting(near, to, to.machine.life);
    });
    return near;
  }

  /** A process has died. */
  died(machine: SimulatedMachine): void {
    for (const socket of this.sockets.get(machine) ?? []) socket.processDied();
    this.sockets.delete(machine);
  }

  /**
   * Tries to connect again until the process accepts. If the process that was asked has died, the connection is
   * refused, because the new process does not know the attempt.
   */
  private retryConnecting(near: SimulatedSocket, to: SocketHost, life: number): void {
    this.network.time.after(CONNECT_RETRY_MS, () => {
      if (near.peer !== null || near.isClosed || !near.isAlive) return;
      if (life === to.machine.life) return this.retryConnecting(near, to, life);
      near.deliver(() => new SimulatedSocket(this.network, to, near.host).deliver(() => near.closedByPeer(true)));
    });
  }

  private accept(near: SimulatedSocket, to: SocketHost): void {
    if (to.accept === null || near.isClosed) return;
    const far = new SimulatedSocket(this.network, to, near.host);
    far.peer = near;
    this.note(far);
    far.events = to.accept(far);
    far.deliver(() =>
      near.host.machine.run(() => {
        near.peer = far;
        if (!near.isClosed && near.isAlive) near.opened();
        else near.deliver(() => far.closedByPeer(false));
      }),
    );
  }

  private note(socket: SimulatedSocket): void {
    const { machine } = socket.host;
    const sockets = this.sockets.get(machine) ?? new Set();
    this.sockets.set(machine, sockets);
    sockets.add(socket);
    // Closed sockets are removed from time to time, when there are many.
    if (sockets.size % 64 === 0) for (const one of sockets) if (one.isClosed) sockets.delete(one);
  }
}
