export { AgentNode } from '../agent/agent-node';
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
} from '../agent/protocol';
export { agentSettings, type AgentSettings } from '../agent/settings';
export { killNodes } from '../agent/node-process';
