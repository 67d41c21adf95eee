/**
 * ControlHost: the interface between a config server and its parts, and the ports by which it reaches the outside.
 *
 * The parts (monitor, lease manager, failover driver, reconciler) get a host, which notifies them of changes. So each
 * part can be tested with a fake host, and the simulator runs all of them with ports of its own.
 */
import type { World } from '../../base';
import type { PeerMessage } from '../../parts/peers';
import type { NodeId } from '../../raft';
import type { ClusterView } from '../../slots';
import type { NodeInfo } from './failover/info-reader';
import type { ConfigCommand } from './state/records';
import type { Acceptance, ConfigState, Refusal } from './state/state';

/** A connection to a data node, in RESP. Replies come in the order of the commands. */
export interface ServerLink {
  /**
   * Sends a command. `done` gets the reply: strings as text, integers as text, and nested arrays of these. For an error
   * reply it gets a CacheError REPLY, and CLOSED if the connection was lost.
   */
  command(words: readonly string[], done: (reply: LinkReply | Error) => void): void;
  /** Closes the connection. Pending commands get CLOSED; the event `closed` is not called. */
  close(): void;
}

export type LinkReply = string | null | readonly LinkReply[];

export interface ServerLinkEvents {
  /** The connection is open, and a password was sent if there is one. */
  opened(): void;
  /**
   * The connection was lost or could not be opened. `isRefused`: the machine answers, but no process listens on that
   * port.
   */
  closed(isRefused: boolean, reason: string): void;
}

/** Opens connections to data nodes. */
export type ServerDialer = (
  address: { readonly host: string; readonly port: number },
  events: ServerLinkEvents,
  /** With `latin1`, the texts of commands and replies have one character per byte. */
  encoding?: 'latin1',
) => ServerLink;

export interface ControlHost {
  readonly world: World;
  readonly id: NodeId;
  /** The state as this node has applied it. Other nodes may have a newer one; see `confirm`. */
  readonly state: ConfigState;
  readonly isLeader: boolean;
  /** Monotonic ms when this node was elected leader; NaN if it does not lead. */
  readonly leaderSinceMs: number;
  /** The config servers whose opinions on health count: the voters of Raft. */
  readonly voters: readonly NodeId[];
  readonly dial: ServerDialer;
  /** Proposes a change. `done` gets null if the outcome is unknown. */
  propose(command: ConfigCommand, by: string, done: (outcome: Acceptance | Refusal | null) => void): void;
  /**
   * A linearizable read. `done(true)`: a majority has confirmed that this node still leads, and `state` has every
   * change that was acknowledged before this call. `done(false)`: this node does not lead, or no majority answers.
   */
  confirm(done: (isConfirmed: boolean) => void): void;
  /** Sends a message to all other config servers. */
  tellPeers(message: PeerMessage): void;
}

/** A part of a config server, with the events that it is notified of. */
export interface ControlPart {
  start?(): void;
  stop(): void;
  /** The state has changed. */
  stateChanged?(view: ClusterView): void;
  /** This node has become leader, or has stopped being leader. */
  leadershipChanged?(): void;
}

/** Values that NODE LIST and PROXY LIST show for a node, by name. */
export type Figures = Readonly<Record<string, string | number | null>>;

/** The answer to a lease renewal: the values (views/lease-answer.ts), or the text of an error reply (without '-'). */
export type LeaseAnswer = { readonly values: readonly (string | number)[] } | { readonly error: string };

/** The outcome of a change of master that an operator requested. */
export type SwitchOutcome =
  /** `newMaster` is master now; `text` is a summary in one line. */
  | { readonly isDone: true; readonly newMaster: string; readonly text: string }
  /** The former master remains master. `code` is the first word of the error reply. */
  | { readonly isDone: false; readonly code: string; readonly message: string };

/** What a config server knows about a member now. */
export interface Observation {
  /** These two are as in NODE LIST. */
  readonly health: string;
  readonly problem: string;
  /** Null if the member is down, or its last INFO is too old to count. */
  readonly info: NodeInfo | null;
  /** The age of its last INFO; Infinity if it is down. */
  readonly ageMs: number;
  /** Why the last attempt to get its INFO has failed. */
  readonly failure: string;
  /** How far it is with a load or a synchronisation; empty if it does neither. */
  readonly progress?: string;
}
