/**
 * Cluster: config servers, groups and proxies as processes, for tests, drills and benchmarks. By default they listen on the
 * loopback interface, which needs no root, and several clusters can run side by side.
 *
 * The daemons are started directly, as by systemd, and have their default settings. The only exception is the wait before
 * a full sync, which would add 5 s to each round. The platform turns it off too.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { CommandArgument, Reply } from '../../src/resp';
import { ClusterView } from '../../src/slots';
import { Child } from './child';
import { askOf, infoOf, Node, type Place } from './node';
import { freePort } from './ports';
import { insist, PATIENCE_MS } from './until';

const LOOPBACK: Place = { host: '127.0.0.1', enter: [] };

export type Fields = Map<Reply, Reply>;
export type Kind = 'config' | 'server' | 'proxy';
export type EngineName = 'slotcache' | 'redis';

export interface Shape<Where extends Place = Place> {
  readonly configs: number;
  /** The number of members of each group. */
  readonly groups: readonly number[];
  readonly proxies: number;
  /** The groups that get slots. The default is all. */
  readonly owners?: readonly number[];
  readonly engine?: EngineName;
  readonly configFlags?: readonly string[];
  readonly serverFlags?: readonly string[];
  readonly proxyFlags?: readonly string[];
  /** Puts each node into a zone. `index` counts the nodes of its kind from 0. */
  readonly placeOf?: (kind: Kind, index: number) => Where;
  /** How long one config server may take before the next is asked. */
  readonly askMs?: number;
}

export class Cluster<Where extends Place = Place> {
  readonly engine: EngineName;
  readonly configs: readonly Node<Where>[];
  readonly proxies: readonly Node<Where>[];
  /** The flags with which a daemon follows the config servers. */
  readonly follows: readonly string[];
  /** The proxies that a load balancer would give no new clients. */
  readonly leaving = new Set<Node>();
  private readonly members: Node<Where>[][] = [];
  private readonly made: Record<Kind, Node<Where>[]> = { config: [], server: [], proxy: [] };
  private lastResponder: Node;

  /** @param programs the directory with cache-server.js and the others */
  constructor(
    private readonly programs: string,
    private readonly directory: string,
    private readonly shape: Shape<Where>,
  ) {
    this.engine = shape.engine ?? 'slotcache';
    const secret = shape.placeOf === undefined ? [] : ['--cluster-secret', 'drill'];
    this.configs = upTo(shape.configs).map((id) =>
      this.newNode('config', id, ['--id', String(id), ...secret, ...(shape.configFlags ?? [])]),
    );
    const peers = this.configs.map(({ zone }, i) => `${i + 1}@${zone.host}:${freePort()}`);
    for (const config of this.configs) config.command = [...config.command, '--peers', ...peers];
    this.lastResponder = this.configs[0];
    this.follows = ['--config-servers', ...this.configs.map(({ address }) => address)];
    for (const [i, size] of shape.groups.entries()) for (const _ of upTo(size)) this.spareOf(i + 1);
    this.proxies = upTo(shape.proxies).map((id) =>
      this.newNode('proxy', id, [...this.follows, ...(shape.proxyFlags ?? [])]),
    );
  }

  get groups(): readonly number[] {
    return upTo(this.members.length);
  }

  get servers(): readonly Node<Where>[] {
    return this.members.flat();
  }

  get all(): readonly Node<Where>[] {
    return [...this.configs, ...this.servers, ...this.proxies];
  }

  membersOf(group: number): readonly Node<Where>[] {
    return this.members[group - 1];
  }

  /** A node that is not started yet. `stop` ends it with the others. */
  newNode(kind: Kind, id: number | string, flags: readonly string[], isStock = false): Node<Where> {
    const zone = this.shape.placeOf?.(kind, this.made[kind].length) ?? (LOOPBACK as Where);
    const port = freePort();
    const dir = join(this.directory, `${kind}-${id}`);
    const program = isStock ? ['redis-server'] : [process.execPath, join(this.programs, `cache-${kind}.js`)];
    const place = ['--bind', zone.host, '--port', String(port), '--dir', dir];
    if (zone !== LOOPBACK)
      place.push('--protected-mode', 'no', ...(kind === 'server' ? [] : ['--zone', zoneName(zone)]));
    const node = new Node(`${kind} ${id}`, zone, port, [...program, ...place, ...flags], dir);
    this.made[kind].push(node);
    return node;
  }

  /** A data node at a new address. It is neither started nor added to its group. */
  spareOf(group: number): Node<Where> {
    const members = (this.members[group - 1] ??= []);
    const isStock = this.engine === 'redis';
    const flags = [
      ...(isStock ? [] : this.follows),
      '--repl-diskless-sync-delay',
      '0',
      ...(this.shape.serverFlags ?? []),
    ];
    members.push(this.newNode('server', `${group}.${members.length + 1}`, flags, isStock));
    return members.at(-1)!;
  }

