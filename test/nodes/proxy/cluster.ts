/**
 * A small cluster in one process for the tests of the proxy. The servers are data nodes. The network between them and
 * the proxy can delay replies, cut them anywhere, stop, or fail.
 */
import { Random, realWorld, type World } from '../../../src/base';
import { Client, type Address, type ConnectionHandler } from '../../../src/net';
import { ProxyNode, proxySettings, type Dial } from '../../../src/public/proxy';
import type { Reply } from '../../../src/resp';
import { DataNode, serverSettings } from '../../../src/nodes/server';
import type { Planned } from '../../sim/models/simulated-time';
import { ClusterView, slotOf, spread } from '../../../src/slots';
import { watchInvariants } from '../../invariants';
import { memoryClient } from '../../harness/memory-client';
import { VirtualNetwork, type VirtualConnection } from '../../sim/virtual-network';
import { VirtualTime } from '../../sim/virtual-time';

/** Ports of the servers. They are only names: no process listens there. */
const PORTS = [7001, 7002, 7003] as const;
const CLOSED_PORT = { host: 'test', port: 1 };
/** With a seed, bytes need up to so many turns. */
const LATENCY_TURNS_MAX = 8;

/** The nodes run on real time. The time of their network advances by a millisecond in each turn, while it has events. */
class NetworkTime extends VirtualTime {
  private lastEventMs = 0;
  private isRunning = false;

  override at(atMs: number, task: () => void): Planned {
    this.lastEventMs = Math.max(this.lastEventMs, atMs);
    if (!this.isRunning) this.runInNextTurn();
    return super.at(atMs, task);
  }

  private runInNextTurn(): void {
    this.isRunning = true;
    setImmediate(() => {
      this.run(1);
      this.isRunning = false;
      if (this.nowMs < this.lastEventMs) this.runInNextTurn();
    });
  }
}

export class TestServer {
  readonly node: DataNode;
  /** Whether it accepts connections. */
  isUp = true;
  /** Replies are held back. */
  isHeld = false;
  /** Number of connections that were made so far. */
  connections = 0;
  /** The proxy's ends of the connections. */
  private readonly links: VirtualConnection[] = [];

  constructor(network: VirtualNetwork, port: number) {
    const settings = serverSettings();
    settings.assign({ port: 0 });
    this.node = new DataNode(realWorld(), settings);
    void network.newHost(port).listen({ host: 'test', port }, {}, (connection) => {
      const { peer } = connection as VirtualConnection;
      peer.isHeld = () => this.isHeld;
      this.links.push(peer);
      this.connections++;
      this.node['periodicWork'].start();
      return this.node.serverSockets.accept(connection);
    });
  }

  release(): void {
    this.isHeld = false;
    for (const link of this.links) setImmediate(() => link.deliver());
  }

  /** Breaks all connections. Replies on their way are lost. */
  breakLinks(): void {
    for (const link of this.links.splice(0)) link.reset();
  }
}

export class TestCluster {
  readonly servers: TestServer[];
  readonly proxy: ProxyNode;
  readonly world: World;
  private readonly clients: Client[] = [];

  constructor(
    options: {
      seed?: number;
      settings?: Parameters<ReturnType<typeof proxySettings>['assign']>[0];
      view?: boolean;
    } = {},
  ) {
    const { seed } = options;
    this.world = realWorld({ random: new Random(seed ?? 1) });
    const random = new Random(seed ?? 1);
    const network = new VirtualNetwork(new NetworkTime(), random, seed === undefined ? 0 : LATENCY_TURNS_MAX);
    if (seed !== undefined) network.pieceBytes = (remaining) => 1 + random.below(remaining);
    this.servers = PORTS.map((port) => new TestServer(network, port));
    const { connect } = network.newHost(0);
    const dial: Dial = (address, handler, opened) =>
      connect(this.serverAt(address).isUp ? address : CLOSED_PORT, handler, opened);
    const settings = proxySettings();
    settings.assign({ port: 0, ...options.settings });
    this.proxy = new ProxyNode(this.world, settings, dial);
    watchInvariants(this.proxy);
    // On a busy machine the proxy would ask about delays over one more connection, and these tests count connections.
    this.proxy.delays.watch = () => undefined;
    if (options.view !== false) this.proxy.acceptView(viewOf([1, 2, 3]));
  }

  private serverAt(address: Address): TestServer {
    return this.servers[PORTS.findIndex((port) => 'port' in address && address.port === port)];
  }

  /** Returns the server that owns the key in the view of three groups. */
  ownerOf(key: string): TestServer {
    const group = viewOf([1, 2, 3]).ownerOf(slotOf(key))!;
    return this.servers[group.id - 1];
  }

  async client(protocol: 2 | 3 = 2): Promise<Client> {
    const client = memoryClient(this.proxy);
    this.clients.push(client);
    if (protocol === 3) await client.command('HELLO', 3);
    return client;
  }

  /** Returns a client that sends raw bytes and collects the replies. */
  raw(): RawClient {
    return new RawClient(this.proxy);
  }

  async stop(): Promise<void> {
    for (const client of this.clients) await client.close();
    await this.proxy.stop();
    for (const server of this.servers) {
      server.breakLinks();
      await server.node.stop();
    }
  }
}

export class RawClient implements ConnectionHandler {
  text = '';
  isClosed = false;
  private readonly end;

  constructor(proxy: ProxyNode) {
    this.end = proxy.connectInMemory();
    this.end.attach(this);
  }

  send(text: string): void {
    this.end.connection.write(Buffer.from(text, 'latin1'));
  }

  hangUp(): void {
    this.end.connection.destroy();
  }

  received(buffer: Uint8Array, start: number, end: number): void {
    this.text += Buffer.from(buffer.subarray(start, end)).toString('latin1');
  }

  closed(): void {
    this.isClosed = true;
  }
}

/** A single data node, to compare the cluster with. */
export class Model {
  private readonly node: DataNode;

  constructor() {
    const settings = serverSettings();
    settings.assign({ port: 0 });
    this.node = new DataNode(realWorld(), settings);
  }

  client(): Client {
    return memoryClient(this.node);
  }

  stop(): Promise<void> {
    return this.node.stop();
  }
}

/** Returns a view in which the slots are spread over the named groups. */
export function viewOf(owners: readonly number[], version = 1): ClusterView {
  return new ClusterView({
    version,
    groups: owners.map((id) => ({
      id,
      epoch: 1,
      members: [{ host: 'test', port: PORTS[id - 1], zone: '', role: 'master' as const }],
    })),
    slots: spread(owners),
  });
}

/** Returns the reply. An error reply becomes its text after a `-`. */
export async function outcome(reply: Promise<Reply>): Promise<Reply> {
  return reply.catch((error: Error) => `-${error.message}`);
}

/** Lets all data that are on the way in memory arrive. */
export async function settle(turns = 12): Promise<void> {
  for (let i = 0; i < turns; i++) await new Promise((resolve) => setImmediate(resolve));
}

/** Returns one key for each of the groups 1, 2 and 3 in the view of three groups. */
export function keysByGroup(): [string, string, string] {
  const view = viewOf([1, 2, 3]);
  const keyOf = (group: number): string => {
    for (let i = 0; ; i++) if (view.ownerOf(slotOf(`key${i}`))?.id === group) return `key${i}`;
  };
  return [keyOf(1), keyOf(2), keyOf(3)];
}
