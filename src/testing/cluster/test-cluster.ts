/**
 * TestCluster: a whole cluster for a test. `host`, `port` and `url` are those of its first proxy.
 */
import { CacheError, checkOptions, demand, realTimers, silentLog, sleep } from '../../base';
import type { DataNode } from '../../nodes/server';
import { isRefusal, refusalOf } from '../../operations';
import type { DatabaseMode } from '../../slots';
import type { TestProcess } from '../runtime/test-process';
import { databaseOf, TestBed, type KeyOptions } from '../test-bed';
import { ClusterNode } from './cluster-node';
import { Formation, waitFor, type ClusterOptions } from './formation';
import { Settling } from './settling';

const INFO_AGE_MS_MAX = 400;
const SWITCH_ATTEMPTS_MAX = 3;
const OPTIONS =
  'clusterClients configs data databases directClients followFakeTimers groups log proxies proxySettings replicas serverSettings settings'.split(
    ' ',
  );

/** A number is the master of that group. A plural stands for all such nodes, a singular for the first. */
export type NodeName =
  | number
  | ClusterNode
  | `${number} ${'master' | 'replica' | 'replicas'}`
  | `config ${'leader' | 'follower' | number}`
  | `${'proxy' | 'server'} ${number}`
  | 'proxy'
  | 'proxies'
  | 'configs';

export class TestCluster extends TestBed {
  private readonly formation: Formation;

  private constructor(options: ClusterOptions) {
    super(options);
    this.formation = new Formation(
      { clock: this.clock, log: options.log ?? silentLog, network: this.network },
      this.faults,
    );
  }

  /** @internal */
  static async start(options: ClusterOptions): Promise<TestCluster & AsyncDisposable> {
    checkOptions('a cluster', options, OPTIONS);
    const cluster = new TestCluster(options);
    return cluster.begin(async () => {
      await cluster.formation.start(options);
      cluster.port = cluster.node('proxy').port;
      await cluster.settled();
      for (const [database, mode] of Object.entries(options.databases ?? {})) {
        await cluster.formation.setUp('DATABASES SET', Number(database), mode);
        await cluster.settled();
      }
      cluster.seed(options.data ?? {});
      await cluster.settled();
    });
  }

  get url(): string {
    return this.node('proxy').url;
  }

  /**
   * Returns the addresses of the data nodes, for a client of Redis Cluster. It needs the option `clusterClients`.
   */
  seeds(): { host: string; port: number; url: string }[] {
    demand(this.formation.view.rules.hasClusterClients, 'seeds() needs startCluster({ clusterClients: true })');
    return this.formation.servers.map(({ host, port, url }) => ({ host, port, url }));
  }

  /**
   * Returns the proxies as Sentinels, and a master name, under the names of ioredis' options. With `directClients`, it is
   * the name that skips the proxy.
   * @example
   * const client = new Redis(cluster.sentinelOptions());
   */
  sentinelOptions(): { sentinels: { host: string; port: number }[]; name: string } {
    const { proxies } = this.formation;
    const { direct, usualNames } = proxies[0].node.sentinel;
    return { sentinels: proxies.map(({ host, port }) => ({ host, port })), name: direct.names.at(0) ?? usualNames[0] };
  }

  /**
   * Returns the node that has this name or role now.
   * @example
   * const replica = new Redis(cluster.node('1 replica').url);
   */
  node(name: NodeName): ClusterNode {
    return nodesNamed(this.formation, name)[0];
  }

  /**
   * Returns the number of the group that has a key.
   * @example
   * await cluster.kill(cluster.groupOf('user:1'));
   */
  groupOf(key: string, options: KeyOptions = {}): number {
    demand(typeof key === 'string' || Buffer.isBuffer(key), 'groupOf() takes a key');
    const database = databaseOf(options);
    const [{ view }, bytes] = [this.formation, Buffer.from(key)];
    return view.ownerOf(view.slotOf(database, bytes, 0, bytes.length))!.id;
  }

  /**
   * Gives a database a mode, as `slotcache databases set` does, and waits until the nodes follow it.
   * @throws CacheError REPLY (rejects) if keys would be out of reach in that mode
   * @example
   * await cluster.setMode(1, 'whole');
   */
  async setMode(database: number, mode: DatabaseMode): Promise<void> {
    this.checkRunning();
    await this.formation.request('DATABASES', 'SET', database, mode);
    await this.settled();
  }

  /**
   * Moves a whole database to a group while it serves, and waits until all moves have ended.
   * @example
   * await cluster.setMode(1, 'whole');
   * await cluster.moveDatabase(1, 2);
   */
  async moveDatabase(database: number, group: number): Promise<void> {
    this.checkRunning();
    const { formation } = this;
    const isThere = (): boolean =>
      formation.view.databases.modeOf(database) === 'whole' && this.groupOf('', { database }) === group;
    if (!isThere()) await this.control('DATABASES', 'MOVE', database, group);
    await waitFor(() => {
      if (!isThere()) return `database ${database} has not arrived in group ${group}`;
      return formation.view.moves.length + formation.view.leftovers.length > 0 ? 'slots are moving' : '';
    });
    await this.settled();
  }

  /**
   * Ends nodes as `kill -9` does. They stay down until `restart`.
   * @example
   * await cluster.kill('1 master');
   */
  async kill(name: NodeName): Promise<void> {
    await Promise.all(this.named([name]).map(({ runner }) => runner.kill()));
  }

