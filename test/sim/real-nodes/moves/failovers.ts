/**
 * The faults of masters, and the promises of docs/reference/guarantees.md about them.
 *
 * Each data node has a direct client that increments a counter, also while slots move. Its acknowledgements are checked
 * at the moment when the node sends them, because the network may delay them. When the masters begin to fail, each proxy
 * gets such clients too. The slots of the counters never move.
 *
 * - F1: only the master of the newest view acknowledges.
 * - F2: a master that can get no new lease stops acknowledging when its lease ends.
 * - F3: a lost master is replaced once and in time, and a healthy one is not replaced.
 * - F4: acknowledged writes that the replica had before the fault are not lost.
 * - F5: unless `write-quorum` is 0, no acknowledged write is lost.
 *
 * F6 needs several replicas in a group, and is left to the stage `system`.
 */
import { demand } from '../../models/violation';
import { slotOf } from '../../../../src/slots';
import type { Cluster } from '../cluster';
import { groupOf, valueAt, type Server } from '../process';
import { Clients, SLOTS, type Script, type Swarm } from './clients';

interface Fault {
  /** The number of promotions that must follow. */
  readonly promotions: 0 | 1;
  /** Whether the master cannot renew its lease during the fault. */
  readonly endsLease: boolean;
  readonly inject: (master: Server, cluster: Cluster<Swarm>) => void;
}

/** The groups that own slots from the start. */
export const OWNERS = [1, 2];
/** A fault outlasts the failover, so that the former master has the chance to do harm. */
const FAULT_MS = 2500;
const LEASE_MARGIN_MS = 100;
const PROMOTION_MS_MAX = 1000;
const INTEGER_REPLY = ':'.charCodeAt(0);

const loss = (inject: Fault['inject']): Fault => ({ promotions: 1, endsLease: true, inject });

const FAULTS = {
  'kill master': loss((master) => master.kill()),
  'pause master': loss(({ machine }) => machine.pause(FAULT_MS)),
  'pause master in a write': loss(({ machine, node }) => {
    const observer = {
      keyChanging(): void {
        machine.freezeNextTurnMs = FAULT_MS;
        node.keyspace.unobserve(observer);
      },
      emptying(): void {},
      swapping(): void {},
    };
    node.keyspace.observe(observer);
  }),
  'isolate master': loss((master, { all }) => master.cutFrom(all)),
  // The master has the lease of its group until the replica learns of the failover.
  'cut master from configs': {
    promotions: 1,
    endsLease: false,
    inject: (master, { configs }) => master.cutFrom(configs),
  },
  'force out master': loss((master, cluster) => {
    master.cutFrom(cluster.all);
    cluster.request(['GROUP', 'FAILOVER', groupOf(master.port)]);
  }),
  'empty master': loss((master) => {
    master.kill('disk');
    master.start();
  }),
  'hide master from leader': {
    promotions: 0,
    endsLease: false,
    inject: (master, { leader }) => master.cutFrom([leader!]),
  },
} satisfies Record<string, Fault>;

export type MasterFault = keyof typeof FAULTS;
export const MASTER_FAULTS = Object.keys(FAULTS) as MasterFault[];

interface Counter {
  readonly group: number;
  readonly key: string;
  acknowledged: number;
  /** The highest acknowledged value that the replica had before the last fault. */
  replicated: number;
}

export class Failovers {
  private readonly clients: Clients;
  private readonly counters: Counter[] = [];
  /** For the master of the current fault, the time after which it must not acknowledge. */
  private readonly fencesMs = new Map<Server, number>();
  /** The servers that have acknowledged a write since the start of the current fault. */
  private readonly acknowledgers = new Set<Server>();

  constructor(private readonly cluster: Cluster<Swarm>) {
    const { network, servers } = cluster;
    const host = network.newHost(1);
    this.clients = new Clients(cluster);
    network.onWrite = (connection, bytes) => {
      if (connection.peer.host === host && bytes[0] === INTEGER_REPLY)
        this.checkAcknowledgement(servers.find((server) => server.host === connection.host)!);
    };
    for (const server of servers.filter(({ port }) => OWNERS.includes(groupOf(port))))
      this.startCounter(groupOf(server.port), server.port, () => !server.node.isReplica, host);
  }

