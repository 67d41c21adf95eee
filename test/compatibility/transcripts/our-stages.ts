/**
 * Our own stages: a data node without sockets; one that reloads from its append-only file; one whose replica
 * answers reads; one behind TCP in both protocols; and three nodes behind a proxy.
 */
import { Random, realWorld, type World } from '../../../src/base';
import { commands, FLAG_READONLY } from '../../../src/commands';
import type { MemoryEnd } from '../../../src/net';
import { ProxyNode, proxySettings } from '../../../src/nodes/proxy';
import { DataNode, serverSettings } from '../../../src/nodes/server';
import { SimulatedDisk } from '../../../src/testing/disk';
import { makeFolder } from '../../harness/folder';
import { compressEverything } from '../../storage/compression/everything';
import { command, WireSession, type Stage, type StageSession } from './session';
import { TcpStage } from './tcp-stage';

/** Makes a data node with the settings that transcripts need. It saves to a temporary folder of its own. */
function makeNode(more: Readonly<Record<string, string>> = {}, world: Partial<World> = {}): DataNode {
  const dir = makeFolder();
  const settings = serverSettings();
  settings.assign({ port: 0, 'enable-debug-command': 'yes', save: '', dir, ...more });
  return new DataNode(realWorld(world), settings);
}

/** A session over an in-memory connection. */
export class MemorySession extends WireSession {
  constructor(private readonly end: MemoryEnd) {
    super(2);
    end.attach({
      received: (buffer, from, to) => this.receive(Buffer.from(buffer.subarray(from, to))),
      closed: () => this.ended(),
    });
  }

  override write(bytes: Buffer): void {
    this.end.connection.write(bytes);
  }

  override close(): Promise<void> {
    this.end.connection.end();
    return Promise.resolve();
  }
}

/** Whether a command never propagates anything. PFCOUNT is read-only but may store its cached count. */
function isReader([name]: readonly Buffer[]): boolean {
  const spec = commands.find(name, 0, name.length);
  return spec !== null && (spec.flags & FLAG_READONLY) !== 0 && spec.name !== 'PFCOUNT';
}

/** A node in this process, reached by in-memory connections. */
export class InProcessStage implements Stage {
  readonly name: string = 'in-process';
  readonly protocol = 2;
  readonly skipped = null;
  protected readonly node = makeNode();

  open(): Promise<StageSession> {
    return Promise.resolve(new MemorySession(this.node.connectInMemory()));
  }

  close(): Promise<void> {
    return this.node.stop();
  }
}

export class CompressedStage extends InProcessStage {
  override readonly name = 'in-process compressed';

  constructor() {
    super();
    compressEverything(this.node.keyspace);
  }
}

/**
 * A node in this process. Before every command that only reads, it reloads its keyspace from its append-only
 * file. The replies are then right only if the propagated commands have the same effect as the original ones.
 */
export class ReloadedStage implements Stage {
  readonly name = 'reloaded';
  readonly protocol = 2;
  readonly skipped = null;
  private readonly disk = new SimulatedDisk(new Random(1), { directories: ['/data'] });
  private readonly node = makeNode({ dir: '/data', appendonly: 'yes' }, { files: this.disk });
  private starting: Promise<void> | null = null;

  async open(): Promise<StageSession> {
    this.starting ??= this.node.start();
    await this.starting;
    return new ReloadingSession(this.node.connectInMemory(), this.node);
  }

  /** Empties the databases and the append-only file. */
  async reset(): Promise<void> {
    const session = await this.open();
    await session.send(command('FLUSHALL'));
    await session.send(command('BGREWRITEAOF'));
    while (this.node.persistence.isSnapshotRunning) {
      this.disk.runPending();
      await new Promise((resolve) => setImmediate(resolve));
    }
    await session.close();
    while (this.node.sessions.size > 0) await new Promise((resolve) => setImmediate(resolve));
  }

  close(): Promise<void> {
    return this.node.stop();
  }
}

class ReloadingSession extends MemorySession {
  constructor(
    end: MemoryEnd,
    private readonly node: DataNode,
  ) {
    super(end);
  }

  override send(args: Buffer[]): Promise<string> {
    if (isReader(args) && this.isQuiet()) this.node.persistence.reloadAppendOnly();
    return super.send(args);
  }

  /** Whether no client is in a state that a reload would disturb: blocked, in a transaction, or watching keys. */
  private isQuiet(): boolean {
    return [...this.node.sessions.values()].every(
      ({ isWaiting, transaction, watcher }) => !isWaiting && transaction === null && watcher === null,
    );
  }
}

/**
 * A master and a replica in this process. Commands that only read go to the replica, as soon as it has caught
 * up. The replies are then right only if the replication stream has the same effect as the original commands.
 */
export class ReplicaStage implements Stage {
  readonly name = 'replica';
  readonly protocol = 2;
  readonly skipped = null;
  private readonly master = makeNode({ 'repl-diskless-sync-delay': '0' });
  private readonly replica = makeNode({ 'repl-diskless-load': 'swapdb' });
  private isFollowing = false;