  /**
   * Starts killed nodes again, with their ports and files; by default all. A named node that still runs is killed first.
   * @example
   * await cluster.restart();
   */
  async restart(name?: NodeName): Promise<void> {
    this.checkRunning();
    const nodes =
      name === undefined ? this.formation.all.filter(({ runner }) => runner.state === 'dead') : this.named([name]);
    for (const { runner } of nodes) await runner.kill();
    for (const node of nodes) await node.start();
  }

  /**
   * Stops nodes as SIGSTOP does, until `heal`. Their connections stay open.
   * @example
   * await cluster.freeze('config leader');
   */
  async freeze(name: NodeName): Promise<void> {
    for (const { isRunning, runner } of this.named([name])) if (isRunning) runner.state = 'frozen';
  }

  /**
   * Holds all bytes between two sets of nodes until `heal`. The second is by default all other nodes. Clients reach both.
   * @example
   * await cluster.partition(['1 master']);
   * await cluster.partition(['proxy'], ['2 master']);
   */
  async partition(side: readonly NodeName[], otherSide?: readonly NodeName[]): Promise<void> {
    const near = this.named(side);
    const far =
      otherSide === undefined ? this.formation.all.filter((node) => !near.includes(node)) : this.named(otherSide);
    for (const a of near) for (const b of far) this.network.cut(a.runner, b.runner);
  }

  /**
   * Ends all partitions and freezes.
   * @example
   * await cluster.heal();
   */
  async heal(): Promise<void> {
    this.checkRunning();
    this.network.heal();
    for (const { runner } of this.formation.all) runner.resume();
  }

  /**
   * Waits until every group serves, and the replicas that can reach their masters have all earlier writes.
   * @throws CacheError TIMEOUT (rejects) with what is missing, by default after 15 s
   * @example
   * await cluster.kill(1);
   * await cluster.settled();
   */
  async settled(timeoutMs?: number): Promise<void> {
    this.checkRunning();
    demand(timeoutMs === undefined || timeoutMs >= 0, 'settled() takes a limit in milliseconds');
    const settling = new Settling(this.formation);
    return waitFor(() => settling.obstacle(), timeoutMs);
  }

  /**
   * Sends a command to the config servers, as `slotcache raw` does. A planned switch that runs out of time is tried three
   * times, because a loaded machine can stop all nodes for that long.
   * @example
   * await cluster.control('GROUP', 'SWITCH', 1);
   */
  async control(...words: readonly (string | number)[]): Promise<unknown> {
    this.checkRunning();
    for (let attempt = 1; ; attempt++) {
      // The leader judges a switch by its last INFO of the replicas, which `settled` does not wait for.
      await sleep(realTimers, INFO_AGE_MS_MAX);
      try {
        return await this.formation.request(...words);
      } catch (error) {
        if (!isRefusal(refusalOf(error), 'switch-timed-out') || attempt === SWITCH_ATTEMPTS_MAX) throw error;
      }
      await this.settled();
    }
  }

  /**
   * Heals and restarts all nodes, and then flushes as a single server does. Databases keep their modes.
   * @example
   * beforeEach(() => cluster.flush());
   */
  override async flush(): Promise<void> {
    await this.heal();
    await this.restart();
    await this.settled();
    await super.flush();
    await this.settled();
  }

  protected get masters(): readonly DataNode[] {
    const { formation } = this;
    return formation.view.groups
      .flatMap(({ id }) => formation.membersOf(id, 'master'))
      .filter(({ isRunning }) => isRunning)
      .map(({ node }) => node);
  }

  protected get serverProcesses(): readonly TestProcess[] {
    return this.formation.servers.map(({ runner }) => runner);
  }

  protected masterOf(key: string, database: number): DataNode {
    const [{ isRunning, name, node }] = this.formation.membersOf(this.groupOf(key, { database }), 'master');
    if (!isRunning) throw new CacheError('CLOSED', `${name} is not running; await settled() first`);
    return node;
  }

  protected async close(): Promise<void> {
    await Promise.all([...this.formation.all.map(({ runner }) => runner.kill()), this.network.close()]);
  }

  private named(names: readonly NodeName[]): ClusterNode[] {
    this.checkRunning();
    demand(Array.isArray(names), "a side of a partition is a list of nodes, such as ['1 master']");
    return names.flatMap((name) => nodesNamed(this.formation, name));
  }
}

/** Finds nodes by their names or by their present roles. @throws CacheError BAD_SETTING if there is none */
function nodesNamed(formation: Formation, name: NodeName): ClusterNode[] {
  if (name instanceof ClusterNode) return [name];
  demand(typeof name !== 'object', "a node is named by one number or text, such as '1 replica'");
  const { all, configs, leader, proxies, view } = formation;
  const named = new Map<unknown, ClusterNode[]>([
    ['config leader', configs.filter((config) => config === leader)],
    ['config follower', configs.filter((config) => config !== leader && config.isRunning).slice(0, 1)],
    ['configs', configs],
    ['proxy', proxies.slice(0, 1)],
    ['proxies', proxies],
  ]);
  for (const { id } of view.groups) {
    const [masters, replicas] = [formation.membersOf(id, 'master'), formation.membersOf(id, 'replica')];
    named
      .set(id, masters)
      .set(`${id} master`, masters)
      .set(`${id} replica`, replicas.slice(0, 1))
      .set(`${id} replicas`, replicas);
  }
  for (const node of all) named.set(node.name, [node]);
  const found = named.get(name) ?? [];
  if (found.length > 0) return found;
  const known = [...named].filter(([, nodes]) => nodes.length > 0).map(([each]) => each);
  throw new CacheError('BAD_SETTING', `there is no node '${name}' now, only: ${known.join(', ')}`);
}
