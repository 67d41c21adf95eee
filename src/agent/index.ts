/**
 * agent: the daemon on each host that runs nodes for cache-admin, and the protocol between the two.
 */
export { AgentNode } from './agent-node';
export {
  AGENT_PATHS,
  NAME_PATTERN,
  NODE_KINDS,
  NODE_STATES,
  POLL_MS,
  type AgentCommand,
  type AgentCommands,
  type Backend,
  type BalancerSpec,
  type CommandOutcome,
  type Fault,
  type HostIdentity,
  type HostReport,
  type JoinRequest,
  type NodeKind,
  type NodeSpec,
  type NodeStatus,
  type PollAnswer,
  type PollRequest,
} from './protocol';
export { agentSettings, type AgentSettings } from './settings';
export { killNodes } from './teardown';
