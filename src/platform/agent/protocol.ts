/**
 * The protocol between cache-agent and cache-admin: JSON over HTTP, on connections that the agent opens.
 *
 * An agent joins, and then polls without end. A poll carries the state of the host. The admin answers as soon as it
 * has a command, or after POLL_MS. The agent posts the outcome of each command separately, until the admin accepts it.
 *
 * The admin repeats a command in each answer until a poll lists its id under `working` or its outcome arrives, and again
 * after a restart of either side. So every command may arrive twice, and must then have its effect once.
 *
 * Except for joining, requests have the header `Authorization: Bearer <key>`.
 */
import { isIP } from 'node:net';
import * as v from 'valibot';
import type { Parsed } from '../../base';

export const AGENT_PATHS = { join: '/agent/join', poll: '/agent/poll', outcome: '/agent/outcome' } as const;
export const POLL_MS = 2000;
/** A node looks for a new certificate this often. */
export const TLS_RELOAD_SECONDS = 1;
/** Names of hosts, zones, businesses, clusters and nodes. They become parts of paths and of configuration files. */
export const NAME_PATTERN = /^[a-z0-9][a-z0-9-]{0,62}$/;
/** Short enough that the id of a node, which begins with the name of its cluster, is a valid name too. */
export const NAME = v.pipe(
  v.string('must be text'),
  v.regex(NAME_PATTERN, 'must have only small letters, digits and hyphens'),
  v.maxLength(40, 'must have at most 40 characters'),
);

const TEXT = v.pipe(v.string(), v.maxLength(200));
const AMOUNT = v.pipe(v.number(), v.finite(), v.minValue(0));
const PORT = v.pipe(AMOUNT, v.integer(), v.maxValue(65_535));
const COUNTER = v.pipe(AMOUNT, v.safeInteger());
/** A later time cannot be shown as a date. */
const TIME_MS_MAX = 8e15;

export const NODE_KINDS = ['config', 'server', 'proxy', 'balancer', 'mirror'] as const;
export type NodeKind = (typeof NODE_KINDS)[number];

/** The id of a node is `<cluster>-<kind>-<number>`. Returns null for any other. */
export function clusterOfNode(id: string): string | null {
  return /^([a-z\d][a-z\d-]*)-[a-z]+-\d+$/.exec(id)?.[1] ?? null;
}

/** One state of the admin's record of a cluster. Revisions are ordered by the admin's epoch, and then by number. */
export type Revision = ClusterCopy['revision'];

/** What a host keeps of a cluster, so that another admin can take it over. Only some hosts get the contents. */
export type ClusterCopy = Parsed<typeof CLUSTER_COPY>;
const CLUSTER_COPY = v.object({
  cluster: v.pipe(v.string(), v.regex(NAME_PATTERN)),
  revision: v.object({ epoch: v.number(), number: v.number() }),
  contents: v.nullable(v.string()),
});

export type CopyStatus = Parsed<typeof COPY_STATUS>;
const COPY_STATUS = v.object({
  cluster: NAME,
  revision: v.object({ epoch: COUNTER, number: COUNTER }),
  hasContents: v.boolean(),
});

/** A proxy behind a load balancer. */
export interface Backend {
  /** The id of its node. */
  readonly name: string;
  readonly host: string;
  readonly port: number;
  /** This port answers GET /ready: 200 if it serves, 404 while it drains. */
  readonly checkPort: number;
}

export interface BalancerSpec {
  readonly engine: 'builtin' | 'haproxy';
  readonly backends: readonly Backend[];
}

/** All three are PEM. The certificate is followed by its chain. */
export interface NodeTls {
  readonly certificate: string;
  readonly key: string;
  readonly authorities: string;
}