  async start(): Promise<this> {
    await startAll(this.all);
    await this.untilLed();
    for (const group of this.groups) for (const member of this.membersOf(group)) await this.addMember(group, member);
    await this.ask('SLOTS', 'SPREAD', ...(this.shape.owners ?? this.groups));
    await this.untilHealthy();
    return this;
  }

  /** Starts a data node unless it runs, and adds it to a group, which may be new. */
  async addMember(group: number, member: Node = this.spareOf(group)): Promise<Node> {
    const { name, port, zone } = member;
    if (!member.isAlive) await member.start();
    await insist(`${name} is added`, async () => {
      await this.ask('GROUP', 'CREATE', group);
      return this.ask('GROUP', 'ADD', group, zone.host, port, ...(zone === LOOPBACK ? [] : ['ZONE', zoneName(zone)]));
    });
    return member;
  }

  /** Kills all processes, and writes the output of each one beside its directory. */
  async stop(): Promise<void> {
    const nodes = Object.values(this.made).flat();
    await killAll(nodes);
    for (const { dir, log } of nodes) writeFileSync(`${dir}.log`, log);
  }

  /** Asks the config servers until one answers. The one that has answered last is asked first. */
  async ask(...words: CommandArgument[]): Promise<Reply> {
    let failure: unknown = new Error('no config server is alive');
    for (const config of new Set([this.lastResponder, ...this.configs].filter(({ isAlive }) => isAlive))) {
      try {
        const reply = await askOf(config, words, this.shape.askMs ?? PATIENCE_MS);
        this.lastResponder = config;
        return reply;
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }

  startCachectl(...words: string[]): Child {
    const servers = this.configs.map(({ address }) => address).join();
    return new Child([process.execPath, join(this.programs, 'cachectl.js'), '--servers', servers, ...words]);
  }

  /** Resolves with the standard output. Rejects with all output unless the exit status is 0. */
  async cachectl(...words: string[]): Promise<string> {
    const run = this.startCachectl(...words);
    if ((await run.ended).code !== 0) throw new Error(run.log);
    return run.stdout;
  }

  async view(): Promise<ClusterView> {
    return ClusterView.parse(await this.ask('VIEW', 'GET'));
  }

  async settings(): Promise<Fields> {
    return (await this.ask('SETTINGS')) as Fields;
  }

  async downAfterMs(): Promise<number> {
    return Number((await this.settings()).get('down-after-ms'));
  }

  async masterOf(group: number): Promise<Node<Where>> {
    const { id } = (await this.view()).group(group)!.master!;
    return this.servers.find(({ address }) => address === id)!;
  }

  async leader(): Promise<Node<Where>> {
    return this.configs[Number(((await this.ask('STATUS')) as Fields).get('leader')) - 1];
  }

  /** The row of a member in NODE LIST. */
  async rowOf({ address }: Node): Promise<Fields> {
    return ((await this.ask('NODE', 'LIST')) as Fields[]).find((row) => row.get('id') === address)!;
  }

  async isMoving(): Promise<boolean> {
    return ((await this.ask('MOVE', 'LIST')) as Fields).get('state') !== 'idle';
  }

  async move(slots: string, group: number, limitMs?: number): Promise<void> {
    await this.ask('SLOTS', 'MOVE', slots, group);
    await insist('the move has ended', async () => !(await this.isMoving()), limitMs);
    if (((await this.ask('MOVE', 'LIST')) as Fields).get('failed') !== 0) throw new Error('a move has failed');
  }

  async untilLed(): Promise<void> {
    for (const config of this.configs)
      await insist(`${config.name} has a leader`, async () => (await askOf(config, ['GROUP', 'LIST'])) !== null);
  }

  /** Waits until the config servers know each process, all replicas are in sync, and the proxies serve. */
  async untilHealthy(): Promise<void> {
    await this.untilLed();
    await insist('all groups serve', async () => (await this.view()).groups.every(({ state }) => state === 'serving'));
    for (const server of this.servers) await insist(`${server.name} has its role`, () => this.hasItsRole(server));
    for (const proxy of this.proxies)
      await insist(`${proxy.name} serves`, async () => typeof (await askOf(proxy, ['DBSIZE'])) === 'number');
  }

  private async hasItsRole(server: Node): Promise<boolean> {
    const row = await this.rowOf(server);
    const info = await infoOf(server);
    if (info === null || row.get('run-id') !== info.run_id || row.get('health') !== 'up') return false;
    if (row.get('role') !== 'master') return info.master_link_status === 'up';
    const online = Object.values(info).filter((value) => value.includes('state=online'));
    return info.role === 'master' && online.length === Number(info.connected_slaves);
  }
}

function zoneName({ host }: Place): string {
  return `z${host.split('.').at(-1)}`;
}

export async function startAll(nodes: readonly Node[]): Promise<void> {
  await Promise.all(nodes.map((node) => node.start()));
}

export async function killAll(nodes: readonly Node[]): Promise<void> {
  await Promise.all(nodes.map((node) => node.kill()));
}

/** The numbers from 1 to `count`. */
export function upTo(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i + 1);
}
