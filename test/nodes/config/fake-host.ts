/**
 * FakeHost: a ControlHost for tests of the monitor, lease manager, failover driver and reconciler. It has virtual time,
 * a state that changes without Raft, and fake data nodes that answer PING, INFO and commands.
 *
 * It is the only config server that runs, one of three; the test provides the opinions of the other two.
 */
import { CacheError, Random, silentLog, type Files, type World } from '../../../src/base';
import type { ControlHost, LinkReply, ServerDialer, ServerLinkEvents } from '../../../src/nodes/config/control-host';
import { controlParts } from '../../../src/nodes/config/control-parts';
import type { FailoverDriver } from '../../../src/nodes/config/failover/failover-driver';
import type { LeaseManager } from '../../../src/nodes/config/leases/lease-manager';
import type { Monitor } from '../../../src/nodes/config/failover/monitor';
import type { ConfigCommand } from '../../../src/nodes/config/state/records';
import { ConfigState, type Acceptance, type Refusal } from '../../../src/nodes/config/state/state';
import type { PeerMessage } from '../../../src/parts/peers';
import { OLDEST_LEVEL } from '../../../src/slots';
import { VirtualTime } from '../../sim/virtual-time';

const LATENCY_MS = 1;

/** A data node whose answers the test sets. */
export class FakeServer {
  runId: string;
  role: 'master' | 'slave' = 'slave';
  stream = 'stream-1';
  offset = 100;
  formerStream = '';
  formerOffset = -1;
  master = '';
  priority = 100;
  isSyncing = false;
  isLinkUp = true;
  linkDownSeconds = -1;
  /** One of our own nodes that has no role yet. */
  isPending = false;
  keys = 10;
  /** Delay of the answers to INFO. */
  infoDelayMs = LATENCY_MS;
  /** 'gone': refuses connections; 'frozen': does not answer. */
  health: 'well' | 'gone' | 'frozen' = 'well';
  /** The reply to CLIENT PAUSE. */
  pauseReply: string | Error = 'OK';
  pingReply: string | Error = 'PONG';
  /** More fields of INFO, without the prefix `slotcache_`. */
  fields: Record<string, string | number> = {};
  readonly orders: string[] = [];

  constructor(readonly id: string) {
    this.runId = `run of ${id}`;
  }

  answer(words: readonly string[]): LinkReply | Error {
    const text = words.join(' ');
    if (text === 'PING') return this.pingReply;
    if (words[0] === 'INFO') return this.info();
    this.orders.push(text);
    if (text === 'REPLICAOF NO ONE' && this.role === 'slave') {
      Object.assign(this, { role: 'master', formerStream: this.stream, formerOffset: this.offset, master: '' });
      this.stream = `stream of ${this.id}`;
    } else if (words[0] === 'REPLICAOF' && words[1] !== 'NO') {
      Object.assign(this, { role: 'slave', master: `${words[1]}:${words[2]}` });
    } else if (words[1] === 'PAUSE') {
      return this.pauseReply;
    } else if (words[1] === 'HOLD') {
      return [this.stream, String(this.offset)];
    }
    return 'OK';
  }

  private info(): string {
    const [host, port] = this.master.split(':');
    const status = `master_link_status:${this.isLinkUp ? 'up' : 'down'}`;
    const down = this.isLinkUp ? [] : [`master_link_down_since_seconds:${this.linkDownSeconds}`];
    const link = this.role === 'slave' ? [`master_host:${host}`, `master_port:${port}`, status, ...down] : [];
    return [
      '# Replication',
      `run_id:${this.runId}`,
      `role:${this.role}`,
      `master_replid:${this.stream}`,
      `${this.role === 'slave' ? 'slave_repl_offset' : 'master_repl_offset'}:${this.offset}`,
      `master_replid2:${this.formerStream === '' ? '0'.repeat(40) : this.formerStream}`,
      `second_repl_offset:${this.formerOffset < 0 ? -1 : this.formerOffset + 1}`,
      `slave_priority:${this.priority}`,
      `master_sync_in_progress:${this.isSyncing ? 1 : 0}`,
      'loading:0',
      `slotcache_pending:${this.isPending ? 1 : 0}`,
      ...link,
      ...Object.entries(this.fields).map(([name, value]) => `slotcache_${name}:${value}`),
      ...(this.keys > 0 ? [`db0:keys=${this.keys},expires=0`] : []),
    ].join('\r\n');
  }
}