/** Everything that an agent needs to run one daemon. */
export interface NodeSpec {
  readonly id: string;
  readonly kind: NodeKind;
  readonly port: number;
  /** This port serves /metrics and /ready, on the address of the host. */
  readonly metricsPort: number;
  /** One of `HostReport.releases`; '' for the installation of the agent itself. */
  readonly release: string;
  /** The memory that placement has reserved for it. */
  readonly chargeBytes: number;
  /**
   * Directives of its configuration file, each with its words. The agent adds `bind`, `port`, `dir`, `metrics-bind` and
   * `metrics-port`. It also reads `requirepass`, `config-servers` and `config-password` here.
   */
  readonly settings: Readonly<Record<string, readonly string[]>>;
  /** Only the kind `balancer` has this, instead of settings. */
  readonly balancer?: BalancerSpec;
  /** With this, `port` and all outgoing connections use TLS. The agent adds the directives. */
  readonly tls?: NodeTls;
}

/** What a drill does to a node. */
export type Fault =
  /** The node gets SIGKILL, and is not restarted until the fault ends. */
  | { readonly kind: 'kill' }
  /** The node gets SIGKILL, and is restarted as after any crash. */
  | { readonly kind: 'crash' }
  | { readonly kind: 'freeze' }
  /** Nothing passes on the connections that the node has opened, or opens, to these addresses. */
  | { readonly kind: 'partition'; readonly addresses: readonly string[] }
  | { readonly kind: 'disk-full' };

/** For each command: its fields, and its result. */
export interface AgentCommands {
  /**
   * Stores the spec, and starts the node unless it runs. A running node gets changed settings or backends without a
   * restart; a changed release waits for the next start. Ends when the node accepts connections.
   */
  ensure: [{ readonly spec: NodeSpec }, null];
  /** Stores the spec, stops the node as `stop` does, and starts it. This happens once for each command id. */
  restart: [{ readonly spec: NodeSpec }, null];
  /** Replaces `tls` in the spec of a node, and neither starts nor stops it. An unknown node is no error. */
  certify: [{ readonly node: string; readonly tls: NodeTls }, null];
  /** Ends the node cleanly; a proxy drains first. It stays stopped until `ensure`. An unknown node is no error. */
  stop: [{ readonly node: string }, null];
  /** Ends the node at once and deletes its directory, or sets that aside. An unknown node is no error. */
  remove: [{ readonly node: string; readonly setsAside?: boolean }, null];
  /** Deletes the directories that were set aside for the nodes of a cluster, which is deleted. */
  purge: [{ readonly cluster: string }, null];
  /** Returns those of the ports on which the host's address cannot listen. */
  'busy-ports': [{ readonly ports: readonly number[] }, number[]];
  /** Returns what the host has of a cluster. */
  describe: [{ readonly cluster: string }, { readonly copy: ClusterCopy | null; readonly specs: readonly NodeSpec[] }];
  /** Returns the last lines of the node's log. */
  log: [{ readonly node: string; readonly lines: number }, string];
  /** Returns the text of /metrics under the name '', and that of /probe under the id of each node. */
  scrape: [object, Record<string, string>];
  /** Begins a fault, once for each drill. The agent ends it after `durationMs`, also after a restart of its own. */
  'begin-fault': [
    { readonly drill: string; readonly nodes: readonly string[]; readonly fault: Fault; readonly durationMs: number },
    null,
  ];
  /** Ends the faults of a drill. A `begin-fault` of that drill that arrives later does nothing. */
  'end-fault': [{ readonly drill: string }, null];
}

export type AgentCommand<Does extends keyof AgentCommands = keyof AgentCommands> = {
  [Each in Does]: { readonly does: Each } & AgentCommands[Each][0];
}[Does];

/** `restarting`: it has ended and waits for its next start. `crashloop`: it has ended too often, and needs `ensure`. */
export const NODE_STATES = ['starting', 'running', 'restarting', 'crashloop', 'stopped'] as const;

export type ProcessEnd = Parsed<typeof PROCESS_END>;
const PROCESS_END = v.object({
  /** When the agent noticed the end. */
  atMs: v.pipe(AMOUNT, v.maxValue(TIME_MS_MAX)),
  signal: v.nullable(v.pipe(TEXT, v.regex(/^\w*$/))),
  exitCode: v.nullable(v.number()),
  /** A `crash` is any end that the platform has not asked for. */
  cause: v.picklist(['crash', 'command', 'drill']),
});

