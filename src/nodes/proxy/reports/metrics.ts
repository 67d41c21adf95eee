import { sum } from '../../../base';
import { commands, replyName } from '../../../commands';
import { accountSamples, type Fields, type MetricsSource } from '../../../parts/metrics';
import type { MetricName, Sample, ShortName } from '../../../parts/prometheus';
import { usageSamples } from '../../../parts/sessions';
import { certificateSamples } from '../../../parts/views';
import { tenantSamples } from '../gateway/tenants/reports';
import type { ProxyNode } from '../proxy-node';
import { COMMAND_CLASSES, Durations } from './durations';
import { Readiness } from './readiness';
import { usageOf } from './usage';

const PREFIX = 'slotcache_proxy_';
type ProxySample = Sample<ShortName<typeof PREFIX>>;
type HistogramName = 'command_duration_seconds' | 'backend_duration_seconds';

/** The bounds of the buckets go from 64 µs to 4 s. */
const BUCKET_MICROSECONDS = Array.from({ length: 17 }, (_, i) => 64 * 2 ** i);

/** Makes the metrics of a proxy. Must be called before the node starts: only then does it time commands. */
export function proxyMetrics(node: ProxyNode): MetricsSource {
  const durations = (node.statistics.durations ??= new Map<number, readonly Durations[]>());
  const all = (): ProxySample[] => [
    ...clientSamples(node),
    ...serverSamples(node),
    ...readSamples(node),
    ...tenantSamples(node),
    ...durationSamples(durations),
  ];
  const readiness = new Readiness(node);
  return {
    isReady: () => readiness.check(),
    isDraining: () => node.drain.isLeaving,
    samples: () => [
      ...all().map(([name, value, labels = {}]) => [PREFIX + name, value, labels] as const),
      ...accountSamples(node.memory.account),
      ...usageSamples(usageOf(node), false),
      ...certificateSamples(node.serverSockets),
    ],
    latency: {
      name: `${PREFIX}command_latency_seconds` satisfies MetricName,
      read: () => Durations.sumOf([...durations.values()].flat()).histogram,
    },
  };
}

function* clientSamples(node: ProxyNode): Iterable<ProxySample> {
  const { broker, parkedSessions, sessions, settings, statistics } = node;
  yield ['connections_active', sessions.size];
  yield ['connections_max', settings.values['maxclients']];
  yield ['connections_total', statistics.connectionsReceived];
  for (const [reason, count] of Object.entries(statistics.rejections))
    yield ['connections_rejected_total', count, { reason }];
  yield ['net_input_bytes_total', statistics.inputBytes];
  yield ['net_output_bytes_total', statistics.outputBytes];
  yield ['inflight_requests', sum([...sessions.values()], ({ owed }) => owed)];
  yield ['held_sessions', parkedSessions.sessionCount];
  yield ['slot_blocked_requests', parkedSessions.sessionCount];
  yield ['worker_threads', settings.values['workers'] || 1];
  yield ['eventloop_utilization_ratio', statistics.busyRate.perSecond / 1000];
  yield ['pubsub_gaps_total', broker.gaps];
  yield ['limit_rejected_total', statistics.outputLimitDisconnects, { rule: 'output' }];
  yield ['limit_rejected_total', statistics.queryLimitDisconnects, { rule: 'query' }];
  yield ['limit_rejected_total', statistics.evictedClients, { rule: 'memory' }];
  for (const spec of commands.all.filter(({ id }) => statistics.calls[id] > 0)) {
    yield ['commands_total', statistics.successesOf(spec.id), { cmd: replyName(spec), result: 'ok' }];
    yield ['commands_total', statistics.failedCalls[spec.id], { cmd: replyName(spec), result: 'err' }];
    yield ['commands_failed_total', statistics.failedCalls[spec.id], { cmd: replyName(spec) }];
  }
  for (const [err, count] of statistics.errors.byCode) yield ['errors_total', count, { err }];
}

