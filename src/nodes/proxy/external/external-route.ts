/**
 * ExternalRoute: leads connections for the address of an external server to its present masters, and probes those.
 *
 * The rest of the proxy knows only the address that the user gave. Behind Sentinel, a connection goes to the master of the
 * moment, and is cut when another is named, because a replaced master goes on acknowledging writes. For a Redis Cluster it
 * is a ClusterConnection. Each proxy watches the topology itself, so a failover there needs no config server.
 */
import { ascii, pause } from '../../../base';
import { TopologyWatcher, type Endpoint, type Topology } from '../../../parts/external';
import { addressText, type Connection, type ConnectionHandler } from '../../../net';
import { crc32 } from '../../../slots';
import type { ProxyNode } from '../proxy-node';
import { Link, type Dial } from '../servers/link';
import { adaptedDial } from './adapted-dial';
import { ClusterConnection } from './cluster/cluster-connection';
import { ClusterMap } from './cluster/cluster-map';
import { TOPOLOGY_STAMPS } from './cluster/scan';

const PROBE_EVERY_MS = 1000;
const REFRESH_MS_MAX = 250;
const NO_ANSWER_YET = 'no answer yet';

export class ExternalRoute {
  /** Why the last probe has failed; null if the proxy could log in at all masters. */
  problem: string | null = NO_ANSWER_YET;
  /** A small number that changes with the masters and their slots. It is very likely the same in all proxies. */
  stamp = 0;
  private readonly watcher: TopologyWatcher;
  private readonly dialMaster: Dial;
  private masters: readonly string[] = [];
  private map: ClusterMap | null = null;
  private readonly connections = new Set<Connection>();
  /** The attempts to connect that wait for the first topology. */
  private readonly early: Parameters<Dial>[] = [];
  private readonly probes = new Map<string, Link>();
  private cancelProbing: (() => void) | null = null;

  /** @param dial opens a real connection */
  constructor(
    private readonly node: ProxyNode,
    readonly endpoint: Endpoint,
    dial: Dial,
  ) {
    this.dialMaster = adaptedDial(node, dial, endpoint.target.kind !== 'cluster');
    this.watcher = new TopologyWatcher(node.world, endpoint, (topology) => this.follow(topology));
  }

  start(): void {
    this.cancelProbing = this.node.world.timers.every(PROBE_EVERY_MS, () => this.probe());
    this.watcher.start();
  }

  stop(): void {
    this.cancelProbing?.();
    this.watcher.stop();
    this.endProbe('the dual write has ended');
    for (const connection of this.connections) connection.destroy();
  }

  readonly refresh = (done?: () => void): void => {
    const round = this.watcher.refresh();
    if (done !== undefined) void Promise.race([round, pause(this.node.world.timers, REFRESH_MS_MAX)]).then(done);
  };

  readonly dial: Dial = (address, handler, opened) => {
    const { connections, map, node, watcher } = this;
    const topology = watcher.current;
    if (topology === null) return void this.early.push([address, handler, opened]);
    if (topology.kind === 'single') return this.dialMaster(address, handler, opened);
    let own: Connection | null = null;
    const watched: ConnectionHandler = {
      received: (buffer, start, end) => connections.has(own!) && handler.received(buffer, start, end),
      closed: (error) => {
        connections.delete(own!);
        if (map === null) this.refresh();
        handler.closed(error);
      },
    };
    const adopt = (connection: Connection): void => {
      if (map === null && watcher.current!.signature !== topology.signature) return connection.destroy();
      own = connection;
      connections.add(connection);
      opened(connection);
    };
    if (map === null) this.dialMaster(topology.masters[0], watched, adopt);
    else node.world.timers.endOfTurn(() => adopt(new ClusterConnection(node, map, this.dialMaster, watched)));
  };

  private follow(topology: Topology): void {
    const { connections, node } = this;
    const masters = topology.masters.map(addressText);
    const former = this.masters.filter((id) => !masters.includes(id));
    const isFirst = this.masters.length === 0;
    const signature = ascii(topology.signature);
    this.masters = masters;
    const stamp = (crc32(signature, 0, signature.length) >>> 0) % TOPOLOGY_STAMPS;
    // If two topologies in a row had one stamp, a scan would not notice the change, and would miss keys.
    this.stamp = stamp === this.stamp && !isFirst ? (stamp + 1) % TOPOLOGY_STAMPS : stamp;
    if (topology.kind === 'cluster') this.map ??= new ClusterMap(topology, this.refresh);
    this.map?.follow(topology);
    for (const connection of connections) {
      if (connection instanceof ClusterConnection) {
        connection.masters.follow(former);
      } else {
        connections.delete(connection);
        connection.destroy();
      }
    }
    for (const attempt of this.early.splice(0)) this.dial(...attempt);
    if (isFirst) this.probe();
    if (former.length === 0) return;
    node.world.log('notice', `The external server no longer has the master ${former.join(', ')}`);
    node.external.noteLostWrites();
    for (const backend of node.external.backends) if (backend.state === 'broken') backend.open();
  }

  private probe(): void {
    const { endpoint, probes, watcher } = this;
    const topology = watcher.current;
    if (topology === null) return this.endProbe(watcher.problem || NO_ANSWER_YET);
    const fail = (id: string, reason: string): void =>
      this.endProbe(topology.kind === 'single' ? reason : `${id}: ${reason}`);
    if (probes.size > 0) fail([...probes.keys()][0], `no answer within ${PROBE_EVERY_MS} ms`);
    for (const master of topology.masters) {
      const id = addressText(master);
      const opened = (): void => {
        link.close();
        probes.delete(id);
        this.map?.awaySinceMs.delete(id);
        if (probes.size === 0) this.endProbe(watcher.problem || null);
      };
      const greeting = [...endpoint.credentials.login, ['HELLO', 3], ['PING']];
      const link = new Link({ opened, received: () => undefined, giveUp: (reason) => fail(id, reason) }, greeting);
      probes.set(id, link);
      link.open(this.dialMaster, master);
    }
  }

  private endProbe(problem: string | null): void {
    this.problem = problem;
    for (const link of this.probes.values()) link.close();
    this.probes.clear();
    for (const [, handler] of this.early.splice(0))
      this.node.world.timers.endOfTurn(() => handler.closed(new Error(problem ?? NO_ANSWER_YET)));
  }
}
