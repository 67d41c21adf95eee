/**
 * ModelServer: a model of a data node, for the control plane and for clients. It answers PING, INFO and the commands
 * that change its role, accepts writes of tokens, and replicates them.
 *
 * With engine slotcache, it follows its duty under the real lease, and its duty is pending after a start. With engine
 * redis, it obeys every command and acknowledges every write while its role is master.
 *
 * A write is acknowledged at the end of the turn, as in the real server. The server can be frozen before that, so it
 * checks the lease again.
 */
import { isFailpointOn, type Random } from '../../../../src/base';
import type { ConfigState } from '../../../../src/nodes/config';
import { addressOf } from '../../../../src/net';
import type { Engine } from '../../../../src/slots';
import type { SimulatedSocket, SocketEvents, SocketHost, SimulatedTcp } from '../simulated-tcp';
import type { SimulatedMachine } from '../simulated-machine';
import type { ClusterChecks } from './cluster-checks';
import { ModelData } from './model-data';
import { ModelLink, type LinkFollower } from './model-link';
import { ModelReplication } from './model-replication';

export interface ServerPlan {
  readonly group: number;
  readonly engine: Engine;
  readonly host: string;
  readonly port: number;
  readonly replicasToAck: number;
}

export interface ServerEnvironment {
  readonly tcp: SimulatedTcp;
  readonly configs: readonly SocketHost[];
  readonly checks: ClusterChecks;
  server(host: string, port: number): ModelServer;
}

/** A command and its reply: text, an array, or an error text that starts with '-'. */
export interface ServerRequest {
  readonly number: number;
  readonly words: readonly string[];
}
export interface ServerAnswer {
  readonly number: number;
  readonly reply: string | readonly string[];
}

interface PausedWrite {
  readonly socket: SimulatedSocket;
  readonly token: number;
  readonly answer: (reply: string) => void;
}

const LOADING_MS_MAX = 60;
/** How often a replica reports its offset. */
const REPORT_MS = 1000;

export class ModelServer implements SocketHost, LinkFollower {
  readonly kind = 'SERVER';
  isPowered = true;
  runId = '';
  data: ModelData;
  link: ModelLink | null = null;
  replication: ModelReplication;
  readonly firewall: ModelFirewall;
  duty = 'pending';
  epoch = 0;
  viewVersion = -1;
  /** Writes are held back until this time, monotonic ms. */
  private writesPausedUntilMs = -Infinity;
  private readonly pausedWrites: PausedWrite[] = [];
  private notBeforeMs = -Infinity;
  private waitsForRole = true;
  private isLoading = false;
  private readonly clients = new Set<SimulatedSocket>();
  /** The master in the configuration file of a stock Redis server. Empty for a master. */
  private savedMaster: string;

  constructor(
    readonly plan: ServerPlan,
    readonly machine: SimulatedMachine,
    private readonly environment: ServerEnvironment,
    private readonly random: Random,
    firstMaster: string,
  ) {
    this.savedMaster = firstMaster;
    this.firewall = new ModelFirewall(this);
    this.data = new ModelData(random.identifier(), []);
    this.replication = this.newReplication();
  }

  get id(): string {
    return `${this.plan.host}:${this.plan.port}`;
  }

  get accept(): ((socket: SimulatedSocket) => SocketEvents) | null {
    return this.machine.isUp && this.runId !== '' ? (socket) => this.welcome(socket) : null;
  }

  get isMaster(): boolean {
    return this.replication.master === null;
  }

  get isManaged(): boolean {
    return this.plan.engine === 'slotcache';
  }

  /** Whether the control plane has not confirmed yet that its data are those of the group. */
  get isPending(): boolean {
    return this.isManaged && this.waitsForRole && !isFailpointOn('pending-serves');
  }

  /** Whether writes are held back because of a command. */
  get areWritesPaused(): boolean {
    return this.nowMs < this.writesPausedUntilMs;
  }

  /** Whether it would acknowledge a write now. */
  get mayAcknowledge(): boolean {
    if (!this.isMaster || this.isLoading) return false;
    if (!this.isManaged) return true;
    return this.link?.hasLease === true || (isFailpointOn('pending-serves') && this.waitsForRole);
  }

