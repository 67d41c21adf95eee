/**
 * Fleet: 100 copies of the model cluster on 60 hosts in 3 zones. It writes the state of a cache-admin, and then acts as
 * the agents of all hosts. No node exists, and nothing listens on their addresses.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { hashOf } from '../src/platform/admin/access/secrets';
import { freePortsOf } from '../src/platform/admin/clusters/ports';
import { CLUSTERS, endpointOf, type ClusterRecord, type NodeRecord } from '../src/platform/admin/clusters/records';
import { History } from '../src/platform/admin/history/history';
import { HOSTS, type HostRecord } from '../src/platform/admin/hosts/records';
import { adminSettings } from '../src/platform/admin/settings';
import { Store } from '../src/platform/admin/store';
import { PLANS, TASKS } from '../src/platform/admin/tasks/engine';
import { AGENT_PATHS, POLL_MS, type HostReport, type PollAnswer, type PollRequest } from '../src/platform/agent';
import { AdminClient } from '../src/platform/agent/admin-client';
import { realWorld, VERSION } from '../src/base';
import { animated, HOST_BYTES, MAXMEMORY_BYTES, MODEL_NAME, type Model, type Moment } from './fleet-model';

const ZONES = ['a', 'b', 'c'];
/** In each zone. Proxies and load balancers must not share a host with data nodes. */
const [FRONT_HOSTS, BACK_HOSTS] = [5, 15];
const FIRST_EPHEMERAL_PORT = 32_768;
const NAMES = ['cart', 'feed', 'geo', 'login', 'orders', 'prices', 'quota', 'search', 'sessions', 'stock'].flatMap(
  (name) => Array.from({ length: 10 }, (_, i) => `${name}-${i + 1}`),
);
const DOWN = new Set(['cart-3-proxy-1', 'orders-2-server-2', 'search-7-config-1']);
const FULL = new Set(['feed-4', 'sessions-1']);
const DOWN_TEXT = 'slotcache_node_up 0\nslotcache_node_restarts_total 5\n';
const HOUR_MS = 3_600_000;

interface Node extends NodeRecord {
  /** The index of its cluster. */
  readonly cluster: number;
  readonly text: (moment: Moment) => string;
}

export class Fleet {
  readonly hosts: HostRecord[] = ZONES.flatMap((zone, z) =>
    Array.from({ length: FRONT_HOSTS + BACK_HOSTS }, (_, i) => {
      const name = `${zone}${String(i + 1).padStart(2, '0')}`;
      const access = { tokenHash: '', keyHash: hashOf(name), tokenExpiresAtMs: 0 };
      return {
        name,
        zone,
        business: 'shared',
        address: `127.23.${z + 1}.${i + 1}`,
        port: 6398,
        isCordoned: false,
        ...access,
      };
    }),
  );
  readonly clusters: ClusterRecord[] = [];
  readonly nodes: Node[] = [];
  /** Of the last scrape of each host. */
  readonly scrapeBytes = new Map<string, number>();
  private isStopped = false;

  constructor(private readonly model: Model) {}

  /** Writes the records, a finished task for each cluster, and an hour of history. */
  async seed(directory: string): Promise<void> {
    const world = realWorld();
    writeFileSync(join(directory, 'state.log'), this.model.state);
    const store = new Store(world.files, directory, console.error);
    const [[original], [plan], [task]] = [store.all(CLUSTERS), store.all(PLANS), store.all(TASKS)];
    store.commit(
      ...store.all(HOSTS).map(({ name }) => HOSTS.delete(name)),
      CLUSTERS.delete(MODEL_NAME),
      PLANS.delete(plan.id),
      TASKS.delete(task.id),
      ...this.hosts.map((host) => HOSTS.put(host.name, host)),
      ...NAMES.flatMap((name, i) => {
        const id = hashOf(name).slice(0, plan.id.length);
        const agoMs = (NAMES.length + 1 - i) * HOUR_MS;
        const times = { createdAtMs: task.createdAtMs - agoMs, endedAtMs: task.endedAtMs - agoMs };
        return [
          CLUSTERS.put(name, this.addCluster({ ...original, createdAtMs: times.createdAtMs }, i)),
          PLANS.put(id, { ...renamed(plan, name), id }),
          TASKS.put(id, { ...task, ...times, id, cluster: name }),
        ];
      }),
    );
    const settings = { ...adminSettings().values, dir: directory };
    const history = new History({ world, settings, store });
    for (let agoMs = HOUR_MS; agoMs > 0; agoMs -= settings['scrape-interval-ms']) {
      for (const [i, cluster] of this.clusters.entries()) {
        const [before, { fill, requests }] = [momentOf(i, agoMs + 1000), momentOf(i, agoMs)];
        const figures = { requests: requests - before.requests, tp999Ms: 1.3, usedBytes: 2 * fill * MAXMEMORY_BYTES };
        history.add({ kind: 'cluster', name: NAMES[i] }, cluster, figures, world.clock.monotonicMs() - agoMs);
      }
    }
    await history.save();
    store.close();
  }

  /** The agents poll until `stop`. */
  start(adminUrl: string): void {
    for (const [i, host] of this.hosts.entries()) void this.runAgent(adminUrl, host, i);
  }

  stop(): void {
    this.isStopped = true;
  }

