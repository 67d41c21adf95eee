/**
 * NodeScorer: scores one node in each round. Its parts are means of five minutes. What is down is of this round only.
 */
import { less, maxOf, ratioOf, times, type Measured } from '../history/arithmetic';
import type { HostMeasurement } from '../history/host-meter';
import { lagOf, type NodeMeasurement } from '../history/node-meter';
import { CACHE_PARTS, CAPS, type Cap, OTHER_PARTS, PROXY_PARTS, SERVER_PARTS } from './parts';
import { RecentEvents, RecentMeans } from './recent';
import type { Score } from './records';
import { scoreOf, UNKNOWN, type Values } from './scoring';

/** With fewer requests per second, a ratio or a percentile tells more about chance than about the node. */
const REQUESTS_MIN = 100;
const PROXY_REQUESTS_MIN = 10;
/** With fewer, the TP99 of a data node is that of the INFO commands of the config servers. */
const SERVER_REQUESTS_MIN = 500;
/** A data node serves at least so many requests per second. */
const CAPACITY_MIN = 50_000;
const CAPACITY_PER_PEAK = 1.5;
/** Converts the lag from bytes to time if the master writes less. */
const STREAM_BYTES_PER_SECOND_MIN = 1e6;
/** The lag that Node reports includes the interval of its measuring timer. */
const LOOP_TIMER_MS = 10;

export interface NodeContext {
  /** The start of the round, on the monotonic clock. */
  readonly nowMs: number;
  readonly wallMs: number;
  readonly host: HostMeasurement | undefined;
  /** The master of its group, and the wall time of the last failover, or 0. */
  readonly master: NodeMeasurement | undefined;
  readonly failedOverAtMs: number;
  readonly faults: readonly Cap[];
  /** A task is starting, restarting or removing it. */
  readonly isChanging: boolean;
  readonly isInCrashloop: boolean;
  /** The config servers or a load balancer reach it. */
  readonly isReached: boolean;
  /** The most requests per second that it served in the last week, without the last hour. */
  peakRequests(): number;
}

export class NodeScorer {
  private readonly means = new RecentMeans();
  private readonly incidents = new RecentEvents();
  private restarts: Measured;
  private failedOverAtMs = 0;

  score(measured: NodeMeasurement, context: NodeContext): Score {
    const { node, presence } = measured;
    const restarts = this.countIncidents(measured, context);
    if (presence === 'unseen' || (presence === 'silent' && context.isReached)) return UNKNOWN;
    const caps = [...capsOf(measured, context)];
    if (context.isChanging && caps.length > 0) return UNKNOWN;
    if (presence !== 'up') return scoreOf(node.id, {}, {}, caps);
    const recent = <Name extends string>(values: Values<Name>): Values<Name> => this.means.step(values, context.nowMs);
    if (node.kind === 'proxy') return scoreOf(node.id, PROXY_PARTS, { ...recent(ofProxy(measured)), restarts }, caps);
    if (node.kind !== 'server')
      return scoreOf(node.id, OTHER_PARTS, { ...recent({ cpu: measured.figures.cpuShare }), restarts }, caps);
    const values = { ...recent(ofServer(measured, context)), restarts };
    return isCache(measured) ? cacheScoreOf(node.id, values, caps) : scoreOf(node.id, SERVER_PARTS, values, caps);
  }

  private countIncidents({ scraped }: NodeMeasurement, { failedOverAtMs, nowMs, wallMs }: NodeContext): number {
    const restarts = scraped.sum('slotcache_node_restarts_total');
    this.incidents.add(nowMs, less(restarts, this.restarts) ?? 0);
    this.restarts = restarts ?? this.restarts;
    if (failedOverAtMs > this.failedOverAtMs) {
      this.incidents.add(nowMs - Math.max(0, wallMs - failedOverAtMs));
      this.failedOverAtMs = failedOverAtMs;
    }
    return this.incidents.countAt(nowMs);
  }
}

