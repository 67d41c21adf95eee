/**
 * Computer: a simulated machine on which the real `Machine` of `slotcache node` runs real daemons.
 *
 * Only the supervision of processes and the exchange of cards are imitated. There is no TLS, but all passwords are real.
 * Memory is scaled: a data node holds a thousandth of what its limit allows, and programs see its sizes multiplied again.
 */
import {
  parseCommandLine,
  pause,
  Random,
  settingsFromDisk,
  type CacheError,
  type Settings,
  type World,
} from '../../../../src/base';
import { loadSettingsText } from '../../../harness/settings-text';
import { ConfigNode, configSettings } from '../../../../src/nodes/config';
import { ProxyNode, proxySettings } from '../../../../src/nodes/proxy';
import { DataNode, serverSettings } from '../../../../src/nodes/server';
import { Caller, ConfigClient } from '../../../../src/operations';
import { roomIn } from '../../../../src/operations/machines/memory';
import { readEnd, type NodeSpec } from '../../../../src/platform/agent';
import { changedSettings, configurationText } from '../../../../src/platform/agent/node-settings';
import type { MachineLogin } from '../../../../src/programs/ctl/machine-login';
import { firstKeysOf } from '../../../../src/programs/machine/admission';
import type { Card, NoCard } from '../../../../src/programs/machine/cards';
import { acceptedOf, type Keys } from '../../../../src/programs/machine/credentials';
import { Machine, type Surroundings } from '../../../../src/programs/machine/machine';
import type { Supervision } from '../../../../src/programs/machine/processes';
import { readRecord } from '../../../../src/programs/machine/record';
import { renameMachine } from '../../../../src/programs/machine/renaming';
import { portsOf, readOptions } from '../../../../src/programs/machine/settings';
import type { Site } from '../../../../src/programs/machine/site';
import { SimulatedDisk } from '../../../../src/testing/disk';
import type { Host } from '../../virtual-network';
import type { Cluster } from '../cluster';
import { FIXED_GAUGE, Process, WallClock } from '../process';

export const SCALE = 1024;
export const DIRECTORY = '/data';
const CARD_MS = { answered: 2, silent: 3000 };
const NODES = {
  config: [ConfigNode, configSettings],
  proxy: [ProxyNode, proxySettings],
  server: [DataNode, serverSettings],
} as const;

/** The folder of a daemon, with its process. */
interface Folder {
  spec: NodeSpec;
  lines: string;
  isDamaged: boolean;
  readonly process: Process<DataNode>;
}

export class Computer {
  /** What the operator has put on the machine. `key` is null without a secret file. */
  flags: string[] = [];
  isCardBlocked = false;
  hasGreedyProgram = false;
  isPowered = true;
  /** Why `slotcache node` has last ended by itself. */
  refusal = '';
  readonly clock: WallClock;
  disk = new SimulatedDisk(new Random(1), { directories: [DIRECTORY] });
  readonly folders = new Map<string, Folder>();
  /** The keys of each data node that was set aside. */
  readonly formerKeys: number[] = [];
  private readonly erased = new Set<string>();
  private run: { host: Host; machine: Machine; ended: Promise<void> } | null = null;
  private served: { card: () => Card; keys: () => Keys; callers: Set<string> } | null = null;

  constructor(
    private readonly cluster: Cluster,
    private readonly all: ReadonlyMap<string, Computer>,
    public name: string,
    public peers: readonly string[],
    public key: string | null,
    public dataBytes: number,
    /** Only a clone has another address than its name. */
    public address = name,
  ) {
    this.clock = new WallClock(cluster.time);
  }

  get index(): number {
    return Number(this.address.split('.')[3]);
  }

  get groups(): number[] {
    return [...this.folders.keys()].flatMap((id) => (id.startsWith('group') ? Number(id.split('-')[1]) : []));
  }

  readonly portOf = (group: number): number => this.site.ports.ofGroup(group);

  get isSupervised(): boolean {
    return this.run !== null;
  }

  get login(): MachineLogin | null {
    return JSON.parse(String(readEnd(this.disk, `${DIRECTORY}/cachectl.json`)) || 'null');
  }