export type NodeStatus = Parsed<typeof NODE_STATUS>;
const NODE_STATUS = v.object({
  id: TEXT,
  state: v.picklist(NODE_STATES),
  /** The id of the process, or 0 if there is none. */
  pid: AMOUNT,
  /** How often the node was started after an end that no command caused. */
  restarts: AMOUNT,
  /** How its last processes have ended, oldest first. */
  ends: v.pipe(v.array(PROCESS_END), v.maxLength(100)),
  residentBytes: AMOUNT,
});

export type HostReport = Parsed<typeof HOST_REPORT>;
const HOST_REPORT = v.object({
  /** Where the nodes listen, and the agent's own HTTP port there. */
  address: v.pipe(
    TEXT,
    v.check((text) => isIP(text) === 4, 'must be an IPv4 address'),
  ),
  port: PORT,
  version: TEXT,
  /** Other installed versions of slotcache, without those that are older than `OLDEST_VERSION`. */
  releases: v.array(TEXT),
  hasHaproxy: v.boolean(),
  /** Whether the capacity is declared, and only the agent's nodes count as load. */
  isSimulated: v.boolean(),
  memoryBytes: AMOUNT,
  usedBytes: AMOUNT,
  cores: AMOUNT,
  /** The utilization of the CPU and of the busiest network link, from 0 to 1. */
  cpuBusy: AMOUNT,
  networkBusy: AMOUNT,
  /** The lowest port that the system gives to outgoing connections. */
  firstEphemeralPort: PORT,
  /** The folders of removed nodes that have data. */
  former: v.array(v.object({ node: v.string(), path: v.string(), bytes: AMOUNT, ageMs: AMOUNT })),
  nodes: v.array(NODE_STATUS),
});

/** What an agent that joins again has from its former admin. `host` is null if it has no nodes. */
const FORMER = v.object({
  host: v.nullable(v.object({ name: NAME, zone: NAME, business: NAME })),
  // The limit leaves room for later epochs.
  epoch: v.pipe(COUNTER, v.maxValue(2 ** 48)),
  auditHead: TEXT,
});

/** The agent makes the key, and stores it before it sends it. So a join can be repeated. */
export type JoinRequest = Parsed<typeof JOIN>;
export const JOIN = v.object({ token: TEXT, key: v.pipe(TEXT, v.minLength(32)), former: v.optional(FORMER) });

export type HostIdentity = Parsed<typeof HOST_IDENTITY>;
export const HOST_IDENTITY = v.object({ name: v.string(), zone: v.string(), business: v.string() });

export type PollRequest = Parsed<typeof POLL>;
export const POLL = v.object({
  report: HOST_REPORT,
  /** Ids of commands that have arrived, and whose outcomes the admin has not accepted yet. */
  working: v.array(TEXT),
  /** The last `auditHead` that the agent has stored; '' at first. */
  auditHead: TEXT,
  /** The highest epoch that it has seen. */
  epoch: COUNTER,
  copies: v.array(COPY_STATUS),
});

export type PollAnswer = Parsed<typeof POLL_ANSWER>;
export const POLL_ANSWER = v.object({
  /** The admin's version of slotcache. An admin of 0.6.0 does not tell it. */
  version: v.exactOptional(TEXT),
  /** The epoch grows with each start of the admin. The agent refuses commands of any but the highest that it has seen. */
  epoch: v.pipe(v.number(), v.safeInteger()),
  host: HOST_IDENTITY,
  /** Each command is checked when it runs, so that a wrong one fails alone. */
  commands: v.array(v.object({ id: v.string(), command: v.custom<AgentCommand>(() => true) })),
  /** The end of the audit log. Agents keep it, so that a log that was cut or rewritten is noticed. */
  auditHead: v.string(),
  /** The agent stores these before it runs the commands. */
  copies: v.array(CLUSTER_COPY),
});

export type CommandOutcome = Readonly<v.InferOutput<typeof OUTCOME>>;
export const OUTCOME = v.union([
  v.object({ id: TEXT, error: v.string() }),
  v.object({ id: TEXT, result: v.unknown() }),
]);
