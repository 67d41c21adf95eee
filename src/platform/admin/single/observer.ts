/**
 * Observer: keeps the picture of one cluster current, but only while somebody looks. Otherwise it has no timer and no connection.
 *
 * One loop asks the config servers, and another reads the INFO of the nodes for the charts. Neither waits for the other, and a
 * request waits for none but the first survey. So the console stays quick when a part of the cluster hangs.
 */
import { decodeUtf8, pause, SECOND_MS, sum, type World } from '../../../base';
import { addressText } from '../../../net';
import type { DualWriteFactsReply } from '../../../nodes/config';
import { Caller, type NodeLogin } from '../../../operations';
import { ClusterView } from '../../../slots';
import type { ClusterDescription } from '../clusters/handlers';
import { DATABASE_COUNT, nodesOf, type ClusterOutline, type NodeRecord } from '../clusters/records';
import { DEFAULT_SPEC } from '../clusters/spec';
import type { Topic } from '../console/events';
import type { ClusterHealthDetail } from '../health/records';
import { UNKNOWN } from '../health/scoring';
import { ClusterMeter, type ClusterMeasurement } from '../history/cluster-meter';
import { History } from '../history/history';
import { figuresOf } from '../history/node-meter';
import { Scraped } from '../history/scraped';
import { LONG_REPLY_MS_MAX, Nodes, type Reach } from '../traffic/nodes';
import { scrapedOf } from './info-samples';
import { nodeAt, readSurvey, surveyInOutage, surveyOfOne, type Survey } from './survey';

/** How `cachectl console` reaches its cluster. */
export interface SingleReach extends Reach {
  readonly configs: readonly (NodeLogin & { readonly name: string })[];
  /** Addresses that may lead to the cluster if no config server has answered yet. */
  readonly seeds: Readonly<Record<'server' | 'proxy', readonly string[]>>;
  /** Says what to do about a node that does not let the console in. */
  adviceOn(node: NodeRecord): string;
  /** What the machine knows while the config servers do not answer. */
  readonly outage?: string | undefined;
  /** The address of a server that is in no cluster. */
  readonly alone?: string;
}

export const SINGLE_NAME = 'cluster';
const ROUND_MS = SECOND_MS;
/** A large cluster is sampled less often. */
const ROUND_MS_PER_NODE = 10;
const LOOKED_AT_MS = 12_000;
const CONFIG_MS_MAX = 1500;
const SEEDS_MAX = 16;
const AFTER_REFUSAL_MS = 60_000;
const NO_VIEW =
  'No data node has told the groups either. Start the console with --survivor and --proxy, and with the password files of those nodes.';
const SILENT = new Scraped([{ name: 'up', labels: {}, value: 0 }]);

export class Observer {
  readonly history: History;
  private survey = surveyInOutage(null, [], '');
  private facts: DualWriteFactsReply | null = null;
  private reach: SingleReach;
  private measured: ClusterMeasurement | null = null;
  /** Why a node has not answered in the last round, by its id. */
  private failures = new Map<string, string>();
  /** A node that is asked too often with a wrong password reports a problem of the cluster. */
  private readonly refusals = new Map<string, { readonly error: Error; readonly untilMs: number }>();
  private readonly callers = new Map<string, Caller>();
  private lookedMs = 0;
  private first: Promise<void> | null = null;

  /** @param reachOf is called in each round, because passwords and certificates may change */
  constructor(
    private readonly world: World,
    private readonly reachOf: (facts: DualWriteFactsReply | null) => SingleReach,
    private readonly announce: (topic: Topic) => void,
  ) {
    this.reach = reachOf(null);
    this.history = new History({ world, settings: { 'scrape-interval-ms': ROUND_MS } });
  }

  /** Must be called for each request. */
  look(): Promise<void> {
    this.lookedMs = this.world.clock.monotonicMs();
    this.first ??= this.askConfigs().then(() => void this.run());
    return this.first;
  }

