/**
 * ModelProxy: a model of a proxy that covers fencing.
 *
 * It forwards writes to the masters of its view while it has the real lease, and holds writes back during a change of
 * master. It does not forward an answer that came after the end of the lease, or on a connection of an earlier epoch.
 *
 * The proxy reports a view as in force only when no request is in flight to a master that this view replaces.
 */
import { isFailpointOn, type Random } from '../../../../src/base';
import type { ConfigState } from '../../../../src/nodes/config';
import { addressOf } from '../../../../src/net';
import type { SimulatedSocket, SocketHost, SimulatedTcp } from '../simulated-tcp';
import type { SimulatedMachine } from '../simulated-machine';
import type { ClusterChecks } from './cluster-checks';
import { ModelLink, type LinkFollower } from './model-link';
import type { ModelServer, ServerAnswer, ServerRequest } from './model-server';

/** The result of a write. */
export type WriteOutcome = 'acknowledged' | 'refused' | 'unknown';

interface Write {
  readonly group: number;
  readonly token: number;
  readonly done: (outcome: WriteOutcome) => void;
  readonly deadlineMs: number;
}

/** A connection to a server, for one epoch of a group. */
interface Backend {
  readonly group: number;
  readonly epoch: number;
  readonly memberId: string;
  readonly socket: SimulatedSocket;
  readonly inFlight: Map<number, Write>;
}

export interface ProxyEnvironment {
  readonly tcp: SimulatedTcp;
  readonly configs: readonly SocketHost[];
  readonly checks: ClusterChecks;
  server(host: string, port: number): ModelServer;
}

const HOLD_MS = 3000;
const DRAIN_MS = 500;

export class ModelProxy implements SocketHost, LinkFollower {
  readonly kind = 'PROXY';
  readonly isPowered = true;
  readonly accept = null;
  runId = '';
  link!: ModelLink;
  state: ConfigState | null = null;
  private readonly backends = new Map<number, Backend>();
  /** Connections whose requests in flight must finish before the view is in force. */
  private draining: Backend[] = [];
  private heldWrites: Write[] = [];
  private number = 0;

  constructor(
    readonly machine: SimulatedMachine,
    private readonly environment: ProxyEnvironment,
    private readonly random: Random,
  ) {}

  boot(): void {
    if (!this.machine.isUp) this.machine.boot();
    this.runId = this.random.identifier();
    this.state = null;
    this.backends.clear();
    this.draining = [];
    this.heldWrites = [];
    this.link = new ModelLink(this, this.environment.tcp, this.environment.configs, this, this.random);
    this.link.start();
    this.machine.timers.every(100, () => this.expireHeldWrites());
  }

  die(): void {
    this.environment.tcp.died(this.machine);
    this.machine.die();
    this.runId = '';
  }

  write(group: number, token: number, done: (outcome: WriteOutcome) => void): void {
    this.forward({ group, token, done, deadlineMs: this.nowMs + HOLD_MS });
  }

  registration(): readonly string[] {
    return ['PROXY', 'REGISTER', this.runId, `10.2.0.${this.machine.index}:6380`];
  }

  renewed(sentMs: number, values: readonly (string | number)[]): void {
    this.link.grant(sentMs, Number(values[0]));
    this.retryHeldWrites();
  }

  view(state: ConfigState): void {
    if (this.state !== null && state.view.version <= this.state.view.version) return;
    this.state = state;
    for (const [group, backend] of this.backends) {
      const now = state.view.group(group);
      if (now !== null && now.state === 'serving' && now.epoch === backend.epoch) continue;
      this.backends.delete(group);
      if (now?.state === 'switching' && backend.inFlight.size > 0) this.drain(backend);
      else this.giveUp(backend);
    }
    this.enforce();
    this.retryHeldWrites();
  }

