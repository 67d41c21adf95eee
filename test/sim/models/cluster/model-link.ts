/**
 * ModelLink: how a model of a proxy or data node follows the control plane. It does the same as `ViewLink`, but
 * without encoding messages.
 *
 * It keeps a connection to one config server and receives new views on it. It renews the lease every 100 ms, and when
 * the view in force changes. If the config server is disconnected, silent or without a leader, it connects to another
 * one. The connection to a silent one is kept until a newer one has answered, and its late answers count. The lease is
 * the real one of `src/parts/views`.
 */
import type { Random } from '../../../../src/base';
import type { ConfigState } from '../../../../src/nodes/config';
import { Lease } from '../../../../src/parts/views';
import type { SimulatedSocket, SocketHost, SimulatedTcp } from '../simulated-tcp';
import type { FollowerMessage, FollowerRequest } from './config-member';

export interface LinkFollower {
  readonly kind: 'PROXY' | 'SERVER';
  readonly runId: string;
  /** The command that registers the follower if the control plane does not know it. Null if there is none. */
  registration(): readonly string[] | null;
  view(state: ConfigState): void;
  /** A renewal was answered. `sentMs`: when it was sent, monotonic ms. */
  renewed(sentMs: number, values: readonly (string | number)[]): void;
}

const TICK_MS = 50;
const TICKS_PER_RENEWAL = 2;
const SILENT_TICKS_MAX = 3;
const PAUSE_MS_MAX = 50;

export class ModelLink {
  readonly lease = new Lease();
  /** When the renewal that granted the lease was sent, in simulated time, and the duration of the lease. */
  grantedSentMs = -Infinity;
  grantedForMs = 0;
  private socket: SimulatedSocket | null = null;
  /** Connections to silent config servers, the oldest first. */
  private silent: SimulatedSocket[] = [];
  private isOpen = false;
  private inForce = -1;
  private number = 0;
  private ticks = 0;
  private silentTicks = 0;
  private readonly waiting = new Map<number, { readonly sentMs: number; readonly atMs: number } | null>();

  constructor(
    private readonly host: SocketHost,
    private readonly tcp: SimulatedTcp,
    private readonly configs: readonly SocketHost[],
    private readonly follower: LinkFollower,
    private readonly random: Random,
  ) {}

  start(): void {
    this.host.machine.timers.every(TICK_MS, () => this.tick());
    this.dial();
  }

  /** Whether the lease is valid now. */
  get hasLease(): boolean {
    return this.lease.isHeld(this.nowMs);
  }

  /** Extends the lease by the answer to a renewal that was sent at `sentMs`. */
  grant(sentMs: number, leaseMs: number): void {
    this.lease.renewed(sentMs, leaseMs, this.nowMs);
    const { clock, time, rate } = this.host.machine;
    const sentAtMs = time.nowMs - (clock.monotonicMs() - sentMs) / rate;
    if (sentAtMs + leaseMs / rate <= this.grantedSentMs + this.grantedForMs) return;
    this.grantedSentMs = sentAtMs;
    this.grantedForMs = leaseMs / rate;
  }

  viewInForce(version: number): void {
    if (version <= this.inForce) return;
    this.inForce = version;
    this.renew();
  }

  get versionInForce(): number {
    return this.inForce;
  }

  /** Renews the lease at once. */
  renew(): void {
    if (!this.isOpen) return;
    const number = this.number++;
    this.waiting.set(number, { sentMs: this.nowMs, atMs: this.host.machine.time.nowMs });
    const { kind, runId } = this.follower;
    this.say(number, [
      'LEASE',
      'RENEW',
      kind,
      runId,
      String(this.inForce),
      ...(kind === 'SERVER' ? [] : ['CAPA', 'homes']),
    ]);
  }

  private get nowMs(): number {
    return this.host.machine.clock.monotonicMs();
  }

  private dial(): void {
    const target = this.configs[this.random.below(this.configs.length)];
    this.silentTicks = 0;
    const socket = this.tcp.dial(this.host, target, {
      opened: () => {
        if (this.socket === socket) this.opened();
      },
      arrived: (payload) => {
        if (this.socket === socket || this.silent.includes(socket)) this.arrived(payload as FollowerMessage, socket);
      },
      closed: () => {
        if (this.socket === socket) this.leave();
      },
    });
    this.socket = socket;
  }

  private opened(): void {
    this.isOpen = true;
    this.renew();
  }

  private leave(mayAnswer = false): void {
    if (mayAnswer && this.socket !== null) this.silent.push(this.socket);
    else this.socket?.close();
    if (this.silent.length > this.configs.length) this.silent.shift()!.close();
    this.socket = null;
    this.isOpen = false;
    this.host.machine.timers.after(this.random.fraction() * PAUSE_MS_MAX, () => this.dial());
  }

  private tick(): void {
    if (this.socket === null) return;
    this.ticks++;
    this.silentTicks++;
    if (this.silentTicks > SILENT_TICKS_MAX) this.leave(this.isOpen);
    else if (this.ticks % TICKS_PER_RENEWAL === 0) this.renew();
  }

  private say(number: number, words: readonly string[]): void {
    this.socket!.send({ number, words } satisfies FollowerRequest);
  }

  private arrived(message: FollowerMessage, socket: SimulatedSocket): void {
    if (message.kind === 'view') return this.follower.view(message.state);
    const sent = this.waiting.get(message.number);
    this.waiting.delete(message.number);
    if (sent === undefined || sent === null) return;
    const isCurrent = socket === this.socket;
    if (isCurrent) this.silentTicks = 0;
    if (isCurrent && message.error.startsWith('NOQUORUM')) return this.leave();
    if (isCurrent && message.error.startsWith('UNREGISTERED')) return this.register();
    if (message.error !== '') return;
    while (this.silent.length > 0 && this.silent[0] !== socket) this.silent.shift()!.close();
    this.follower.renewed(sent.sentMs, message.values);
  }

  private register(): void {
    const words = this.follower.registration();
    if (words === null) return;
    const number = this.number++;
    this.waiting.set(number, null);
    this.say(number, words);
  }
}
