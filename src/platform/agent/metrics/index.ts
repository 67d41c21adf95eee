/**
 * What an agent measures: its host, itself and its nodes.
 *
 * system.ts reads the counters of the operating system, and host-samples.ts gives them the names of node_exporter.
 * `HostGauge` averages them for placement, and stands in for them on a simulated host. This file makes the two pages that
 * Prometheus reads: /metrics for the host and the agent, and /probe for one node.
 */
import { MIB, sum, VERSION, type World } from '../../../base';
import { metricsText, type Sample } from '../../../parts/prometheus';
import { fetchText } from '../../../net';
import { NODE_STATES, type HostIdentity, type NodeSpec, type NodeStatus } from '../protocol';
import type { HostGauge } from './host-gauge';
import { residentBytesOf } from './system';

export { HostGauge } from './host-gauge';

const PROBE_MS_MAX = 3000;
const PROBE_BYTES_MAX = 2 * MIB;

interface AgentFacts {
  /** This is null until the admin has answered. */
  readonly identity: HostIdentity | null;
  readonly nodes: readonly { readonly spec: NodeSpec; readonly status: NodeStatus }[];
  readonly operations: readonly { readonly does: string; readonly result: 'ok' | 'error'; readonly count: number }[];
  /** The time since the last answer of the admin. */
  readonly heartbeatAgeMs: number;
}

export function agentMetrics(gauge: HostGauge, facts: AgentFacts): string {
  return metricsText([...gauge.samples(), ...agentSamples(facts)]);
}

function* agentSamples({ identity, nodes, operations, heartbeatAgeMs }: AgentFacts): Iterable<Sample> {
  // Zone and business are labels of the target.
  yield ['slotcache_agent_info', 1, { version: VERSION, name: identity?.name ?? '' }];
  yield ['slotcache_agent_heartbeat_age_seconds', heartbeatAgeMs / 1000];
  yield ['slotcache_agent_memory_reserved_bytes', sum(nodes, ({ spec }) => spec.chargeBytes)];
  for (const state of NODE_STATES)
    yield ['slotcache_agent_nodes', nodes.filter(({ status }) => status.state === state).length, { state }];
  for (const { does, result, count } of operations)
    yield ['slotcache_agent_operations_total', count, { operation: does, result }];
}

export function withResidentBytes(status: Omit<NodeStatus, 'residentBytes'>): NodeStatus {
  return { ...status, residentBytes: status.pid === 0 ? 0 : residentBytesOf(status.pid) };
}

/** Returns the metrics of a node, and whether it answers at all. It never rejects. */
export async function probeNode(
  world: Pick<World, 'timers'>,
  address: string,
  spec: Pick<NodeSpec, 'kind' | 'metricsPort'>,
  status: NodeStatus,
): Promise<string> {
  const target = { host: address, port: spec.metricsPort, path: '/metrics' };
  // Without a process, another program may have the port.
  const text = status.pid === 0 ? null : await fetchText(world.timers, target, PROBE_MS_MAX, PROBE_BYTES_MAX);
  const samples: Sample[] = [
    ['slotcache_node_up', text !== null],
    ['slotcache_node_restarts_total', status.restarts],
    ['slotcache_node_resident_bytes', status.residentBytes],
  ];
  if (text === null && spec.kind === 'server') samples.push(['redis_up', 0]);
  return metricsText(samples) + (text === null ? '' : `${text}\n`);
}
