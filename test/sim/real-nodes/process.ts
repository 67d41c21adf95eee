/**
 * Process: a real node on a simulated machine, with the disk that outlives its runs. It does what the daemon does in
 * production: it starts the node, passes on SIGTERM, and ends when the node says so.
 */
import { Bytes, ProcessGauge, Random, readWhole, replaceFile, type Timers, type World } from '../../../src/base';
import { SimulatedDisk } from '../../../src/testing/disk';
import { Violation } from '../models/violation';
import { type SimulatedMachine } from '../models/simulated-machine';
import { DataNode, serverSettings } from '../../../src/nodes/server';
import { List } from '../../../src/values/list/list';
import type { Host } from '../virtual-network';
import { compressEverything } from '../../storage/compression/everything';
import type { Cluster } from './cluster';

export const HOST = '127.0.0.1';
export const STANDING_NOTE = 'appendonlydir/slotcache-running';
/** Real timers always let time pass. Otherwise a node that waits for a remainder of rounding would wait without end. */
const TIMER_MS_MIN = 0.001;

interface RealNode {
  start(): Promise<void>;
  stop(): Promise<void>;
  checkInvariants?(): void;
  prepareToStop?(signal: 'SIGTERM'): void;
}

/** How a run ends: by itself after SIGTERM, by `kill -9`, by a loss of power, or together with its disk. */
export type Ending = 'exit' | 'process' | 'power' | 'disk';

/** The time of day of a computer. It is right until it is set, as if NTP kept it. */
export class WallClock {
  private error = { aheadMs: 0, drift: 0, sinceMs: 0 };

  constructor(private readonly time: { readonly nowMs: number }) {}

  get nowMs(): number {
    const { aheadMs, drift, sinceMs } = this.error;
    const { nowMs } = this.time;
    return Math.floor(1_700_000_000_000 + nowMs + aheadMs + drift * (nowMs - sinceMs));
  }

  /** @param drift the fraction by which it runs fast from now on */
  set(aheadMs: number, drift = 0): void {
    this.error = { aheadMs, drift, sinceMs: this.time.nowMs };
  }
}

export class Process<Node extends RealNode = RealNode> {
  node!: Node;
  host!: Host;
  disk = new SimulatedDisk(new Random(1));
  hostName = HOST;
  /** Processes with the same index are cut off together. Null: it is alone on its machine. */
  hostIndex: number | null = null;
  isReady = false;
  /** Called when a run has loaded its files, and when it has ended. */
  onReady: () => void = () => undefined;
  onEnd: (ending: Ending) => void = () => undefined;
  /** The processes of one computer share it. */
  wallClock: WallClock;
  /** The runs that have ended, with the memory that they had then. */
  readonly ended: { readonly node: Node; readonly ending: Ending; readonly atMs: number }[] = [];
  private readonly pauses: { readonly fromMs: number; readonly toMs: number }[] = [];
  private readonly clockRate: number;

  constructor(
    private readonly cluster: Cluster,
    readonly name: string,
    public port: number,
    private readonly make: (world: World, port: number) => Node,
  ) {
    this.wallClock = new WallClock(cluster.time);
    this.clockRate = 1 + (cluster.layout.clockSpread * (cluster.random.below(3) - 1)) / 2;
  }

  get machine(): SimulatedMachine {
    return this.host.machine;
  }

  get address(): string {
    return `${this.hostName}:${this.port}`;
  }

