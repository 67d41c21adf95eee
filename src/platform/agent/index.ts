/**
 * agent: the daemon on each host that runs nodes for cache-admin, and the protocol between the two.
 *
 * `AdminLink` polls the admin for commands (protocol.ts). `AgentNode` checks each one and passes it to `Nodes`, which runs
 * the commands of one node in order. A `SupervisedNode` stores the wanted state of its node, and then starts and stops a
 * `NodeProcess` until that state is reached. `Installation` writes its configuration and knows its command line, and
 * `Faults` applies the faults of drills.
 *
 * `slotcache node` supervises its daemons with `Nodes` too.
 *
 * Nodes outlive the agent. Everything that the next agent needs to adopt them is stored before it takes effect.
 */
export { AgentNode } from './agent-node';
export {
  AGENT_PATHS,
  clusterOfNode,
  JOIN,
  NAME,
  NAME_PATTERN,
  NODE_KINDS,
  OUTCOME,
  POLL,
  POLL_MS,
  TLS_RELOAD_SECONDS,
  type AgentCommand,
  type AgentCommands,
  type Backend,
  type ClusterCopy,
  type CommandOutcome,
  type CopyStatus,
  type Fault,
  type HostIdentity,
  type HostReport,
  type JoinRequest,
  type NodeKind,
  type NodeSpec,
  type NodeStatus,
  type NodeTls,
  type PollAnswer,
  type PollRequest,
  type Revision,
} from './protocol';
export { agentSettings } from './settings';
export { endText } from './process-end';
export { stopNodes } from './host-stop';
export { killNodes } from './node-process';
export { adminPasswordOf, loginDirectivesOf, type ClusterSecrets } from './node-logins';
export { PROXY_DEFAULTS, SERVER_DEFAULTS } from './node-settings';
export { setAsideNote } from './former-folders';
export { Installation } from './installation';
export { tlsContextOf } from './node-tls';
export { Nodes } from './nodes';
export { readEnd, readState, writeState } from './state-files';
export { probeNode, withResidentBytes } from './metrics';
export { readMemory } from './metrics/system';