  start(): void {
    if (this.run !== null) return;
    const { cluster, name } = this;
    this.powerOn();
    const host = cluster.network.newHost(this.index, this.address);
    const { timers } = host.machine;
    const clock = { ...host.machine.clock, wallMs: () => this.clock.nowMs };
    const log: World['log'] = (_level, text) => cluster.trace(`${name}: ${text}`);
    const world = { clock, timers, files: this.disk, log, random: new Random(cluster.random.uint32()) };
    const site = this.site;
    const machine = new Machine(world, site, {
      cards: this.cardsOf(world, firstKeysOf(site)),
      processes: this.processesOf(world),
      enter: () => undefined,
      readKey: () => this.key ?? missingFile(),
      connect: (login) => connect(host, login),
      readMemory: () => ({ totalBytes: this.dataBytes, availableBytes: this.hasGreedyProgram ? 0 : this.dataBytes }),
      runBackupJob: () => Promise.reject(new Error('no backups are simulated')),
      printUrl: () => undefined,
    });
    const ended = machine.run().then(
      () => this.killSupervisor(),
      (error: CacheError) => {
        if (error.code !== 'BAD_SETTING' || this.address === name) cluster.failure ??= error;
        this.refusal = error.message;
        this.killSupervisor();
      },
    );
    this.run = { host, machine, ended };
  }

  async stop(): Promise<void> {
    this.run?.machine.stop();
    await this.run?.ended;
  }

  async restart(): Promise<void> {
    await this.stop();
    this.start();
  }

  killSupervisor(kind: 'process' | 'power' = 'process'): void {
    this.run?.host.kill(kind);
    this.run = this.served = null;
    this.disk = this.disk.crash(this.cluster.random, kind);
  }

  powerOff(): void {
    this.isPowered = false;
    this.killSupervisor('power');
    for (const { process } of this.folders.values()) if (process.host) process.kill('power');
  }

  /** The kernel then resets the connections of the former processes. */
  powerOn(): void {
    this.isPowered = true;
    for (const { process } of this.folders.values()) if (process.host) process.host.isPowered = true;
  }

  /** Copies the disk as it is now. The result puts that copy in place of the disk of a computer that is off. */
  snapshot(): (computer?: Computer) => void {
    const copy = (disk: SimulatedDisk): SimulatedDisk => disk.crash(this.cluster.random, 'process');
    const disk = copy(this.disk);
    const folders = Array.from(this.folders.values(), (each) => ({ ...each, disk: copy(each.process.disk) }));
    return (computer = this) => {
      computer.powerOn();
      computer.disk = disk;
      computer.folders.clear();
      for (const folder of folders) computer.newFolder(folder.spec).process.disk = folder.disk;
    };
  }

  /** Runs `slotcache node rename` on a computer that is off, and has got the address that the pairs give it. */
  rename(pairs: readonly string[], peers: readonly string[]): void {
    const world = { files: this.disk, random: this.cluster.random } as unknown as World;
    this.name = this.address = renameMachine(world, DIRECTORY, pairs);
    this.peers = peers;
    this.snapshot()();
  }

  cloneAt(address: string): Computer {
    const clone = new Computer(this.cluster, this.all, this.name, this.peers, this.key, this.dataBytes, address);
    clone.flags = this.flags;
    this.snapshot()(clone);
    return clone;
  }

  damage(id: string): void {
    this.folders.get(id)!.isDamaged = true;
    this.folders.get(id)!.process.kill();
  }

  erase(id: string): void {
    this.erased.add(id);
  }

  private get site(): Site {
    const { address, dataBytes, disk, flags, key, name, peers } = this;
    const line = ['--peers', String(peers), '--secret-file', '/secret', '--dir', DIRECTORY, '--replace-after', '10'];
    const options = readOptions(parseCommandLine([...line, ...flags]));
    const addresses = { host: name, zone: name, bind: address, localAddress: address, metricsAddress: address };
    const proxy = {
      plainPort: options.port,
      tlsPort: 0,
      proxySocket: null,
      rolePorts: {},
      directPorts: { 'direct-port': 6383 },
      portNotes: [],
      proxyBytes: 0,
      spareBytes: 0,
      cores: 1,
      tlsNames: [],
      weakness: null,
    };
    const record = readRecord(disk, DIRECTORY);
    return { ...addresses, ...proxy, options, ports: portsOf(options.port), files: [], dataBytes, key: key!, record };
  }

  private cardsOf({ timers }: World, keys: Keys): Surroundings['cards'] {
    const callers = new Set<string>();
    const ask = async (host: string): Promise<Card | NoCard> => {
      const other = this.all.get(host);
      const isReached =
        other?.isPowered && !other.isCardBlocked && !this.cluster.network.isCut(this.index, other.index);
      await pause(timers, isReached ? CARD_MS.answered : CARD_MS.silent);
      if (other?.served == null || !isReached) return { host, isForeign: false, reason: 'does not answer' };
      if (!acceptedOf(keys).includes(other.served.keys().used))
        return { host, isForeign: true, reason: 'has another secret' };
      other.served.callers.add(this.name);
      const named = this.all.get(this.name);
      return { ...other.served.card(), seesTwin: named !== this && named?.served != null };
    };
    return {
      callers,
      get tls() {
        return { key: '', certificate: keys.used, authorities: String(acceptedOf(keys)) };
      },
      useKeys: (next) => void (keys = next),
      serve: async (_address, card) => void (this.served = { card, keys: () => keys, callers }),
      close: () => void (this.served = null),
      withVersions: async (cards) => [...cards],
      read: async (hosts) => {
        const all = await Promise.all([...new Set(hosts)].filter((host) => host !== this.name).map(ask));
        return { cards: all.filter((each) => 'zone' in each), missing: all.filter((each) => 'reason' in each) };
      },
    };
  }