  /**
   * Starts the process with the data on its disk. At the first start of a cluster, `runId` is the one in the initial
   * state.
   */
  boot(runId = this.random.identifier()): void {
    const { machine, environment, random, data } = this;
    const isFirst = machine.isUp;
    if (!machine.isUp) machine.boot();
    this.isPowered = true;
    this.runId = runId;
    this.duty = 'pending';
    this.epoch = 0;
    this.viewVersion = -1;
    this.waitsForRole = true;
    this.writesPausedUntilMs = -Infinity;
    this.notBeforeMs = -Infinity;
    this.pausedWrites.length = 0;
    this.clients.clear();
    // A stock master that has written nothing in its stream still has the file of the stream before.
    if (!this.isManaged && this.isMaster && data.offset <= data.formerOffset) data.stream = data.formerStream;
    // A file names its stream and its offset together, so one from before a fork is still in the former stream.
    if (data.offset < data.formerOffset) data.stream = data.formerStream;
    if (!isFirst) data.fork(this.newStream());
    this.replication = this.newReplication();
    this.isLoading = !isFirst;
    machine.timers.after(random.fraction() * LOADING_MS_MAX, () => (this.isLoading = false));
    machine.timers.every(REPORT_MS, () => this.replication.report());
    if (this.isManaged) {
      this.link = new ModelLink(this, environment.tcp, environment.configs, this, random);
      this.link.start();
    } else if (this.savedMaster !== '') this.followAddress(this.savedMaster);
  }

  /** Ends the process. The first `tokensKept` tokens are still on the disk after that. */
  die(tokensKept: number, isPowerLost: boolean): void {
    this.isPowered = !isPowerLost;
    this.environment.tcp.died(this.machine);
    this.machine.die();
    this.runId = '';
    this.link = null;
    this.data.tokens = this.data.tokens.slice(0, tokensKept);
    if (tokensKept === 0) this.data = new ModelData(this.random.identifier(), []);
  }

  // ── as a follower of the control plane ───────────────────────────────────────────────────────────────────────

  registration(): null {
    return null;
  }

  view({ view }: ConfigState): void {
    this.viewVersion = Math.max(this.viewVersion, view.version);
    this.link!.viewInForce(view.version);
  }

  renewed(sentMs: number, values: readonly (string | number)[]): void {
    const [leaseMs, version, duty, , epoch, host, port] = values;
    if (Number(version) < this.viewVersion || sentMs < this.notBeforeMs || this.isLoading) return;
    this.viewVersion = Number(version);
    this.epoch = Number(epoch);
    this.duty = String(duty);
    if (duty === 'serve') {
      if (!this.isMaster) this.promote();
      this.waitsForRole = false;
      this.link!.grant(sentMs, Number(leaseMs));
      this.runPausedWrites();
    } else if (duty === 'follow') {
      this.link!.lease.lapse(this.nowMs);
      this.followAddress(`${host}:${port}`);
    } else if (duty === 'stranger') this.link!.lease.lapse(this.nowMs);
  }

  // ── commands ─────────────────────────────────────────────────────────────────────────────────────────────────

  private get nowMs(): number {
    return this.machine.clock.monotonicMs();
  }

  private welcome(socket: SimulatedSocket): SocketEvents {
    this.clients.add(socket);
    return {
      arrived: (payload) => this.serve(socket, payload as ServerRequest),
      closed: () => {
        this.clients.delete(socket);
        this.replication.lost(socket);
      },
    };
  }

  private serve(socket: SimulatedSocket, { number, words }: ServerRequest): void {
    const answer = (reply: string | readonly string[]): void => socket.send({ number, reply } satisfies ServerAnswer);
    const [name, ...args] = words;
    switch (name) {
      case 'PING':
        return answer(this.isLoading ? '-LOADING' : 'PONG');
      case 'INFO':
        return answer(this.info());
      case 'WRITE':
        return this.write(socket, Number(args[0]), answer);
      case 'REPLICAOF':
        answer('OK');
        if (args[0] === 'NO') this.promoted();
        else this.followAddress(`${args[0]}:${args[1]}`);
        return;
      case 'PSYNC':
        if (this.isPending || this.isLoading || (!this.isMaster && !this.replication.isSynced)) {
          return answer('-NOMASTERLINK not yet');
        }
        return this.replication.replicaCame(socket, args[0], Number(args[1]));
      case 'ACK':
        return this.replication.acknowledged(socket, Number(args[0]));
      case 'CLIENT':
        if (args[0] === 'KILL') this.killClients(socket);
        else this.pauseWrites(args[0] === 'PAUSE' ? Number(args[1]) : 0);
        return answer('OK');
      case 'SLOTCACHE':
        if (args[0] === 'HOLD') {
          this.pauseWrites(Number(args[2]));
          return answer([this.data.stream, String(this.data.offset)]);
        }
        if (args[0] === 'RELEASE') this.pauseWrites(0);
        return answer('OK');
      default:
        return answer('OK');
    }
  }