  private addCluster(original: ClusterRecord, index: number): ClusterRecord {
    const cluster = renamed(original, NAMES[index]);
    const nodes: NodeRecord[] = [];
    for (const node of cluster.nodes) nodes.push(this.placed(node, index, [...this.nodes, ...nodes]));
    for (const [i, node] of nodes.entries()) {
      let text = this.model.texts[original.nodes[i].id].replaceAll(`${MODEL_NAME}-`, `${NAMES[index]}-`);
      for (const spell of [endpointOf, ({ address, port }: NodeRecord) => `${address}",slave_port="${port}`])
        for (const [j, peer] of nodes.entries()) text = text.replaceAll(spell(original.nodes[j]), spell(peer));
      this.nodes.push({ ...node, cluster: index, text: DOWN.has(node.id) ? () => DOWN_TEXT : animated(text) });
    }
    this.clusters.push({ ...cluster, nodes });
    return this.clusters[index];
  }

  /** The hosts of a zone take turns. Each cluster has the zones of the model, rotated. */
  private placed(node: NodeRecord, rotation: number, others: readonly NodeRecord[]): NodeRecord {
    const zone = ZONES[(ZONES.indexOf(node.zone) + rotation) % ZONES.length];
    const isFront = node.kind === 'proxy' || node.kind === 'balancer';
    const rivals = others.filter((other) => other.zone === zone && other.kind === node.kind);
    const hosts = this.hosts.filter((host) => host.zone === zone).filter((_, i) => i < FRONT_HOSTS === isFront);
    const { address, name } = hosts[rivals.length % hosts.length];
    const used = new Set(rivals.filter(({ host }) => host === name).map(({ port }) => port));
    const [port] = freePortsOf(adminSettings().values['first-port'], node.kind, used, FIRST_EPHEMERAL_PORT);
    return { ...node, zone, host: name, address, port };
  }

  private async runAgent(adminUrl: string, host: HostRecord, index: number): Promise<void> {
    const client = await AdminClient.open(adminUrl, null);
    const nodes = this.nodes.filter((node) => node.host === host.name);
    const ownText = animated(this.model.texts['']);
    const servers = nodes.filter(({ kind }) => kind === 'server');
    const moment = (): Moment => {
      const dataBytes = servers.reduce((sum, { cluster }) => sum + momentOf(cluster).fill * MAXMEMORY_BYTES, 0);
      return { ...momentOf(index), fill: (dataBytes + nodes.length * 1e8) / HOST_BYTES };
    };
    const working = new Set<string>();
    const scrape = async (id: string): Promise<void> => {
      working.add(id);
      const texts = [['', ownText(moment())], ...nodes.map((node) => [node.id, node.text(momentOf(node.cluster))])];
      this.scrapeBytes.set(
        host.name,
        texts.reduce((sum, [, text]) => sum + text.length, 0),
      );
      const outcome = { id, result: Object.fromEntries(texts) as unknown };
      await client.post(AGENT_PATHS.outcome, host.name, outcome).catch(() => undefined);
      working.delete(id);
    };
    for (let auditHead = ''; !this.isStopped;) {
      // An agent that has seen a later admin gets no copies of the records, which the bench does not measure.
      const request: PollRequest = {
        report: reportOf(host, nodes, moment()),
        working: [...working],
        auditHead,
        epoch: Number.MAX_SAFE_INTEGER,
        copies: [],
      };
      try {
        const answer = JSON.parse(await client.post(AGENT_PATHS.poll, host.name, request)) as PollAnswer;
        auditHead = answer.auditHead;
        for (const { command, id } of answer.commands) if (command.does === 'scrape') void scrape(id);
      } catch {
        // The bench checks that all hosts are ready.
        await sleep(POLL_MS, undefined, { ref: false });
      }
    }
    client.close();
  }
}

function renamed<Value>(value: Value, name: string): Value {
  return JSON.parse(JSON.stringify(value).replace(new RegExp(`\\b${MODEL_NAME}\\b`, 'g'), name)) as Value;
}

/** Each cluster has its own rate of requests, which swings by a third in some minutes. */
function momentOf(cluster: number, agoMs = 0): Moment {
  const uptimeSeconds = 86_400 + (performance.now() - agoMs) / 1000;
  const periodSeconds = 100 + 3 * cluster;
  const swing = Math.sin(uptimeSeconds / periodSeconds);
  const fill = FULL.has(NAMES[cluster]) ? 0.96 : 0.15 + ((cluster * 13) % 45) / 100;
  const rate = 500 + 300 * ((cluster * 37) % 100);
  return { uptimeSeconds, requests: rate * (uptimeSeconds + (periodSeconds * swing) / 3), fill: fill + 0.02 * swing };
}

function reportOf({ address, port }: HostRecord, nodes: readonly Node[], { fill }: Moment): HostReport {
  return {
    address,
    port,
    version: VERSION,
    releases: [],
    former: [],
    hasHaproxy: false,
    isSimulated: true,
    memoryBytes: HOST_BYTES,
    usedBytes: Math.round(fill * HOST_BYTES),
    firstEphemeralPort: FIRST_EPHEMERAL_PORT,
    cores: 16,
    cpuBusy: 0.1 + 0.1 * Math.random(),
    networkBusy: 0,
    nodes: nodes.map(({ id }, i) =>
      DOWN.has(id)
        ? { id, state: 'crashloop', pid: 0, restarts: 5, ends: [], residentBytes: 0 }
        : { id, state: 'running', pid: 1000 + i, restarts: 0, ends: [], residentBytes: 1e8 },
    ),
  };
}
