/**
 * TestServer: one data node for a test.
 */
import { tmpdir, platform } from 'node:os';
import { join } from 'node:path';
import {
  CacheError,
  demand,
  isPlainObject,
  Random,
  realTimers,
  type ReadableFile,
  type SettingsInput,
  type Timers,
} from '../base';
import { addressText, memoryPair, type Connection, type ConnectionHandler, type MemoryEnd } from '../net';
import type { CommandArgument, Reply } from '../resp';
import { DataNode, LocalClient, serverSettings, type ServerSettings } from '../nodes/server';
import { SimulatedDisk } from './disk';
import { RDB_VERSION_PACKED_SETS, RdbLoader, SnapshotStream } from '../storage';
import { connectorClass, type ConnectorClass } from './connector';
import { isScalar } from './data';
import { checkSettings } from './mistakes';
import { HOST, urlOf } from './runtime/endpoint';
import { acceptIn } from './runtime/test-network';
import { TestProcess } from './runtime/test-process';
import { TestBed, type CommonOptions } from './test-bed';

/**
 * All settings of cache-server by their names, and `data`, `followFakeTimers` and `log` as in `ClusterOptions`. `port:
 * 0` opens no port.
 */
export type ServerOptions = CommonOptions & SettingsInput<ServerSettings['table']>;

/** All keys and functions at one moment. Any server can restore it, any number of times. */
export interface Snapshot {
  /** The data have the format of an RDB file. */
  readonly bytes: Buffer;
  /** By how much the time had been advanced. */
  readonly advancedMs: number;
}

/**
 * Starts a real server in this process, on a free port of 127.0.0.1. Its files are in memory unless `dir` is set.
 * @throws CacheError BAD_SETTING, LISTEN_FAILED (rejects)
 * @example
 * await using server = await startServer({ data: { greeting: 'hello' } });
 * const redis = new Redis(server.url);
 */
export function startServer(options: ServerOptions = {}): Promise<TestServer & AsyncDisposable> {
  return TestServer.start(options);
}

/** Suites that were written for a mock never close their clients. */
const SEALED_CLIENTS_MAX = 1_000_000;
/** A mock takes any number for a database. */
const SEALED_DATABASES = 256;

export class TestServer extends TestBed {
  /** The node itself, for its keyspace and its statistics. */
  readonly node: DataNode;
  private readonly runner: TestProcess;
  private readonly client: LocalClient;
  private socketPath: Promise<string> | null = null;

  private constructor(options: ServerOptions, timers?: Timers) {
    super(options);
    const { data: _data, followFakeTimers: _follows, log, ...given } = options;
    const settings = serverSettings();
    checkSettings(settings, given, ['data', 'followFakeTimers', 'log']);
    settings.assign({ bind: [HOST], save: [], port: 0 });
    settings.assign(given);
    const disk = (given.dir ?? given.aclfile) === undefined ? new SimulatedDisk(new Random(1)) : null;
    this.runner = new TestProcess('server', this.network, this.clock, disk, log, timers);
    this.node = new DataNode(this.runner.world, settings);
    this.node.dispatch.interceptor = this.faults.intercept;
    this.node.once('shutdown', () => void this.stop());
    this.client = new LocalClient(this.node);
  }

  /** @internal */
  static async start(options: ServerOptions): Promise<TestServer & AsyncDisposable> {
    demand(isPlainObject(options), 'startServer() takes an object of options, such as { port: 6379 }');
    const server = new TestServer(options);
    const { node } = server;
    return server.begin(async () => {
      await node.start();
      const address =
        options.port === undefined
          ? await node.listen({ host: HOST, port: 0 })
          : node.addresses.find((each) => 'port' in each);
      Object.assign(server, address);
      server.seed(options.data ?? {});
    });
  }

  /** @internal Starts a server that serves at once, opens no socket, and does not keep the process alive. */
  static startSealed(timers: Timers): TestServer {
    const server = new TestServer(
      { followFakeTimers: true, maxclients: SEALED_CLIENTS_MAX, databases: SEALED_DATABASES },
      timers,
    );
    const { node } = server;
    server.network.isSealed = true;
    // Without ports and files the start cannot fail, and has nothing to load.
    void node.start();
    node.states.isLoading = false;
    node.replication.updateStates();
    return server;
  }