  /** The config servers are those that the user has named, because only those addresses surely work from here. */
  get nodes(): Nodes {
    const { outline, reach, survey } = this;
    const configs = reach.configs.map((login) => nodeAt('config', addressText(login)));
    const nodes = [
      ...outline.nodes.filter(({ kind }) => kind !== 'config'),
      ...(survey.outage === null ? configs : []),
    ];
    return new Nodes(this.world.timers, { ...outline, nodes }, { ...reach, lastView: survey.view });
  }

  /** Null until a config server or a data node has answered. */
  get clusterId(): string | null {
    return this.survey.view?.cluster || null;
  }

  get description(): ClusterDescription {
    const { outage, view: _view, ...survey } = this.survey;
    const answering = new Set(
      this.measured?.nodes.filter(({ presence }) => presence === 'up').map(({ node }) => node.id),
    );
    const nodes = survey.nodes.map((node) =>
      outage !== null && answering.has(node.id) ? { ...node, state: 'running' as const } : node,
    );
    const isUnexplained = ({ health, id }: (typeof nodes)[number]): boolean =>
      (this.failures.has(id) && this.refusals.has(id)) ||
      (health === 'up' && this.failures.has(id) && !survey.findings.some((finding) => finding.id === id));
    return {
      ...survey,
      ...this.outline,
      createdBy: '',
      task: null,
      entrances: nodesOf(survey, 'proxy').map(({ id }) => id),
      nodes,
      nodeCount: nodes.length,
      runningCount: nodes.filter(({ state }) => state === 'running').length,
      problems: (['server', 'proxy'] as const)
        .flatMap((kind) => nodes.filter((node) => node.kind === kind && isUnexplained(node)).slice(0, 2))
        .map(
          (node) =>
            `The console cannot ask ${node.id}, so its figures are missing: ${this.failures.get(node.id)!.replace(/\.?$/, '.')} ${this.reach.adviceOn(node)}`,
        ),
      risks: [],
    };
  }

  /** It has only figures. The findings take the place of the score. */
  get health(): ClusterHealthDetail {
    const { figures: now = {}, groups = [], nodes = [] } = this.measured ?? {};
    return {
      ...UNKNOWN,
      name: SINGLE_NAME,
      riskySinceMs: 0,
      recovery: [],
      weaknesses: [],
      exam: [],
      now,
      nodes: nodes.map(({ figures, node: { id, kind } }) => ({ ...UNKNOWN, id, kind, now: figures })),
      // INFO of a proxy does not count by group.
      groups: groups.map(({ figures, id, master }) => ({
        id,
        now: figuresOf({ ...figures, requests: master?.figures.requests }),
      })),
    };
  }

  private get outline(): ClusterOutline {
    const { nodes, view } = this.survey;
    const { length: groups } = view?.groups ?? [];
    const measured = this.measured?.groups ?? [];
    const policy = measured
      .find(({ master }) => master)
      ?.master!.scraped.label('redis_instance_info', 'maxmemory_policy');
    const spec = {
      ...DEFAULT_SPEC,
      name: SINGLE_NAME,
      groups,
      replicas: Math.max(1, ...(view?.groups ?? []).map(({ members }) => members.length)) - 1,
      proxies: nodesOf({ nodes }, 'proxy').length,
      maxmemory: sum(measured, ({ figures }) => figures.limitBytes ?? 0) / (groups || 1),
      settings: policy === undefined ? {} : { 'maxmemory-policy': policy },
      'database-count': this.facts?.masters.at(0)?.databases ?? DATABASE_COUNT,
    };
    return { spec, nodes, createdAtMs: 0, bound: nodes.filter(({ health }) => health === 'up').map(({ id }) => id) };
  }

  private async run(): Promise<void> {
    const { clock, timers } = this.world;
    const meter = new ClusterMeter();
    let isOver = false;
    const repeat = async (work: () => Promise<void>, topic: Topic): Promise<void> => {
      while (!isOver) {
        const rest = pause(timers, Math.max(ROUND_MS, ROUND_MS_PER_NODE * this.survey.nodes.length));
        await work();
        this.announce(topic);
        await rest;
        isOver ||= clock.monotonicMs() - this.lookedMs > LOOKED_AT_MS;
      }
    };
    await Promise.all([repeat(() => this.askConfigs(), 'clusters'), repeat(() => this.sample(meter), 'metrics')]);
    for (const id of this.callers.keys()) this.disconnect(id);
    this.first = this.measured = null;
  }

