export { AgentNode } from '../platform/agent/agent-node';
export { agentSettings, type AgentSettings } from '../platform/agent/settings';
export type { Programs } from '../platform/agent/installation';
