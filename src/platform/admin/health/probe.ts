/**
 * Probe: tries one cluster as its application does. It logs in with the application's password through each entrance,
 * and sends a write to each group.
 *
 * The write is a SETRANGE of no bytes. It passes every check that a write must pass (rights, route, lease, disk, replicas,
 * memory), but creates no key and is neither a hit nor a miss. So it leaves nothing behind, whenever the admin ends. The
 * names of the keys are new each time, so that none looks hot.
 */
import { CacheError, closing, MINUTE_MS, within, type World } from '../../../base';
import type { CommandArgument } from '../../../resp';
import type { ClusterView } from '../../../slots';
import { accessOf, applicationAccessOf, connectWith, type Access } from '../clusters/access';
import { Control } from '../clusters/control';
import { keysOf } from '../clusters/probe-keys';
import { entrancesOf, nodesOf, type ClusterRecord, type NodeRecord } from '../clusters/records';
import type { Scraped } from '../history/scraped';
import { CAPS, type Cap } from './parts';

const ANSWER_MS_MAX = 4000;
const VIEW_KEPT_MS = MINUTE_MS;
/** Fewer failures in a row may be a failover or a restart. */
const FAILURES_MIN = 3;
/** The advice for an error, if the log of the node is not the place to look. */
const ADVICE = [
  [/^OOM/, CAPS.memoryFull('').advice],
  [/^WRONGPASS/, 'Check the user default in `users list`, or make a new URL with `clusters rotate-password`.'],
  [/certificate/, 'Check the certificates in `certificates show`.'],
] as const;

interface ProbeResult {
  readonly node: string;
  /** Why the last attempt has failed, or null. */
  readonly failure: string | null;
  readonly failuresInRow: number;
}

export class Probe {
  results: readonly ProbeResult[] = [];
  private isRunning = false;
  private count = 0;
  /** Whether the rules of the application's user refuse the write. Trying it again would fill ACL LOG. */
  private isUserLimited = false;
  private known: { view: ClusterView; generation: number; atMs: number } | null = null;

  constructor(private readonly world: Pick<World, 'clock' | 'timers'>) {}

  /** Never rejects. It does nothing while the attempt before still waits. */
  async run(cluster: ClusterRecord, nodes: readonly NodeRecord[]): Promise<void> {
    if (this.isRunning) return;
    this.isRunning = true;
    const commands = nodes.length === 0 ? [] : await this.commandsFor(cluster);
    const resultOf = async (node: NodeRecord): Promise<ProbeResult> => {
      const failure = await this.write(cluster, node, commands).catch((error: Error) =>
        error.message.slice(0, 200).replaceAll('`', "'"),
      );
      const before = this.results.find((each) => each.node === node.id)?.failuresInRow ?? 0;
      return { node: node.id, failure, failuresInRow: failure === null ? 0 : before + 1 };
    };
    this.results = await Promise.all(nodes.map(resultOf));
    this.isRunning = false;
  }

  caps(): Cap[] {
    const failing = this.results.filter(({ failuresInRow }) => failuresInRow >= FAILURES_MIN);
    const cap = failing.length === this.results.length ? CAPS.clientsFail : CAPS.someClientsFail;
    return failing.map(({ failure, node }) => {
      const general = cap(`a client cannot write through ${node}: ${failure}`);
      return { ...general, advice: ADVICE.find(([error]) => error.test(failure!))?.[1] ?? general.advice };
    });
  }

  private async commandsFor(cluster: ClusterRecord): Promise<CommandArgument[][]> {
    const prefix = `__probe:${this.count++}:`;
    const view = await this.viewOf(cluster);
    const keys = view === null ? [] : keysOf(view, prefix, 1).sort((a, b) => a.database - b.database);
    return (keys.length > 0 ? keys : [{ database: 0, key: prefix }]).flatMap(({ database, key }) => [
      ...(database === 0 ? [] : [['SELECT', database]]),
      ['SETRANGE', key, 0, ''],
    ]);
  }

  /** Clients need no config server, so an old view must do if none answers. */
  private async viewOf(cluster: ClusterRecord): Promise<ClusterView | null> {
    const { generation } = cluster;
    const atMs = this.world.clock.monotonicMs();
    if (this.known === null || this.known.generation !== generation || atMs - this.known.atMs >= VIEW_KEPT_MS) {
      const view = await new Control(this.world.timers, cluster).view().catch(() => this.known?.view);
      if (view !== undefined) this.known = { view, generation, atMs };
    }
    return this.known?.view ?? null;
  }

  /** An operator may limit the user of the URL, or switch it off. That is no outage, so the admin's user writes then. */
  private async write(cluster: ClusterRecord, node: NodeRecord, commands: CommandArgument[][]): Promise<null> {
    const isUrlOff = cluster.isUrlOff === true;
    let errors = isUrlOff
      ? []
      : await this.send(applicationAccessOf(cluster, node), this.isUserLimited ? [] : commands);
    this.isUserLimited ||= errors.some(({ message }) => message.startsWith('NOPERM'));
    if (isUrlOff || this.isUserLimited) errors = await this.send(accessOf(cluster, node), commands);
    // The source of an import may answer, and it may be a replica, or allow only some keys and databases.
    const isImporting = nodesOf(cluster, 'mirror').length > 0;
    for (const error of errors) if (!(isImporting && /^(READONLY|NOPERM|ERR)\b/.test(error.message))) throw error;
    return null;
  }

  /** Logs in, and resolves with the error replies to the commands. */
  private async send(access: Access, commands: CommandArgument[][]): Promise<CacheError[]> {
    const { timers } = this.world;
    using client = closing(await connectWith(timers, access, { limitMs: ANSWER_MS_MAX, protocol: 2 }));
    const replies = await within(timers, ANSWER_MS_MAX, 'a group', client.pipeline(commands));
    return replies.filter((reply) => reply instanceof CacheError);
  }
}

/** The entrances, and each proxy that gets clients from them: through a load balancer, a bad one is met only by chance. */
export function probedNodesOf(cluster: ClusterRecord, scrapedOf: (node: string) => Scraped): NodeRecord[] {
  const entrances = entrancesOf(cluster);
  const balancers = entrances.filter(({ kind }) => kind === 'balancer').map(({ id }) => scrapedOf(id));
  const isInService = ({ id }: NodeRecord): boolean =>
    balancers.some((scraped) => scraped.sum('haproxy_server_status', { server: id, state: 'UP' }) === 1);
  return [...entrances, ...nodesOf(cluster, 'proxy').filter(isInService)];
}
