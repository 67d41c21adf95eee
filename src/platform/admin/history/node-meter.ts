/**
 * NodeMeter: turns the scrapes of one node into its figures. A proxy with workers has the sums of their rates, and the
 * shares of its busiest worker.
 */
import type { NodeRecord } from '../clusters/records';
import { less, maxOf, ratioOf, sumOf, times, type Measured } from './arithmetic';
import type { Figures, Metric } from './metrics';
import { percentilesOf, QUANTILES, type Buckets } from './percentiles';
import { Rates } from './rates';
import type { Presence, SampleName, Scraped } from './scraped';

/** Figures while they are computed. */
export type Draft = Partial<Record<Metric, Measured>>;

export interface NodeMeasurement {
  readonly node: NodeRecord;
  readonly presence: Presence;
  readonly scraped: Scraped;
  readonly figures: Figures;
  /** A data node has these rates per second: reads that found their key, all reads, and bytes of the replication stream. */
  readonly hits?: Measured;
  readonly lookups?: Measured;
  readonly streamBytes?: Measured;
  /** The commands per second that clients send to a data node without a proxy. */
  readonly unproxiedRequests?: Measured;
  /** A proxy has these for each process: its latencies, and the commands per second that it sent to each group. */
  readonly histograms?: readonly Buckets[];
  readonly groupRequests?: readonly ReadonlyMap<number, number>[];
}

interface Process {
  readonly scraped: Scraped;
  readonly rates: Rates;
}

type Details = Omit<NodeMeasurement, 'node' | 'presence' | 'scraped' | 'figures'> & { readonly draft: Draft };

export class NodeMeter {
  private rates = new Map<string, Rates>();

  /** `startMs` is the start of the round, on the monotonic clock. */
  measure(node: NodeRecord, scraped: Scraped, startMs: number): NodeMeasurement {
    const { presence } = scraped;
    if (presence !== 'up') return { node, presence, scraped, figures: {} };
    const processes = Array.from(scraped.processes(), ([worker, own]) => ({
      worker,
      scraped: own,
      rates: (this.rates.get(worker) ?? new Rates()).advance(own, startMs),
    }));
    this.rates = new Map(processes.map(({ worker, rates }) => [worker, rates]));
    const { draft, ...details }: Details =
      node.kind === 'server' ? ofServer(processes[0]) : node.kind === 'proxy' ? ofProxy(processes) : { draft: {} };
    draft.cpuShare = maxOf(processes.map((each) => rateOf(each, 'process_cpu_seconds_total')));
    draft.gcShare = maxOf(processes.map((each) => rateOf(each, 'nodejs_gc_duration_seconds_sum')));
    return { node, presence, scraped, figures: figuresOf(draft), ...details };
  }
}

export function figuresOf(draft: Draft): Figures {
  const figures: Partial<Record<Metric, number>> = {};
  for (const metric of Object.keys(draft) as Metric[]) if (draft[metric] !== undefined) figures[metric] = draft[metric];
  return figures;
}

function rateOf({ rates, scraped }: Process, name: SampleName): Measured {
  return rates.of(name, scraped.sum(name));
}

function ofServer(server: Process): Details {
  const { scraped } = server;
  const hits = rateOf(server, 'redis_keyspace_hits_total');
  const misses = rateOf(server, 'redis_keyspace_misses_total');
  const lookups = hits === undefined || misses === undefined ? undefined : hits + misses;
  const draft: Draft = {
    requests: rateOf(server, 'redis_commands_processed_total'),
    errors: rateOf(server, 'redis_total_error_replies'),
    evictions: rateOf(server, 'redis_evicted_keys_total'),
    slowCommands: times(slowCommandsOf(server), 60),
    usedBytes: scraped.sum('redis_memory_used_dataset_bytes'),
    limitBytes: scraped.sum('redis_memory_max_bytes'),
    keys: scraped.sum('redis_db_keys') ?? 0,
    hitShare: ratioOf(hits, lookups),
    connections: scraped.sum('redis_connected_clients'),
    receivedBytes: rateOf(server, 'redis_net_input_bytes_total'),
    sentBytes: rateOf(server, 'redis_net_output_bytes_total'),
  };
  if (scraped.sum('slotcache_server_compression_cpu_seconds_total')) {
    draft.savedBytes = scraped.sum('slotcache_server_compression_saved_bytes');
    draft.compressionShare = rateOf(server, 'slotcache_server_compression_cpu_seconds_total');
  }
  // A data node exports the percentiles of its last minute, and 0 if it had no command.
  for (const [metric, quantile] of draft.requests === 0 ? [] : QUANTILES) {
    const seconds = scraped.sum('slotcache_server_command_latency_seconds', { quantile: String(quantile) });
    draft[metric] = times(seconds || undefined, 1000);
  }
  const unproxiedRequests = rateOf(server, 'slotcache_server_direct_commands_total');
  return { draft, unproxiedRequests, hits, lookups, streamBytes: rateOf(server, 'redis_master_repl_offset') };
}

/** The ids of the slow log go on after SLOWLOG RESET, but an empty log shows none. */
function slowCommandsOf({ rates, scraped }: Process): Measured {
  const length = scraped.sum('redis_slowlog_length');
  const count = length === 0 ? 0 : sumOf([scraped.sum('redis_slowlog_last_id'), length && 1]);
  const rate = rates.of('slow', count);
  return rates.previous('slow') === 0 ? ratioOf(length, rates.seconds) : rate;
}

function ofProxy(workers: readonly Process[]): Details {
  const commands = (result: string): Measured[] =>
    workers.map(({ rates, scraped }) =>
      rates.of(result, scraped.sum('slotcache_proxy_commands_total', { result }) ?? 0),
    );
  const [successes, errors] = [sumOf(commands('ok')), sumOf(commands('err'))];
  const by = (name: SampleName, label: string): Buckets[] =>
    workers.map(({ rates, scraped }) => rates.by(scraped, name, label));
  const histograms = by('slotcache_proxy_commands_by_duration_total', 'seconds');
  const draft: Draft = {
    requests: successes === undefined ? undefined : successes + (errors ?? 0),
    errors,
    connections: sumOf(workers.map(({ scraped }) => scraped.sum('slotcache_proxy_connections_active'))),
    receivedBytes: sumOf(workers.map((each) => rateOf(each, 'slotcache_proxy_net_input_bytes_total'))),
    sentBytes: sumOf(workers.map((each) => rateOf(each, 'slotcache_proxy_net_output_bytes_total'))),
    ...percentilesOf(histograms),
  };
  return { draft, histograms, groupRequests: by('slotcache_proxy_backend_duration_seconds_count', 'group') };
}

/** How far a replica is behind. Both offsets are from the master, so that they are of the same moment. */
export function lagOf(replica: NodeRecord, master: NodeMeasurement): { bytes: Measured; silentSeconds: Measured } {
  const { scraped } = master;
  const labels = { slave_ip: replica.address, slave_port: String(replica.port) };
  return {
    bytes: less(scraped.sum('redis_master_repl_offset'), scraped.sum('redis_connected_slave_offset_bytes', labels)),
    silentSeconds: scraped.sum('redis_connected_slave_lag_seconds', labels),
  };
}
