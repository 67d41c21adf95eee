/**
 * TestNetwork: connects the processes of one test. Clients use real ports. Nodes connect to each other in memory, so
 * that both ends of a connection are known and a partition can hold its bytes.
 */
import { CacheError, nextTurn, realTimers, sleep } from '../../base';
import {
  connect,
  listen,
  memoryPair,
  rejectConnection,
  type Address,
  type Connection,
  type ConnectionHandler,
  type Listener,
  type ListenOptions,
  type Network,
} from '../../net';
import { Endpoint, HOST } from './endpoint';
import type { TestProcess } from './test-process';

type Accept = (connection: Connection) => ConnectionHandler;

/** A command needs several turns from its client to a server. */
const QUIET_TURNS = 20;
const QUIET_ROUNDS_MAX = 50;

export class TestNetwork {
  /** Counts connections and reads that carry commands of clients. */
  clientEvents = 0;
  /** Whether the real network is out of reach, even for REPLICAOF and MIGRATE. */
  isSealed = false;
  private readonly cuts = new Set<string>();
  /** The listener of each of our ports. It is null while no process listens there. */
  private readonly ports = new Map<number, { readonly owner: TestProcess; readonly accept: Accept } | null>();
  /** Real listeners for `listen` to take over; null for a port that exists only here. */
  private readonly reserved = new Map<number, Listener | null>();

  /** Opens a free port now, because nodes must know each other's ports before they start. */
  async reservePort(): Promise<number> {
    const listener = await listen({ host: HOST, port: 0 }, {}, (connection) => this.acceptClient(port, connection));
    const { port } = listener.address as { port: number };
    this.reserved.set(port, listener);
    this.ports.set(port, null);
    return port;
  }

  /** Adds a port that only the nodes can reach. */
  addInternalPort(port: number): void {
    this.reserved.set(port, null);
    this.ports.set(port, null);
  }

  cut(a: TestProcess, b: TestProcess): void {
    if (a !== b) this.cuts.add(`${a.name}|${b.name}`).add(`${b.name}|${a.name}`);
  }

  isCut(a: TestProcess, b: TestProcess): boolean {
    return this.cuts.size > 0 && this.cuts.has(`${a.name}|${b.name}`);
  }

  heal(): void {
    this.cuts.clear();
  }

  /** Waits until the commands that clients of this process have issued have arrived, unless they never pause. */
  async quiet(): Promise<void> {
    for (let round = 0, before = -1; before !== this.clientEvents && round < QUIET_ROUNDS_MAX; round++) {
      before = this.clientEvents;
      await sleep(realTimers, 1);
      for (let i = 0; i < QUIET_TURNS; i++) await nextTurn(realTimers);
    }
  }

  async close(): Promise<void> {
    for (const listener of this.reserved.values()) await listener?.close();
  }

  /** The network as one process sees it. */
  of(owner: TestProcess): Network {
    return {
      listen: (address, options, accept) => this.listen(owner, address, options, accept),
      connect: (address, handler, opened, tls) => {
        const port = 'port' in address ? address.port : 0;
        if (this.isSealed || this.ports.has(port))
          realTimers.endOfTurn(() => this.connect(owner, port, handler, opened));
        else connect(address, handler, opened, tls);
      },
    };
  }

  private async listen(
    owner: TestProcess,
    address: Address,
    options: ListenOptions,
    accept: Accept,
  ): Promise<Listener> {
    if (this.isSealed)
      throw new CacheError('LISTEN_FAILED', 'this server opens no sockets; use startServer() for one that does');
    const port = 'port' in address ? address.port : 0;
    const real = this.reserved.has(port)
      ? this.reserved.get(port)
      : await listen(address, options, (connection) => acceptIn(owner, connection, accept));
    if (real !== null) this.reserved.delete(port);
    if (this.ports.has(port)) this.ports.set(port, { owner, accept });
    const listener: Listener = {
      kind: real?.kind ?? 'tcp',
      address: real?.address ?? address,
      close: async () => {
        if (this.ports.get(port)?.owner === owner) this.ports.set(port, null);
        if (owner.listeners.delete(listener)) await real?.close();
      },
    };
    owner.listeners.add(listener);
    return listener;
  }

  private acceptClient(port: number, connection: Connection): ConnectionHandler {
    const target = this.ports.get(port);
    return target
      ? acceptIn(target.owner, connection, target.accept)
      : rejectConnection(connection, 'LOADING the node is starting');
  }

  private connect(
    owner: TestProcess,
    port: number,
    handler: ConnectionHandler,
    opened: (connection: Connection) => void,
  ): void {
    const target = this.ports.get(port);
    if (!target || owner.state === 'dead')
      return owner.run(() =>
        handler.closed(Object.assign(new Error(`connect ECONNREFUSED ${HOST}:${port}`), { code: 'ECONNREFUSED' })),
      );
    const [near, far] = memoryPair(realTimers);
    const endpoint = new Endpoint(owner, near.connection, target.owner);
    endpoint.handler = handler;
    near.attach(endpoint);
    far.attach(acceptIn(target.owner, far.connection, target.accept, owner));
    endpoint.arrive(() => opened(endpoint));
  }
}

export function acceptIn(
  owner: TestProcess,
  connection: Connection,
  accept: Accept,
  peer: TestProcess | null = null,
): Endpoint {
  const endpoint = new Endpoint(owner, connection, peer);
  endpoint.arrive(() => (endpoint.handler = accept(endpoint)));
  return endpoint;
}
