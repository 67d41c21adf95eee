/**
 * The metrics of a proxy.
 */
import { commands, replyName } from '../../commands';
import { Histogram, type MetricsSource, type Sample } from '../../metrics';
import type { ProxyNode } from '../proxy-node';

/** Must be called before the node starts: only then does it time commands. */
export function proxyMetrics(node: ProxyNode): MetricsSource {
  const durations = (node.durations ??= new Histogram());
  return {
    isReady: () => node.mayServe && node.router.view.groups.length > 0,
    samples: () => samplesOf(node),
    latency: { name: 'slotcache_proxy_command_latency_seconds', read: () => durations },
  };
}

function* samplesOf({ backends, parkedSessions, router, sessions, settings, statistics }: ProxyNode): Iterable<Sample> {
  yield ['slotcache_proxy_connections_active', sessions.size];
  yield ['slotcache_proxy_connections_max', settings.values['maxclients']];
  yield ['slotcache_proxy_connections_total', statistics.connectionsReceived];
  yield ['slotcache_proxy_connections_rejected_total', statistics.connectionsRejected];
  yield ['slotcache_proxy_inflight_requests', [...sessions.values()].reduce((sum, { owed }) => sum + owed, 0)];
  yield ['slotcache_proxy_held_sessions', parkedSessions.sessionCount];
  yield ['slotcache_proxy_route_version', router.view.version];
  for (const spec of commands.all.filter(({ id }) => statistics.calls[id] > 0)) {
    yield ['slotcache_proxy_commands_total', statistics.calls[spec.id], { cmd: replyName(spec) }];
  }
  for (const [err, count] of statistics.errors.byCode) yield ['slotcache_proxy_errors_total', count, { err }];
  for (const { id, protocol, state, losses } of backends.all) {
    yield ['slotcache_proxy_backend_up', state === 'open', { addr: id, resp: protocol }];
    yield ['slotcache_proxy_backend_errors_total', losses, { addr: id, resp: protocol }];
  }
}