  /** @throws CacheError BAD_SETTING if the server has no port */
  get url(): string {
    demand(
      this.port !== 0,
      'this server has no port, and so no URL. Use connector() or socket(), or start it without `port: 0` for a free port',
    );
    return urlOf(this, this.node.settings);
  }

  /** @internal */ accept(connection: Connection): ConnectionHandler {
    return acceptIn(this.runner, connection, this.node.serverSockets.accept);
  }

  /**
   * Runs a command at once, whatever passwords and faults there are. Not for scripts, transactions and subscriptions.
   * @throws CacheError REPLY for an error reply
   * @example
   * expect(server.command('GET', 'greeting')).toBe('hello');
   */
  command(...words: readonly CommandArgument[]): Reply {
    this.checkRunning();
    const areWords = words.every((word) => isScalar(word) || typeof word === 'bigint' || typeof word === 'boolean');
    demand(
      areWords && !String(words[0]).includes(' '),
      "command() takes each word as a string, number or Buffer, as in command('GET', 'a')",
    );
    return this.client.run(words);
  }

  /**
   * Returns the `Connector` option with which ioredis connects in memory.
   * @example
   * const redis = new Redis({ Connector: server.connector() });
   */
  connector(): ConnectorClass {
    this.checkRunning();
    const { serverSockets } = this.node;
    const open = (): MemoryEnd => {
      const [near, far] = memoryPair(realTimers);
      far.attach(this.accept(far.connection));
      return near;
    };
    return connectorClass(open, () => serverSockets.isOpen);
  }

  /**
   * Connects node-redis without a port. It accepts no stream, so this opens a unix socket, or a named pipe on Windows.
   * @example
   * const redis = await createClient({ socket: await server.socket() }).connect();
   */
  async socket(): Promise<{ path: string; tls: false }> {
    this.checkRunning();
    const name = `slotcache-${this.node.runId.slice(0, 16)}`;
    const path = platform() === 'win32' ? `\\\\.\\pipe\\${name}` : join(tmpdir(), `${name}.sock`);
    return { path: await (this.socketPath ??= this.node.listen({ path }).then(addressText)), tls: false };
  }

  /**
   * Copies all keys and functions.
   * @example
   * const saved = server.snapshot();
   */
  snapshot(): Snapshot {
    this.checkRunning();
    const { keyspace, persistence } = this.node;
    const parts: Buffer[] = [];
    const sink = { isBehind: false, write: (bytes: Uint8Array) => parts.push(Buffer.from(bytes)) > 0 };
    const format = {
      aux: [],
      checksum: true,
      compresses: false,
      functions: persistence.functions,
      isWithoutKeys: false,
      version: RDB_VERSION_PACKED_SETS,
    };
    this.client.betweenCommands(() => {
      const stream = new SnapshotStream(keyspace, format, sink, (error) => {
        if (error !== null) throw error;
      });
      while (stream.isWalking) stream.run(() => false);
    });
    return { bytes: Buffer.concat(parts), advancedMs: this.clock.offsetMs };
  }

  /**
   * Returns to a snapshot, and undoes the calls of `advance` since then. Clients stay connected.
   * @throws CacheError BAD_SETTING if the server has an append-only file or replicates, because those would miss it
   * @example
   * beforeEach(() => server.restore(saved));
   */
  restore(snapshot: Snapshot): void {
    demand(Buffer.isBuffer(snapshot?.bytes) && snapshot.advancedMs >= 0, 'restore() takes the result of snapshot()');
    const { advancedMs, bytes } = snapshot;
    const { journal, keyspace, persistence } = this.node;
    if (journal.isActive || this.node.isReplica)
      throw new CacheError('BAD_SETTING', 'restore() needs a server without appendonly and replication');
    const file: ReadableFile = {
      size: bytes.length,
      read: (into, start, end, position) => bytes.copy(into, start, position, position + end - start),
      close() {},
    };
    this.command('FLUSHALL');
    this.clock.offsetMs = advancedMs;
    this.client.betweenCommands(() => {
      const loader = new RdbLoader(keyspace, file, { keepsExpired: false });
      while (!loader.step(() => false));
      persistence.functions = loader.functions;
    });
    for (const listener of this.resetListeners) listener();
  }

  protected get masters(): readonly DataNode[] {
    return [this.node];
  }

  protected get serverProcesses(): readonly TestProcess[] {
    return [this.runner];
  }

  protected masterOf(): DataNode {
    return this.node;
  }

  protected async close(): Promise<void> {
    await this.node.stop();
    await this.runner.kill();
  }
}