  start(): void {
    const { cluster, disk, name } = this;
    const { network, random } = cluster;
    // The machine has power again, so it resets the connections of the former run.
    if (this.ended.length > 0) this.host.isPowered = true;
    this.host = network.newHost(this.hostIndex ?? this.port, this.hostName, this.clockRate);
    const { machine } = this;
    const { timers } = machine;
    const clock = { ...machine.clock, wallMs: () => this.wallClock.nowMs };
    disk.onPending = () => void timers.after(0.1 + random.fraction(), () => disk.runPending(1));
    const log: World['log'] = (_level, message) => {
      cluster.trace(`${name}: ${message}`);
      // The replica then gets a full copy, so the data would not show this.
      if (message.includes("cannot apply the stream: 'ERR"))
        cluster.failure ??= new Violation('replay', `${name}: ${message}`);
    };
    const after: Timers['after'] = (delayMs, task) => timers.after(Math.max(delayMs, TIMER_MS_MIN), task);
    const world = {
      clock,
      timers: { ...timers, after },
      random: new Random(random.uint32()),
      files: disk,
      log,
      network: this.host,
    };
    this.node = this.make(world, this.port);
    if (this.node.checkInvariants !== undefined) machine.afterTurn = () => this.checkInvariants();
    const events = this.node as { once?(event: string, listener: () => void): void };
    events.once?.('shutdown', () => this.stop());
    events.once?.('failed', () => timers.after(0, () => this.kill()));
    this.whenDone(this.node.start(), () => {
      this.isReady = true;
      this.onReady();
    });
  }

  kill(ending: Ending = 'process'): void {
    if (!this.machine.isUp) return;
    const { random, time } = this.cluster;
    const kind = ending === 'power' ? 'power' : 'process';
    this.cluster.trace(`${this.name} ends (${ending})`);
    this.onEnd(ending);
    this.isReady = false;
    this.ended.push({ node: this.node, ending, atMs: time.nowMs });
    this.host.kill(kind);
    const note =
      kind === 'power' && this.disk.size(STANDING_NOTE) !== null ? readWhole(this.disk, STANDING_NOTE) : null;
    this.disk = this.disk.crash(random, kind);
    // Nobody syncs this note, but a real kernel writes it within seconds.
    if (note !== null && this.disk.capacityBytes === Infinity)
      replaceFile(this.disk, STANDING_NOTE, [note], { syncs: false });
    if (ending === 'disk') this.loseDisk();
  }

  pause(durationMs: number): void {
    const { nowMs } = this.cluster.time;
    this.pauses.push({ fromMs: nowMs, toMs: nowMs + durationMs });
    this.machine.pause(durationMs);
  }

  /** The time between two moments without the pauses, in which the process could not sync its files. */
  awakeMs(fromMs: number, toMs: number): number {
    const overlaps = this.pauses.map((each) => Math.max(0, Math.min(toMs, each.toMs) - Math.max(fromMs, each.fromMs)));
    return overlaps.reduce((leftMs, pausedMs) => leftMs - pausedMs, toMs - fromMs);
  }

  /** Sends SIGTERM. */
  terminate(): void {
    const { machine, node } = this;
    machine.run(() => (node.prepareToStop === undefined ? this.stop() : node.prepareToStop('SIGTERM')));
  }

  loseDisk(): void {
    this.disk = new SimulatedDisk(new Random(1), { capacityBytes: this.disk.capacityBytes });
  }

  cutFrom(others: readonly { readonly port: number }[]): void {
    for (const { port } of others) this.cluster.network.separate(this.port, port);
  }

  private checkInvariants(): void {
    try {
      this.node.checkInvariants!();
    } catch (error) {
      this.cluster.failure ??= new Violation('invariant', `${this.name}: ${(error as Error).message}`);
    }
  }

  private stop(): void {
    this.whenDone(this.node.stop(), () => this.kill('exit'));
  }

  private whenDone(work: Promise<void>, done: () => void): void {
    const { cluster, machine } = this;
    work.then(
      () => machine.isUp && done(),
      (error: Error) => {
        if (!machine.isUp) return;
        // As with Redis, a start may fail on a full disk.
        if (error.message.endsWith('No space left on device')) this.kill();
        else cluster.failure ??= error;
      },
    );
  }
}

export const FILES = {
  always: { save: [], appendonly: true, appendfsync: 'always' },
  everysec: { save: [], appendonly: true },
  rdb: {},
  none: { save: [], 'repl-diskless-load': 'swapdb' },
} as const;

