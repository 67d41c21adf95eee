export { AgentNode } from '../platform/agent/agent-node';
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
} from '../platform/agent/protocol';
export { agentSettings, type AgentSettings } from '../platform/agent/settings';
export { killNodes } from '../platform/agent/node-process';