  async open(): Promise<StageSession> {
    const { master, replica } = this;
    if (!this.isFollowing) this.follow();
    const pair: ReplicatedPair = { master, untilCaughtUp: () => this.untilCaughtUp() };
    await this.untilCaughtUp();
    return new ReplicatedSession(master.connectInMemory(), new MemorySession(replica.connectInMemory()), pair);
  }

  async close(): Promise<void> {
    await Promise.all([this.replica.stop(), this.master.stop()]);
  }

  private follow(): void {
    const { replication } = this.replica;
    this.isFollowing = true;
    replication.replicaRole.connect = (_address, handler, opened) => {
      const end = this.master.connectInMemory();
      end.attach(handler);
      opened(end.connection);
    };
    replication.follow({ host: 'master', port: 1 });
  }

  private async untilCaughtUp(): Promise<void> {
    const { replicaRole: following } = this.replica.replication;
    while (!following.isConnected || following.offset !== this.master.replication.offset) {
      await new Promise((resolve) => setImmediate(resolve));
    }
  }
}

interface ReplicatedPair {
  readonly master: DataNode;
  /** Resolves when the replica has caught up with the master. */
  untilCaughtUp(): Promise<void>;
}

/** Commands that go to both, because they change the state of the connection, or of the node but not its data. */
const SENT_TO_BOTH: ReadonlySet<string> = new Set(['SELECT', 'HELLO', 'RESET', 'AUTH', 'CONFIG', 'DEBUG']);

class ReplicatedSession extends MemorySession {
  constructor(
    end: MemoryEnd,
    private readonly reader: MemorySession,
    private readonly pair: ReplicatedPair,
  ) {
    super(end);
  }

  override async send(args: Buffer[]): Promise<string> {
    const { pair, reader } = this;
    const isQueuing = [...pair.master.sessions.values()].some(({ transaction }) => transaction !== null);
    if (isReader(args) && !isQueuing) {
      await pair.untilCaughtUp();
      return reader.send(args);
    }
    if (SENT_TO_BOTH.has(args[0].toString().toUpperCase())) await reader.send(args);
    return super.send(args);
  }

  override async close(): Promise<void> {
    await Promise.all([this.reader.close(), super.close()]);
  }
}

/** A node reached over TCP. */
export class ServerStage extends TcpStage {
  protected readonly node = makeNode();
  private listening: Promise<void> | null = null;

  constructor(protocol: 2 | 3) {
    super(`server RESP${protocol}`, '127.0.0.1', 0, protocol);
  }

  override async open(): Promise<StageSession> {
    this.listening ??= this.listen();
    await this.listening;
    return super.open();
  }

  override close(): Promise<void> {
    return this.node.stop();
  }

  private async listen(): Promise<void> {
    const address = await this.node.listen({ host: '127.0.0.1', port: 0 });
    if ('port' in address) this.port = address.port;
  }
}

/**
 * Nodes behind a proxy, all connected over TCP: three with spread or with whole databases, or a single one.
 */
export class ProxyStage extends TcpStage {
  private readonly nodes: DataNode[];
  private proxy: ProxyNode | null = null;
  private starting: Promise<void> | null = null;

  constructor(
    protocol: 2 | 3,
    private readonly keys: 'sharded' | 'whole' | 'single',
  ) {
    super(`proxy ${keys} RESP${protocol}`, '127.0.0.1', 0, protocol);
    this.nodes = Array.from({ length: keys === 'single' ? 1 : 3 }, () => makeNode());
  }

  override async open(): Promise<StageSession> {
    this.starting ??= this.start();
    await this.starting;
    return Object.assign(await super.open(), { delivered: () => this.untilBlockedAtServers() });
  }

  /** A blocking command needs a connection of its own, so the next client's command could overtake it. */
  private async untilBlockedAtServers(): Promise<void> {
    const isOnItsWay = () =>
      [...this.proxy!.sessions.values()].filter((session) => session.isWaiting).length -
        this.proxy!.clientPause.sessions.length >
      this.nodes.reduce((sum, { blocking }) => sum + blocking.count, 0);
    for (let turns = 0; turns < 3 || isOnItsWay(); turns++) await new Promise((resolve) => setImmediate(resolve));
  }

  override async close(): Promise<void> {
    await this.proxy?.stop();
    await Promise.all(this.nodes.map((node) => node.stop()));
  }

  private async start(): Promise<void> {
    const settings = proxySettings();
    settings.assign({ port: 0, 'enable-debug-command': 'yes', 'server-settings': '*' });
    for (const [i, node] of this.nodes.entries()) {
      const address = await node.listen({ host: '127.0.0.1', port: 0 });
      if ('port' in address) settings.set('group', [String(i + 1), `127.0.0.1:${address.port}`], 'file');
    }
    if (this.keys === 'whole')
      settings.assign({ 'database-mode': Array.from({ length: 16 }, (_, i) => `${i} whole 2`) });
    this.proxy = new ProxyNode(realWorld(), settings);
    await this.proxy.start();
    const address = await this.proxy.listen({ host: '127.0.0.1', port: 0 });
    if ('port' in address) this.port = address.port;
  }
}