/** Samples with equal labels add up. */
function* serverSamples(node: ProxyNode): Iterable<ProxySample> {
  const { backends, controlPlane, pinned, router, startedMs, statistics, world } = node;
  yield ['route_version', router.view.version];
  if (controlPlane !== null)
    yield ['route_stale_seconds', (world.clock.monotonicMs() - (controlPlane.viewConfirmedMs ?? startedMs)) / 1000];
  for (const { failedConnects, group, id, isShared, losses, member, protocol, state } of backends.all) {
    // No client has needed it.
    if (state === 'idle' && losses === 0) continue;
    yield ['backend_connections', state === 'open', { group: group.id, role: member.role }];
    // Other lanes come and go, and a counter must not fall.
    if (!isShared) continue;
    const labels = { group: group.id, addr: id, resp: protocol };
    yield ['backend_up', state === 'open', labels];
    yield ['backend_errors_total', losses, { ...labels, kind: 'lost' }];
    yield ['backend_errors_total', failedConnects, { ...labels, kind: 'connect' }];
  }
  for (const { group } of pinned.all) yield ['backend_connections', 1, { group: group.id, role: 'pinned' }];
  for (const [reason, count] of Object.entries(statistics.retries)) yield ['retries_total', count, { reason }];
  for (const [outcome, count] of Object.entries(statistics.interruptedWrites))
    yield ['interrupted_writes_total', count, { outcome }];
}

function* readSamples({ load, localCache, settings, statistics }: ProxyNode): Iterable<ProxySample> {
  for (const [place, roles] of Object.entries(statistics.readRoutes)) {
    for (const [role, count] of Object.entries(roles))
      yield ['read_route_total', count, { target: `${place}_${role}` }];
  }
  const hot = load.hotKeyRates(settings.values['hot-key-rate'], settings.values['metrics-show-keys']);
  yield ['hot_keys', hot.length];
  for (const [key, rate] of hot) yield ['hot_key_qps', rate, { key }];
  for (const name of ['hits', 'misses', 'evictions', 'invalidations'] as const)
    yield [`local_cache_${name}_total`, localCache.counts[name]];
  yield ['local_cache_stale_reads_total', localCache.staleReads];
  yield ['local_cache_entries', localCache.entries.length];
  yield ['local_cache_bytes', localCache.bytes];
}

function* durationSamples(byGroup: ReadonlyMap<number, readonly Durations[]>): Iterable<ProxySample> {
  for (const [i, name] of COMMAND_CLASSES.entries()) {
    const all = Durations.sumOf(Array.from(byGroup.values(), (byClass) => byClass[i]));
    yield* histogramSamples('command_duration_seconds', all, { class: name });
  }
  // These buckets are finer, and not cumulative. They leave out `admin`, the class of the proxy's own commands.
  const ofClients = [...byGroup.values()].flatMap((byClass) =>
    byClass.filter((_, i) => COMMAND_CLASSES[i] !== 'admin'),
  );
  for (const [microseconds, count] of Durations.sumOf(ofClients).histogram.exported())
    yield ['commands_by_duration_total', count, { seconds: Number((microseconds / 1e6).toPrecision(4)) }];
  for (const [group, byClass] of byGroup)
    yield* histogramSamples('backend_duration_seconds', Durations.sumOf(byClass), { group });
}

function* histogramSamples(name: HistogramName, durations: Durations, labels: Fields): Iterable<ProxySample> {
  const { histogram, totalMs } = durations;
  for (const bound of BUCKET_MICROSECONDS)
    yield [`${name}_bucket`, histogram.countUpTo(bound), { ...labels, le: bound / 1e6 }];
  yield [`${name}_bucket`, histogram.count, { ...labels, le: '+Inf' }];
  yield [`${name}_count`, histogram.count, labels];
  yield [`${name}_sum`, totalMs / 1000, labels];
}
