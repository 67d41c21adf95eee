/**
 * ModelReplication: asynchronous replication between model servers.
 *
 * A replica that can continue from its offset gets a stream of tokens. Any other replica gets all data of the master
 * in place of its own.
 */
import type { SimulatedSocket, SimulatedTcp } from '../simulated-tcp';
import type { ClusterChecks } from './cluster-checks';
import { BYTES_PER_TOKEN } from './model-data';
import type { ModelServer, ServerRequest } from './model-server';

/** The messages of a master: all its data, or the tokens after the offset of the replica. */
type Feed =
  | {
      readonly kind: 'all';
      readonly stream: string;
      readonly tokens: readonly number[];
      readonly former: string;
      readonly formerOffset: number;
    }
  | { readonly kind: 'more'; readonly stream: string; readonly tokens: readonly number[] }
  | { readonly number: number };

interface Waiting {
  readonly offset: number;
  readonly replicas: number;
  readonly done: () => void;
}

const REDIAL_MS = 100;
/** How long a replica waits for a full synchronization. */
const PATIENCE_MS = 5000;

export class ModelReplication {
  /** The master, as `host:port`. Null if this node is a master. */
  master: string | null = null;
  isSynced = false;
  /** When the link to the master was lost, monotonic ms. NaN if it was never established with this master. */
  lostAtMs = NaN;
  /** The acknowledged offset of each replica. */
  private readonly replicas = new Map<SimulatedSocket, number>();
  private waiting: Waiting[] = [];
  private socket: SimulatedSocket | null = null;
  private dialledMs = -Infinity;

  constructor(
    private readonly server: ModelServer,
    private readonly find: (address: string) => ModelServer,
    private readonly environment: { readonly tcp: SimulatedTcp; readonly checks: ClusterChecks },
  ) {}

  // ── as a master ──────────────────────────────────────────────────────────────────────────────────────────────

  isReplica(socket: SimulatedSocket): boolean {
    return this.replicas.has(socket);
  }

  replicaCame(socket: SimulatedSocket, stream: string, offset: number): void {
    const { data } = this.server;
    data.createBacklog(() => this.server.newStream());
    const feed: Feed = data.canContinue(stream, offset)
      ? { kind: 'more', stream: data.stream, tokens: data.after(offset) }
      : {
          kind: 'all',
          stream: data.stream,
          tokens: [...data.tokens],
          former: data.formerStream,
          formerOffset: data.formerOffset,
        };
    this.replicas.set(socket, 0);
    socket.send(feed);
  }

  wrote(token: number): void {
    const { stream } = this.server.data;
    for (const socket of this.replicas.keys()) socket.send({ kind: 'more', stream, tokens: [token] } satisfies Feed);
  }

  /** Calls back when this many replicas have everything written until now. */
  whenReplicated(replicas: number, done: () => void): void {
    if (replicas === 0) return done();
    this.waiting.push({ offset: this.server.data.offset, replicas, done });
  }

  acknowledged(socket: SimulatedSocket, offset: number): void {
    if (!this.replicas.has(socket)) return;
    this.replicas.set(socket, offset);
    const offsets = [...this.replicas.values()];
    const ready = this.waiting.filter((one) => offsets.filter((at) => at >= one.offset).length >= one.replicas);
    this.waiting = this.waiting.filter((one) => !ready.includes(one));
    for (const { done } of ready) done();
  }

  lost(socket: SimulatedSocket): void {
    this.replicas.delete(socket);
  }

  // ── as a replica ─────────────────────────────────────────────────────────────────────────────────────────────

  follow(address: string): void {
    this.unfollow();
    for (const socket of this.replicas.keys()) socket.close();
    this.replicas.clear();
    this.waiting = [];
    this.master = address;
    this.lostAtMs = NaN;
    this.dial();
  }

  unfollow(): void {
    this.master = null;
    this.isSynced = false;
    this.socket?.close();
    this.socket = null;
  }

  /** Called every second. A replica reports its offset and thereby notices a dead connection. */
  report(): void {
    if (this.isSynced) this.acknowledge();
    else if (this.socket !== null && (this.socket.peer === null || this.nowMs - this.dialledMs >= PATIENCE_MS))
      this.redial();
  }

  private acknowledge(): void {
    const offset = this.server.data.tokens.length * BYTES_PER_TOKEN;
    this.socket?.send({ number: 0, words: ['ACK', String(offset)] } satisfies ServerRequest);
  }

  private dial(): void {
    const { master } = this;
    if (master === null) return;
    this.dialledMs = this.nowMs;
    const socket = this.environment.tcp.dial(this.server, this.find(master), {
      opened: () => {
        const { stream, offset } = this.server.data;
        socket.send({ number: 0, words: ['PSYNC', stream, String(offset)] } satisfies ServerRequest);
      },
      arrived: (payload) => {
        if (socket === this.socket) this.take(payload as Feed);
      },
      closed: () => {
        if (socket === this.socket) this.redial();
      },
    });
    this.socket = socket;
  }

  private redial(): void {
    const { master } = this;
    this.socket?.close();
    this.socket = null;
    if (this.isSynced) this.lostAtMs = this.nowMs;
    this.isSynced = false;
    this.server.machine.timers.after(REDIAL_MS, () => {
      if (this.master === master && this.socket === null) this.dial();
    });
  }

  private get nowMs(): number {
    return this.server.machine.clock.monotonicMs();
  }

  private take(feed: Feed): void {
    // An error instead of data: the master cannot serve replicas yet.
    if (!('kind' in feed)) return this.redial();
    const { data } = this.server;
    if (feed.kind === 'all') {
      this.environment.checks.resynchronized(this.server, feed.tokens);
      data.tokens = [...feed.tokens];
      data.formerStream = feed.former;
      data.formerOffset = feed.formerOffset;
    } else {
      if (data.stream !== feed.stream) {
        data.formerStream = data.stream;
        data.formerOffset = data.offset;
      }
      for (const token of feed.tokens) data.tokens.push(token);
    }
    data.adopt(feed.stream);
    this.isSynced = true;
    this.acknowledge();
  }
}