  /** Whether the proxy can still forward an answer of this master. */
  trusts(group: number, memberId: string): boolean {
    if (!this.machine.isUp || !this.link.hasLease) return false;
    const backend = this.backends.get(group);
    return (
      backend?.memberId === memberId || this.draining.some((one) => one.group === group && one.memberId === memberId)
    );
  }

  private get nowMs(): number {
    return this.machine.clock.monotonicMs();
  }

  private forward(write: Write): void {
    const group = this.state?.view.group(write.group) ?? null;
    if (group === null || group.master === null || group.state !== 'serving' || !this.link.hasLease) {
      this.heldWrites.push(write);
      return;
    }
    const backend = this.backends.get(write.group) ?? this.open(write.group, group.epoch, group.master.id);
    const number = this.number++;
    backend.inFlight.set(number, write);
    backend.socket.send({ number, words: ['WRITE', String(write.token)] } satisfies ServerRequest);
  }

  private open(group: number, epoch: number, memberId: string): Backend {
    const { host, port } = addressOf(memberId);
    const server = this.environment.server(host, port);
    const socket = this.environment.tcp.dial(this, server, {
      arrived: (payload) => this.answered(backend, payload as ServerAnswer),
      closed: () => this.broke(backend),
    });
    const backend: Backend = { group, epoch, memberId, socket, inFlight: new Map() };
    this.backends.set(group, backend);
    return backend;
  }

  /** An answer has arrived. It is checked and forwarded at the end of the turn. */
  private answered(backend: Backend, { number, reply }: ServerAnswer): void {
    const write = backend.inFlight.get(number);
    if (write === undefined) return;
    this.machine.timers.endOfTurn(() => {
      if (!backend.inFlight.delete(number)) return;
      write.done(this.outcomeOf(backend, write, reply));
      this.enforce();
    });
  }

  private outcomeOf(backend: Backend, { group, token }: Write, reply: ServerAnswer['reply']): WriteOutcome {
    if (reply !== 'OK') return 'refused';
    const now = this.state!.view.group(group);
    const isOld = now?.epoch !== backend.epoch && !this.draining.includes(backend);
    if (isOld && !isFailpointOn('stale-epoch-reply-accepted')) return 'unknown';
    if (!this.link.hasLease && !isFailpointOn('proxy-ignores-lapsed-lease')) return 'unknown';
    this.environment.checks.acknowledgedByProxy(group, token, backend.memberId, backend.epoch, this);
    return 'acknowledged';
  }

  private broke(backend: Backend): void {
    if (this.backends.get(backend.group) === backend) this.backends.delete(backend.group);
    this.giveUp(backend);
    this.enforce();
  }

  private drain(backend: Backend): void {
    this.draining.push(backend);
    this.machine.timers.after(DRAIN_MS, () => {
      if (!this.draining.includes(backend)) return;
      this.giveUp(backend);
      this.enforce();
    });
  }

  private giveUp(backend: Backend): void {
    this.draining = this.draining.filter((one) => one !== backend);
    if (isFailpointOn('stale-epoch-reply-accepted')) return;
    backend.socket.close();
    for (const { done } of backend.inFlight.values()) done('unknown');
    backend.inFlight.clear();
  }

  /** Reports the view as in force when no request to a replaced master is in flight. */
  private enforce(): void {
    this.draining = this.draining.filter((backend) => {
      if (backend.inFlight.size === 0) backend.socket.close();
      return backend.inFlight.size > 0;
    });
    const isDone = this.draining.length === 0 || isFailpointOn('view-acked-before-drained');
    if (this.state !== null && isDone) this.link.viewInForce(this.state.view.version);
  }

  private retryHeldWrites(): void {
    for (const write of this.heldWrites.splice(0)) this.forward(write);
  }

  private expireHeldWrites(): void {
    const late = this.heldWrites.filter(({ deadlineMs }) => deadlineMs <= this.nowMs);
    this.heldWrites = this.heldWrites.filter((write) => !late.includes(write));
    for (const { done } of late) done('refused');
    this.retryHeldWrites();
  }
}