export interface GroupLayout {
  /** The `replica-priority` of each member. The first is the master. */
  readonly priorities: readonly number[];
  /** A node that keeps no files cannot write any, as on a read-only file system. */
  readonly files: keyof typeof FILES;
  /** Whether the members have `write-quorum 1`. */
  readonly hasQuorum: boolean;
  /** Whether they have `write-quorum 0` otherwise, in place of the default. A failover may then lose acknowledged writes. */
  readonly isAsynchronous?: boolean;
  readonly aheadMs?: number;
  /** The zone of each member. */
  readonly zones?: readonly string[];
}

export function hasDefaultQuorum({ hasQuorum, isAsynchronous }: GroupLayout): boolean {
  return !hasQuorum && isAsynchronous !== true;
}

/** Half of the groups keep the default. */
export function drawQuorum(random: Random): Required<Pick<GroupLayout, 'hasQuorum' | 'isAsynchronous'>> {
  const quarter = random.below(4);
  return { hasQuorum: quarter === 0, isAsynchronous: quarter === 1 };
}

/** INFO would ask the operating system for these, which takes a tenth of the time of a simulation (measured). */
export const FIXED_GAUGE = {
  memory: () => ({ residentBytes: 1, heapUsedBytes: 1, heapTotalBytes: 1, machineBytes: 1 }),
  heap: () => ({ heapUsedBytes: 1, heapTotalBytes: 1 }),
  cpu: () => ({ userMicroseconds: 0, systemMicroseconds: 0 }),
  mainThreadCpu: () => null,
} satisfies Partial<ProcessGauge>;

/** The group of the external server of a dual write, which has no config servers. */
export const EXTERNAL = 9;

/** A data node. It belongs to the same group at any address. */
export class Server extends Process<DataNode> {
  readonly priority: number;
  /** The settings of the next run. */
  readonly settings: Parameters<DataNode['settings']['assign']>[0];

  constructor(
    cluster: Cluster,
    readonly group: number,
    number: number,
    readonly layout: GroupLayout,
  ) {
    super(cluster, `server ${group}.${number}`, 7000 + 100 * group + number, (world, port) => {
      const settings = serverSettings();
      settings.assign({ ...this.settings, port });
      const node = new DataNode(world, settings);
      Object.assign(node.processGauge, FIXED_GAUGE);
      if (process.env.SLOTCACHE_COMPRESS_ALL) compressEverything(node.keyspace);
      return node;
    });
    this.priority = layout.priorities[number - 1] ?? 100;
    this.wallClock.set(layout.aheadMs ?? 0);
    this.settings = {
      ...FILES[layout.files],
      bind: [HOST],
      'config-servers': group === EXTERNAL ? [] : cluster.configs.map(({ address }) => address),
      'cluster-clients': group !== EXTERNAL && cluster.layout.hasClusterClients === true,
      'repl-diskless-sync-delay': 0,
      'replica-priority': this.priority,
      ...(!hasDefaultQuorum(layout) && { 'write-quorum': Number(layout.hasQuorum) }),
      // A few hundred entries then make a stream large, and a move sends it in parts.
      'stream-node-max-entries': 1,
    };
    if (layout.files === 'none') this.disk.capacityBytes = 0;
  }
}

export function groupOf(serverPort: number): number {
  return Math.floor(serverPort / 100) % 10;
}

/** Reads a string from the memory of a node, even if its process has ended. */
export function valueAt({ keyspace }: DataNode, database: number, key: string): string | null {
  const record = keyspace.database(database).peek(Bytes.of(key));
  return record === 0 ? null : keyspace.records.value(record, new Bytes()).toLatin1();
}

/** Reads a list in the same way. */
export function listAt({ keyspace }: DataNode, key: string, databaseNumber = 0): string[] {
  const database = keyspace.database(databaseNumber);
  const record = database.peek(Bytes.of(key));
  if (record === 0) return [];
  const list = new List(keyspace);
  const elements: string[] = [];
  list.open(database, Bytes.of(key), record);
  for (let hasMore = list.first(); hasMore; hasMore = list.next()) elements.push(list.read(new Bytes()).toLatin1());
  return elements;
}
