/**
 * Fields of INFO that every kind of node has. Names, format and order are those of Redis 7.2, because
 * dashboards and exporters depend on them.
 *
 * Each function returns fields that are adjacent in Redis, so that a node can insert its own fields between them.
 */
import { DAY_MS, VERSION, type Clock, type World, type ProcessGauge } from '../../base';
import type { ErrorCounts } from './error-counts';
import { fixed, type Fields } from './info';
import type { TrafficStatistics } from './traffic';

/** Facts about a node that INFO shows. */
export interface NodeFacts {
  readonly world: Pick<World, 'clock' | 'isOfTestKit'>;
  readonly settings: { readonly values: { readonly port: number; readonly 'redis-version': string } };
  readonly processGauge: ProcessGauge;
  readonly runId: string;
  readonly mode?: 'standalone' | 'cluster';
  /** Start of the node, in ms of the monotonic clock. */
  readonly startedMs: number;
  readonly clock?: Clock;
}

/** The first fields of the section "server". */
export function serverFields({
  mode = 'standalone',
  world,
  clock = world.clock,
  settings,
  processGauge,
  runId,
  startedMs,
}: NodeFacts): Fields {
  const uptimeSeconds = Math.floor((world.clock.monotonicMs() - startedMs) / 1000);
  return {
    redis_version: settings.values['redis-version'],
    redis_git_sha1: '00000000',
    redis_git_dirty: 0,
    redis_build_id: 0,
    redis_mode: mode,
    os: processGauge.operatingSystem,
    arch_bits: processGauge.pointerBits,
    monotonic_clock: 'POSIX clock_gettime',
    multiplexing_api: 'libuv',
    atomicvar_api: 'none',
    gcc_version: '0.0.0',
    process_id: processGauge.id,
    process_supervised: world.isOfTestKit === true ? 'test-kit' : 'no',
    run_id: runId,
    tcp_port: settings.values.port,
    server_time_usec: Math.floor(clock.wallMs() * 1000),
    uptime_in_seconds: uptimeSeconds,
    uptime_in_days: Math.floor((uptimeSeconds * 1000) / DAY_MS),
  };
}

/** Bytes that the buffers of all clients use now. This visits each client. */
export function clientMemory(
  sessions: Iterable<{ readonly parser: { readonly memoryBytes: number }; readonly unsentBytes: number }>,
): { totalBytes: number; maxInputBytes: number; maxOutputBytes: number } {
  let totalBytes = 0;
  let maxInputBytes = 0;
  let maxOutputBytes = 0;
  for (const { parser, unsentBytes } of sessions) {
    const { memoryBytes } = parser;
    totalBytes += memoryBytes + unsentBytes;
    maxInputBytes = Math.max(maxInputBytes, memoryBytes);
    maxOutputBytes = Math.max(maxOutputBytes, unsentBytes);
  }
  return { totalBytes, maxInputBytes, maxOutputBytes };
}

/** The first fields of the section "stats". */
export function trafficFields(statistics: TrafficStatistics): Fields {
  return {
    total_connections_received: statistics.connectionsReceived,
    total_commands_processed: statistics.commands,
    instantaneous_ops_per_sec: Math.round(statistics.commandRate.perSecond),
    total_net_input_bytes: statistics.inputBytes,
    total_net_output_bytes: statistics.outputBytes,
  };
}

export function byteRateFields(statistics: TrafficStatistics): Fields {
  return {
    instantaneous_input_kbps: fixed(statistics.inputRate.perSecond / 1024),
    instantaneous_output_kbps: fixed(statistics.outputRate.perSecond / 1024),
  };
}

/** Both fields exist since Redis 7.4. */
export function limitFields(statistics: TrafficStatistics): Fields {
  return {
    client_query_buffer_limit_disconnections: statistics.queryLimitDisconnects,
    client_output_buffer_limit_disconnections: statistics.outputLimitDisconnects,
  };
}

export function turnFields(statistics: TrafficStatistics): Fields {
  return {
    eventloop_cycles: statistics.turns,
    eventloop_duration_sum: Math.round(statistics.busyMs * 1000),
  };
}

export function turnRateFields({ turnRate, busyRate }: TrafficStatistics): Fields {
  const { perSecond } = turnRate;
  return {
    instantaneous_eventloop_cycles_per_sec: Math.round(perSecond),
    instantaneous_eventloop_duration_usec: perSecond === 0 ? 0 : Math.round((busyRate.perSecond * 1000) / perSecond),
  };
}

/** The section "cpu". */
export function cpuFields({ processGauge }: NodeFacts): Fields {
  const { systemMicroseconds, userMicroseconds } = processGauge.cpu();
  const main = processGauge.mainThreadCpu();
  const fields: Fields = {
    used_cpu_sys: fixed(systemMicroseconds / 1e6, 6),
    used_cpu_user: fixed(userMicroseconds / 1e6, 6),
    used_cpu_sys_children: '0.000000',
    used_cpu_user_children: '0.000000',
  };
  if (main !== null) {
    fields.used_cpu_sys_main_thread = fixed(main.systemMicroseconds / 1e6, 6);
    fields.used_cpu_user_main_thread = fixed(main.userMicroseconds / 1e6, 6);
  }
  return fields;
}

/** The section "errorstats". */
export function errorFields({ byCode }: ErrorCounts): Fields {
  const codes = [...byCode.keys()].sort();
  return Object.fromEntries(codes.map((code) => [`errorstat_${code}`, `count=${byCode.get(code)}`]));
}

/** The first fields of the section "slotcache", which Redis does not have. */
export function ownFields({ processGauge }: NodeFacts, { longestTurnMs }: TrafficStatistics): Fields {
  const { heapUsedBytes, heapTotalBytes } = processGauge.heap();
  return {
    slotcache_version: VERSION,
    slotcache_node_version: processGauge.nodeVersion,
    slotcache_v8_heap_used: heapUsedBytes,
    slotcache_v8_heap_total: heapTotalBytes,
    slotcache_longest_pause_ms: fixed(longestTurnMs, 3),
  };
}