  private write(socket: SimulatedSocket, token: number, answer: (reply: string) => void): void {
    if (!this.isMaster) return answer('-READONLY');
    if (this.areWritesPaused) {
      this.pausedWrites.push({ socket, token, answer });
      this.machine.timers.after(this.writesPausedUntilMs - this.nowMs, () => this.runPausedWrites());
      return;
    }
    if (!this.mayAcknowledge) return answer('-CLUSTERDOWN no lease');
    this.data.tokens.push(token);
    this.replication.wrote(token);
    this.replication.whenReplicated(this.plan.replicasToAck, () => {
      this.machine.timers.endOfTurn(() => {
        // Checks the lease again, because much time may have passed since the write was applied.
        if (this.mayAcknowledge || isFailpointOn('reply-flush-without-lease-check')) {
          this.environment.checks.acknowledgedByServer(this, token);
          answer('OK');
        } else socket.close();
      });
    });
  }

  private pauseWrites(ms: number): void {
    this.writesPausedUntilMs = ms > 0 ? this.nowMs + ms : -Infinity;
    if (ms === 0) this.runPausedWrites();
  }

  private runPausedWrites(): void {
    if (this.areWritesPaused) return;
    for (const { socket, token, answer } of this.pausedWrites.splice(0)) this.write(socket, token, answer);
  }

  private killClients(caller: SimulatedSocket): void {
    for (const socket of this.clients) if (socket !== caller && !this.replication.isReplica(socket)) socket.close();
  }

  private info(): string {
    const { master, isSynced, lostAtMs } = this.replication;
    const isReplica = master !== null;
    const { host, port } = isReplica ? addressOf(master) : { host: '', port: '' };
    const lines = [
      `run_id:${this.runId}`,
      `loading:${this.isLoading ? 1 : 0}`,
      `role:${isReplica ? 'slave' : 'master'}`,
      ...(isReplica
        ? [
            `master_host:${host}`,
            `master_port:${port}`,
            `master_link_status:${isSynced ? 'up' : 'down'}`,
            `master_link_down_since_seconds:${Number.isNaN(lostAtMs) ? -1 : Math.floor((this.nowMs - lostAtMs) / 1000)}`,
            'master_sync_in_progress:0',
            'slave_priority:100',
          ]
        : []),
      ...this.data.describe(isReplica),
      ...(this.isManaged ? ['slotcache_capabilities:member-info'] : []),
      `slotcache_duty:${this.isManaged ? this.duty : ''}`,
      ...(this.data.tokens.length > 0 ? [`db0:keys=${this.data.tokens.length},expires=0,avg_ttl=0`] : []),
    ];
    return lines.join('\r\n');
  }

  // ── roles ────────────────────────────────────────────────────────────────────────────────────────────────────

  /** The server has received REPLICAOF NO ONE. */
  private promoted(): void {
    this.notBeforeMs = this.nowMs;
    this.waitsForRole = false;
    if (this.isMaster) return;
    this.environment.checks.promoted(this);
    this.promote();
  }

  /** A new replication ID. */
  newStream(): string {
    return this.random.identifier();
  }

  private promote(): void {
    this.replication.unfollow();
    this.data.fork(this.newStream());
  }

  private followAddress(address: string): void {
    if (this.replication.master === address) return;
    if (this.isMaster) this.notBeforeMs = Math.max(this.notBeforeMs, this.nowMs);
    this.waitsForRole = false;
    this.writesPausedUntilMs = -Infinity;
    for (const { answer } of this.pausedWrites.splice(0)) answer('-READONLY');
    this.savedMaster = address;
    this.replication.follow(address);
  }

  private newReplication(): ModelReplication {
    return new ModelReplication(
      this,
      (address) => {
        const { host, port } = addressOf(address);
        return this.environment.server(host, port);
      },
      this.environment,
    );
  }
}

/**
 * A data node as the config servers reach it. While the firewall rejects them, they find that the address refuses
 * connections, although the process runs, renews its lease and serves the proxies.
 */
class ModelFirewall implements SocketHost {
  readonly machine: SimulatedMachine;
  private sockets: SimulatedSocket[] = [];
  private rejectsUntilMs = -Infinity;

  constructor(private readonly server: ModelServer) {
    this.machine = server.machine;
  }

  get isPowered(): boolean {
    return this.server.isPowered;
  }

  get isRejecting(): boolean {
    return this.machine.time.nowMs < this.rejectsUntilMs;
  }

  get accept(): SocketHost['accept'] {
    const { accept } = this.server;
    if (accept === null || this.isRejecting) return null;
    return (socket) => {
      this.sockets = [...this.sockets.filter(({ isClosed }) => !isClosed), socket];
      return accept(socket);
    };
  }

  /** Resets the open connections, and refuses new ones for this time. */
  reject(durationMs: number): void {
    this.rejectsUntilMs = this.machine.time.nowMs + durationMs;
    for (const socket of this.sockets.splice(0)) socket.close();
  }
}
