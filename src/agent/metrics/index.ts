/**
 * What an agent measures: its host, itself and its nodes.
 */
export { agentMetrics, type AgentFacts } from './agent-metrics';
export { HostGauge, type HostUsage } from './host-gauge';
export { probeNode } from './probe';
export { residentBytesOf } from './system';