  private processesOf({ timers }: World): Supervision {
    const { erased, folders, formerKeys } = this;
    const settle = async (isDone: () => boolean): Promise<void> => {
      while (!isDone()) await pause(timers, 50);
    };
    const processes: Supervision = {
      laterLines: () => '',
      load: () => Array.from(folders.values(), ({ spec }) => spec),
      release: () => undefined,
      setAsideNotes: [],
      save: async () => undefined,
      stateOf: (id) => ({
        state: erased.has(id) ? 'no-folder' : folders.get(id)?.process.isReady ? 'running' : 'crashloop',
        error: folders.get(id)?.isDamaged ? 'a file is damaged' : null,
      }),
      ensure: async (spec) => {
        const folder = folders.get(spec.id) ?? this.newFolder(spec);
        const { process } = folder;
        const changes = changedSettings(folder.spec, spec);
        Object.assign(folder, { spec, lines: processes.laterLines(spec) });
        if (folder.isDamaged) throw new Error(`${spec.id} has ended`);
        if (process.host?.machine.isUp) reconfigure(process.node.settings as unknown as Settings, changes);
        else process.start();
        await settle(() => process.isReady || !process.machine.isUp);
      },
      async stop(id) {
        const process = folders.get(id)?.process;
        if (process?.host === undefined) return;
        await settle(() => process.isReady || !process.machine.isUp);
        process.terminate();
        await settle(() => !process.machine.isUp);
      },
      async retire(id) {
        if (id.startsWith('group'))
          formerKeys.push(folders.get(id)?.process.node?.keyspace.database(0).visibleSize ?? 0);
        await processes.stop(id);
        folders.delete(id);
        erased.delete(id);
        return null;
      },
    };
    return processes;
  }

  private newFolder(spec: NodeSpec): Folder {
    const process = new Process(this.cluster, `${this.address} ${spec.id}`, spec.port, (world) => {
      const [Node, makeSettings] = NODES[spec.kind as 'server'];
      const settings = makeSettings();
      const { tls: _, ...plain } = folder.spec;
      const text = configurationText(plain, this.address, '.') + folder.lines;
      loadSettingsText(settings, text.replace(/^(tls-|metrics-|memory-limit).*/gm, ''), settingsFromDisk);
      if (spec.kind === 'server')
        settings.assign({ maxmemory: scaledRoom(plain.chargeBytes), 'repl-backlog-size': '64kb' });
      const node = new Node(world, settings);
      if (spec.kind === 'server') Object.assign(node.processGauge, FIXED_GAUGE);
      return node;
    });
    process.wallClock = this.clock;
    process.hostName = this.address;
    process.hostIndex = this.index;
    const folder: Folder = { spec, lines: '', isDamaged: false, process };
    this.folders.set(spec.id, folder);
    return folder;
  }
}

function reconfigure(settings: Settings, changes: readonly [string, string][]): void {
  const pairs = changes
    .filter(([name]) => settings.table[name].traits.immutable !== true)
    .flatMap(([name, text]) =>
      name === 'memory-limit' ? ['maxmemory', String(scaledRoom(Number(text)))] : [name, text],
    );
  const error = settings.change(pairs, true);
  if (error !== null) throw new Error(error);
}

function scaledRoom(limitBytes: number): number {
  return roomIn(limitBytes) / SCALE;
}

function missingFile(): never {
  throw new Error('the secret file is missing');
}

export function connect(network: Host, { password, servers }: MachineLogin): ReturnType<Surroundings['connect']> {
  const logins = servers.map((server) => ({ ...server, password, network, name: server.host }));
  const caller = new Caller({ timers: network.machine.timers, servers: logins, timeoutMs: 10_000, asksOnce: true });
  const control = new ConfigClient(async (words, retry) => {
    const reply = await caller.control.send(words, retry);
    if (words.join(' ') !== 'NODE LIST') return reply;
    for (const row of reply as Record<string, number>[])
      for (const name of ['used-bytes', 'max-bytes']) row[name] &&= row[name] * SCALE;
    return reply;
  });
  return { control, close: () => caller.close() };
}