  async run(faults: readonly MasterFault[]): Promise<void> {
    const { proxies, random } = this.cluster;
    for (const group of OWNERS) for (const { port } of proxies) this.startCounter(group, port, () => true);
    for (const fault of faults) await this.round(fault, OWNERS[random.below(OWNERS.length)]);
  }

  private async round(name: MasterFault, group: number): Promise<void> {
    const { cluster } = this;
    const { endsLease, inject, promotions } = FAULTS[name];
    const { 'down-after-ms': downAfterMs, 'lease-ms': leaseMs } = cluster.state.settings;
    // A new master has a grace period, in which its silence causes no failover.
    await cluster.runFor(2 * downAfterMs + cluster.random.below(200));
    const master = cluster.masterOf(group);
    const [replica] = cluster.membersOf(group, 'replica');
    const { epoch } = cluster.view.group(group)!;
    const counters = this.counters.filter((counter) => counter.group === group);
    for (const counter of counters) counter.replicated = Math.min(counter.acknowledged, countAt(replica, counter));
    const startMs = cluster.time.nowMs;

    cluster.probes.saw(name);
    cluster.trace(`FAULT ${name}, ${master.name}`);
    this.acknowledgers.clear();
    if (endsLease) this.fencesMs.set(master, startMs + leaseMs + LEASE_MARGIN_MS);
    inject(master, cluster);
    await cluster.runFor(downAfterMs + PROMOTION_MS_MAX);
    const successor = promotions === 0 ? master : replica;
    // With `write-quorum 1`, the new master cannot acknowledge before the former one has returned as its replica.
    const isServing = cluster.layout.hasQuorum
      ? cluster.masterOf(group) === successor
      : this.acknowledgers.has(successor);
    demand(isServing, 'F3', () => `${successor.name} does not serve in time after "${name}"`);
    await cluster.runFor(startMs + FAULT_MS - cluster.time.nowMs);
    await cluster.recover();
    await cluster.runUntil(() => this.acknowledgers.has(successor), FAULT_MS, `no write succeeds after "${name}"`);
    this.fencesMs.clear();

    for (const counter of counters) this.checkKept(counter, countAt(cluster.masterOf(group), counter));
    const changes = cluster.view.group(group)!.epoch - epoch;
    demand(changes === promotions, 'F3', () => `group ${group} has had ${changes} failovers after "${name}"`);
    cluster.probes.saw('failovers done', changes);
  }

  private checkAcknowledgement(server: Server): void {
    const { nowMs } = this.cluster.time;
    const lateMs = nowMs - (this.fencesMs.get(server) ?? Infinity);
    demand(lateMs <= 0, 'F2', () => `${server.name} acknowledges a write ${Math.round(lateMs)} ms too late`);
    const master = this.cluster.masterOf(groupOf(server.port));
    demand(server === master, 'F1', () => `${server.name} acknowledges a write, but ${master.name} is the master`);
    this.acknowledgers.add(server);
  }

  /** `count` is a value that a master has had since the last acknowledgement. */
  private checkKept({ acknowledged, key, replicated }: Counter, count: number): void {
    if (!this.cluster.layout.isAsynchronous)
      demand(count >= acknowledged, 'F5', () => `${key} is ${count}, but ${acknowledged} was acknowledged`);
    demand(count >= replicated, 'F4', () => `${key} is ${count}, but the replica had ${replicated}`);
  }

  private startCounter(group: number, port: number, mayWrite: () => boolean, host = this.cluster.outside): void {
    const key = Array.from({ length: 100 }, (_, i) => `counter:${port}:${i}`).find(
      (each) => !SLOTS.includes(slotOf(each)) && this.cluster.view.ownerOf(slotOf(each))!.id === group,
    )!;
    const counter = { group, key, acknowledged: 0, replicated: 0 };
    this.counters.push(counter);
    this.clients.connect(
      () => port,
      true,
      () => this.increment(counter, mayWrite),
      host,
    );
  }

  private *increment(counter: Counter, mayWrite: () => boolean): Script {
    for (;;) {
      yield this.cluster.random.below(60);
      if (!mayWrite()) continue;
      const count = Number(yield ['INCR', counter.key]);
      this.checkKept(counter, count - 1);
      counter.acknowledged = count;
    }
  }
}

function countAt({ node }: Server, { key }: Counter): number {
  return Number(valueAt(node, 0, key));
}