  private async askConfigs(): Promise<void> {
    if (this.reach.alone !== undefined) return void (this.survey = surveyOfOne(this.reach.alone));
    try {
      this.reach = this.reachOf(this.facts);
      const { control } = this.callerOf('', this.reach.configs, CONFIG_MS_MAX);
      this.survey = await readSurvey(control);
      this.facts ??= await control.read('DUALWRITE FACTS').catch(() => null);
      this.reach = this.reachOf(this.facts);
    } catch (error) {
      this.disconnect('');
      this.survey = await this.withoutConfigs(this.reach.outage ?? (error as Error).message);
    }
  }

  /** Each data node keeps the last view that it has got. */
  private async withoutConfigs(outage: string): Promise<Survey> {
    const { nodes, view } = this.survey;
    const seedsOf = (kind: 'server' | 'proxy') => this.reach.seeds[kind].map((id) => nodeAt(kind, id));
    const asked = view === null ? seedsOf('server') : nodesOf({ nodes }, 'server').slice(0, SEEDS_MAX);
    const { answers } = await this.nodes.gather(asked, ['SLOTCACHE', 'VIEW'], (text) =>
      ClusterView.parse(decodeUtf8(String(text))),
    );
    const newest = answers.reduce((best, { answer }) => (answer.version > (best?.version ?? -1) ? answer : best), view);
    return surveyInOutage(
      newest,
      view === null ? seedsOf('proxy') : nodes.filter(({ kind }) => kind !== 'server'),
      `${outage.replace(/\.?$/, '.')}${newest === null ? ` ${NO_VIEW}` : ''}`,
    );
  }

  private async sample(meter: ClusterMeter): Promise<void> {
    const { history, outline } = this;
    const startMs = this.world.clock.monotonicMs();
    const scraped = new Map<string, Scraped>();
    const failures = new Map<string, string>();
    const asking = outline.nodes
      .filter(({ kind }) => kind !== 'config')
      .map((node) =>
        this.infoOf(node).then(
          (text) => scraped.set(node.id, scrapedOf(text)),
          ({ message }: Error) => failures.set(node.id, message.replace(/^no config server.*?: .*?: /, '')),
        ),
      );
    await Promise.all(asking);
    for (const id of this.callers.keys()) if (id !== '' && !scraped.has(id)) this.disconnect(id);
    this.failures = failures;
    this.measured = meter.measure(outline, (id) => scraped.get(id) ?? SILENT, startMs);
    history.addCluster(outline, this.health, startMs);
    history.endRound(startMs);
  }

  /** `INFO all` would make a data node count its keys by size. */
  private async infoOf(node: NodeRecord): Promise<string> {
    const { reach, refusals } = this;
    const nowMs = this.world.clock.monotonicMs();
    const refusal = refusals.get(node.id);
    if (refusal !== undefined && nowMs < refusal.untilMs) throw refusal.error;
    refusals.delete(node.id);
    const ask = (words: string[]): Promise<unknown> =>
      node.kind === 'proxy' && reach.relay
        ? reach.relay(node, words, LONG_REPLY_MS_MAX)
        : this.callerOf(node.id, [{ ...reach.loginAt(node), name: node.id }], LONG_REPLY_MS_MAX).control.send(
            words,
            'always',
          );
    const texts = await Promise.all([ask(['INFO']), ask(['INFO', 'commandstats'])]).catch((error: Error) => {
      if (/WRONGPASS|NOAUTH/.test(error.message)) refusals.set(node.id, { error, untilMs: nowMs + AFTER_REFUSAL_MS });
      throw error;
    });
    return texts.join('\r\n');
  }

  /** Connections last from round to round, because a handshake of TLS costs a node more than INFO. */
  private callerOf(id: string, servers: SingleReach['configs'], timeoutMs: number): Caller {
    const { timers } = this.world;
    return this.callers.getOrInsertComputed(id, () => new Caller({ timers, servers, timeoutMs, asksOnce: true }));
  }

  private disconnect(id: string): void {
    this.callers.get(id)?.close();
    this.callers.delete(id);
  }
}