/** Config server 1 of three, the leader, with its parts. */
export class FakeHost implements ControlHost {
  readonly time = new VirtualTime();
  readonly world: World;
  readonly id = 1;
  voters = [1, 2, 3];
  state = ConfigState.empty.with({ level: OLDEST_LEVEL });
  isLeader = false;
  leaderSinceMs = NaN;
  readonly servers = new Map<string, FakeServer>();
  readonly sent: PeerMessage[] = [];
  readonly proposed: string[] = [];
  /** If false, proposals are ignored, and have no outcome. */
  isDeciding = true;
  isConfirmed = true;
  readonly parts;

  constructor() {
    const { time } = this;
    this.world = { clock: time.clock, timers: time.timers, random: new Random(1), files: {} as Files, log: silentLog };
    this.parts = controlParts(this);
  }

  get monitor(): Monitor {
    return this.parts.monitor as Monitor;
  }

  get leases(): LeaseManager {
    return this.parts.leases as LeaseManager;
  }

  get driver(): FailoverDriver {
    return this.parts.driver as FailoverDriver;
  }

  /** Creates a group with a master and replicas at ports 7000 + 10 × group …, all healthy. */
  group(group: number, engine: 'slotcache' | 'redis', count: number): FakeServer[] {
    this.decide({ does: 'create-group', group });
    return Array.from({ length: count }, (_, i) => {
      const port = 7000 + 10 * group + i;
      const server = new FakeServer(`10.0.0.1:${port}`);
      server.role = i === 0 ? 'master' : 'slave';
      server.master = i === 0 ? '' : `10.0.0.1:${7000 + 10 * group}`;
      if (engine === 'slotcache') server.fields = { duty: 'wait' };
      this.servers.set(server.id, server);
      const member = { host: '10.0.0.1', port, zone: '', role: i === 0 ? 'master' : 'replica' } as const;
      this.decide({ does: 'add-member', group, member, engine, runId: server.runId });
      return server;
    });
  }

  /** Records that the master of a group knows its members, as its first renewal would. */
  confirmMembers(group: number): void {
    this.decide({ does: 'confirm-members', group, version: this.state.view.version });
  }

  start(): void {
    for (const part of this.parts.all) part.start?.();
    this.lead(true);
    this.time.run(200);
  }

  lead(isLeader: boolean): void {
    this.isLeader = isLeader;
    this.leaderSinceMs = isLeader ? this.time.nowMs : NaN;
    for (const part of this.parts.all) part.leadershipChanged?.();
  }

  decide(command: ConfigCommand): Acceptance | Refusal {
    const outcome = this.state.apply(command, { atMs: this.time.nowMs, by: 'test' });
    if (outcome.accepted) this.state = outcome.state;
    return outcome;
  }

  propose(command: ConfigCommand, _by: string, done: (outcome: Acceptance | Refusal | null) => void): void {
    this.proposed.push(command.does);
    if (!this.isDeciding) return;
    this.time.after(LATENCY_MS, () => {
      const outcome = this.decide(command);
      for (const part of this.parts.all) part.stateChanged?.(this.state.view);
      done(outcome);
    });
  }

  confirm(done: (isConfirmed: boolean) => void): void {
    this.time.after(LATENCY_MS, () => done(this.isConfirmed));
  }

  tellPeers(message: PeerMessage): void {
    this.sent.push(message);
  }

  /** Lets the other two config servers report from now on that a member is down. Returns a function that ends this. */
  othersReportDown(memberId: string, why: 'silent' | 'refused'): () => void {
    const say = (): void => {
      for (const from of [2, 3]) {
        this.monitor.opinionsCame(from, { isWithdrawn: false, down: [{ memberId, forMs: 1000, why }] });
      }
    };
    say();
    return this.time.timers.every(100, say);
  }

  readonly dial: ServerDialer = ({ host, port }, events: ServerLinkEvents) => {
    const server = this.servers.get(`${host}:${port}`)!;
    let isClosed = false;
    this.time.after(LATENCY_MS, () => {
      if (isClosed || server.health === 'frozen') return;
      if (server.health === 'gone') events.closed(true, 'refused');
      else events.opened();
    });
    return {
      command: (words, done) => {
        this.time.after(words[0] === 'INFO' ? server.infoDelayMs : LATENCY_MS, () => {
          if (isClosed) return;
          if (server.health === 'well') done(server.answer(words));
          if (server.health !== 'gone') return;
          isClosed = true;
          done(new CacheError('CLOSED', 'lost'));
          events.closed(false, 'lost');
        });
      },
      close: () => (isClosed = true),
    };
  };
}