/** Evictions cost nothing while the hit ratio is good, or while too little is read to know it. */
function cacheScoreOf(id: string, values: Values<keyof typeof SERVER_PARTS>, caps: readonly Cap[]): Score {
  const { evictions = 0, hits = 1 } = values;
  const isTooSmall = evictions > 0 && hits < CACHE_PARTS.memory.good;
  const judged = isTooSmall ? { memory: hits } : { memory: 1, evictions: times(values.evictions, 0) };
  return scoreOf(id, CACHE_PARTS, { ...values, ...judged }, caps);
}

function isCache({ scraped }: NodeMeasurement): boolean {
  return scraped.label('redis_instance_info', 'maxmemory_policy') !== 'noeviction';
}

function* capsOf({ node: { host, id }, presence }: NodeMeasurement, context: NodeContext): Iterable<Cap> {
  if (presence === 'silent') yield CAPS.hostSilent(`the agent of ${host} does not answer for ${id}`);
  else yield* context.faults;
  if (context.isInCrashloop) yield CAPS.crashloop(`${id} has ended so often that its agent no longer starts it`);
}

function ofServer(measured: NodeMeasurement, context: NodeContext): Values<keyof typeof SERVER_PARTS> {
  const { figures, lookups = 0, scraped } = measured;
  const { requests = 0 } = figures;
  // The peak costs a read of the history, and matters only if the least capacity would lose points.
  const peak = requests > SERVER_PARTS.load.good * CAPACITY_MIN ? context.peakRequests() : 0;
  return {
    cpu: figures.cpuShare,
    memory: ratioOf(figures.usedBytes, figures.limitBytes),
    latencyMs: requests >= SERVER_REQUESTS_MIN ? figures.tp99Ms : undefined,
    load: ratioOf(figures.requests, Math.max(CAPACITY_MIN, CAPACITY_PER_PEAK * peak)),
    hostMemory: ratioOf(context.host?.figures.usedBytes, context.host?.figures.limitBytes),
    lagMs: lagMsOf(measured, context.master),
    connections: ratioOf(figures.connections, scraped.sum('redis_config_maxclients')),
    hits: isCache(measured) && lookups >= REQUESTS_MIN ? figures.hitShare : undefined,
    // A replica that serves reads misses what its master has evicted.
    evictions: (isCache(measured) ? (context.master ?? measured) : measured).figures.evictions,
    slowCommands: figures.slowCommands,
    network: context.host?.networkShare,
  };
}

/** The age of its last acknowledgement, or the time in which the master writes the missing bytes if that is longer. */
function lagMsOf({ node }: NodeMeasurement, master: NodeMeasurement | undefined): Measured {
  if (master === undefined) return undefined;
  if (master.node === node) return 0;
  const { bytes, silentSeconds } = lagOf(node, master);
  const bytesPerSecond = maxOf([master.streamBytes, STREAM_BYTES_PER_SECOND_MIN]);
  return times(maxOf([silentSeconds, ratioOf(bytes, bytesPerSecond)]), 1000);
}

function ofProxy({ figures, scraped }: NodeMeasurement): Values<keyof typeof PROXY_PARTS> {
  const { requests = 0 } = figures;
  const loopLags = scraped.all('nodejs_eventloop_lag_p99_seconds').map(({ value }) => 1000 * value);
  return {
    cpu: figures.cpuShare,
    latencyMs: requests >= PROXY_REQUESTS_MIN ? figures.tp999Ms : undefined,
    errors: ratioOf(figures.errors, Math.max(requests, REQUESTS_MIN)),
    // The first value of a process has the time that it took to load its code.
    loopLagMs: figures.requests === undefined ? undefined : less(maxOf(loopLags), LOOP_TIMER_MS),
    connections: ratioOf(figures.connections, scraped.sum('slotcache_proxy_connections_max')),
    gc: figures.gcShare,
  };
}
