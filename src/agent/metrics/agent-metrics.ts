/**
 * The text of an agent's /metrics: its host, and itself.
 */
import { VERSION } from '../../base';
import { metricsText, type Sample } from '../../metrics';
import { NODE_STATES, type HostIdentity, type NodeSpec, type NodeStatus } from '../protocol';
import type { HostGauge } from './host-gauge';

export interface AgentFacts {
  /** null until the admin has answered. */
  readonly identity: HostIdentity | null;
  readonly nodes: readonly { readonly spec: NodeSpec; readonly status: NodeStatus }[];
  readonly operations: readonly { readonly does: string; readonly result: 'ok' | 'error'; readonly count: number }[];
  /** Since the last answer of the admin. */
  readonly heartbeatAgeMs: number;
}

export function agentMetrics(gauge: HostGauge, facts: AgentFacts): string {
  return metricsText([...gauge.samples(), ...agentSamples(facts)]);
}

function* agentSamples({ identity, nodes, operations, heartbeatAgeMs }: AgentFacts): Iterable<Sample> {
  // Zone and business are labels of the target.
  yield ['slotcache_agent_info', 1, { version: VERSION, name: identity?.name ?? '' }];
  yield ['slotcache_agent_heartbeat_age_seconds', heartbeatAgeMs / 1000];
  yield ['slotcache_agent_memory_reserved_bytes', nodes.reduce((sum, { spec }) => sum + spec.chargeBytes, 0)];
  for (const state of NODE_STATES)
    yield ['slotcache_agent_nodes', nodes.filter(({ status }) => status.state === state).length, { state }];
  for (const { does, result, count } of operations)
    yield ['slotcache_agent_operations_total', count, { operation: does, result }];
}
