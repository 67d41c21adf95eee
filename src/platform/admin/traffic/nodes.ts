/**
 * Asks the nodes of a cluster within a short time, so that one that hangs does not hold up the answers of the others.
 */
import { pause, within, type Timers } from '../../../base';
import type { Client } from '../../../net';
import { ConfigClient, logIn, plainOf, Problem, type NodeLogin, type Plain } from '../../../operations';
import type { CommandArgument } from '../../../resp';
import type { ClusterView } from '../../../slots';
import type { Call } from '../api/routes';
import { accessOf, sourceOf } from '../clusters/access';
import { endpointOf, nodesOf, type ClusterOutline, type ClusterRecord, type NodeRecord } from '../clusters/records';

const NODE_MS_MAX = 1000;
/** For INFO, a proxy itself waits up to a second for its data nodes. */
export const LONG_REPLY_MS_MAX = 2500;
/** This is long enough for an election. */
const CONFIGS_MS_MAX = 3500;
/** If a config server has not answered after this time, the next one is asked too. */
const NEXT_CONFIG_MS = 200;

export interface Gathered<Answer> {
  readonly answers: readonly { readonly node: NodeRecord; readonly answer: Answer }[];
  readonly missing: readonly string[];
}

/** How the nodes of a cluster are reached. */
export interface Reach {
  loginAt(node: NodeRecord): NodeLogin;
  /** Asks a proxy that cannot be reached at its own address. */
  readonly relay?: (proxy: NodeRecord, words: readonly CommandArgument[], limitMs: number) => Promise<unknown>;
  /** No answer may show these. */
  readonly secrets: readonly string[];
  /** The newest view that is known without asking. A cluster of the admin has its records instead. */
  readonly lastView?: ClusterView | null;
}

/** Finds the cluster that a request names. @throws Problem not-found */
export type NodesOf = (call: Omit<Call<'GET /clusters/{cluster}'>, 'input'>) => Nodes;

export function managedNodes(timers: Timers, cluster: ClusterRecord): Nodes {
  const secrets = [cluster.password, cluster.secret];
  return new Nodes(timers, cluster, { loginAt: (node) => sourceOf(accessOf(cluster, node)), secrets });
}

export class Nodes extends ConfigClient {
  private readonly ids: ReadonlyMap<string, string>;

  constructor(
    private readonly timers: Timers,
    readonly cluster: ClusterOutline,
    readonly reach: Reach,
  ) {
    super((words) => this.askConfigs(words));
    this.ids = new Map(cluster.nodes.map((node) => [endpointOf(node), node.id]));
  }

  /** Replaces each `host:port` of a node in a text by its id. */
  withIds(text: string): string {
    return text.replace(/[\d.]+:\d+/g, (address) => this.ids.get(address) ?? address);
  }

  /** Maps become objects. The strings of data nodes and proxies have one character per byte, because keys are bytes. */
  async ask(node: NodeRecord, words: readonly CommandArgument[], limitMs = NODE_MS_MAX): Promise<unknown> {
    if (node.kind === 'proxy' && this.reach.relay) return this.reach.relay(node, words, limitMs);
    const connecting = logIn(this.timers, this.reach.loginAt(node), { binary: node.kind !== 'config', limitMs });
    const asking = connecting.then((client) => client.command(...words));
    try {
      return plainOf(await within(this.timers, limitMs, node.id, asking));
    } finally {
      void connecting.then(
        (client) => client.close(),
        () => undefined,
      );
    }
  }

  /** Connects to the first proxy that answers. Strings come as bytes. @throws Problem unavailable (rejects) */
  async connectToProxy(): Promise<Client> {
    const { bound, spec } = this.cluster;
    // A proxy that is not bound is about to join or to leave.
    const rankOf = ({ id }: NodeRecord): number => (bound.includes(id) ? 0 : 1);
    const reasons: string[] = [];
    for (const proxy of nodesOf(this.cluster, 'proxy').sort((a, b) => rankOf(a) - rankOf(b))) {
      try {
        return await logIn(this.timers, this.reach.loginAt(proxy), { binary: true, limitMs: LONG_REPLY_MS_MAX });
      } catch (error) {
        reasons.push((error as Error).message);
      }
    }
    throw new Problem('unavailable', `no proxy of ${spec.name} answers: ${reasons.join('; ') || 'none is known yet'}`);
  }

  /** A node is missing if it does not answer, replies with an error, or if `read` throws for its reply. */
  async gather<Answer>(
    nodes: readonly NodeRecord[],
    words: readonly CommandArgument[],
    read: (reply: unknown) => Answer,
    limitMs = NODE_MS_MAX,
  ): Promise<Gathered<Answer>> {
    const results = await Promise.allSettled(
      nodes.map(async (node) => ({ node, answer: read(await this.ask(node, words, limitMs)) })),
    );
    return {
      answers: results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : [])),
      missing: nodes.filter((_, i) => results[i].status === 'rejected').map(({ id }) => id),
    };
  }

  /** Resolves with the first reply of a config server. @throws Problem unavailable (rejects) */
  private async askConfigs(words: readonly string[]): Promise<Plain> {
    const ended = new AbortController();
    const attempts = nodesOf(this.cluster, 'config').map(async (node, i) => {
      if (i > 0) await pause(this.timers, i * NEXT_CONFIG_MS, ended.signal);
      return this.ask(node, words, CONFIGS_MS_MAX) as Promise<Plain>;
    });
    try {
      return await Promise.any(attempts);
    } catch (error) {
      const reasons = (error as AggregateError).errors.map(({ message }: Error) => message).join('; ');
      throw new Problem(
        'unavailable',
        `no config server of ${this.cluster.spec.name} can answer${reasons && `: ${reasons}`}`,
      );
    } finally {
      ended.abort();
    }
  }

  override async view(): Promise<ClusterView> {
    // While the config servers are down, the console lists none of them.
    const { lastView } = this.reach;
    return lastView && nodesOf(this.cluster, 'config').length === 0 ? lastView : super.view();
  }

  /** Null if it takes longer than a node may take. */
  viewInTime(): Promise<ClusterView | null> {
    return within(this.timers, NODE_MS_MAX, 'the config servers', this.view()).catch(() => null);
  }

  mastersOf(view: ClusterView, groups: readonly number[]): NodeRecord[] {
    return nodesOf(this.cluster, 'server').filter(
      (node) => groups.includes(node.group) && view.group(node.group)?.master?.id === endpointOf(node),
    );
  }
}
