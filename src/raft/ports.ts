/**
 * Ports: the interfaces that a Raft node needs. They are implemented by a disk log, a network of peers and a state
 * machine, or by the replacements of a simulation or an embedding program. test/raft/conformance-*.ts has the
 * tests that an implementation must pass.
 *
 * They use callbacks instead of promises. The caller then decides the order of all events, and so can a simulation.
 */
import type { Entry, HardState, Message, NodeId, Snapshot } from './types';

/** The content of a log storage. */
export interface SavedLog {
  readonly hardState: HardState;
  /** The last complete snapshot; null if there never was one. */
  readonly snapshot: Snapshot | null;
  /** The entries after the snapshot, without a gap. */
  readonly entries: readonly Entry[];
}

/**
 * Stores the log. Operations run one at a time: the next may begin when the last has called `done`. After a failed
 * operation no other may begin: the content of the disk is unknown, and the node must end.
 */
export interface LogStorage {
  /**
   * Returns what is stored. Must be called first, and once.
   * @throws CacheError BAD_LOG (damaged; names the file and the offset), FILE_FAILED
   */
  load(): SavedLog;
  /**
   * Makes entries and the hard state (null: unchanged) durable: both or neither, as far as votes and acknowledgements
   * rely on them. After a crash before `done`, any prefix of the entries may be there. The entries replace everything
   * in the log from the index of the first one on.
   */
  append(hardState: HardState | null, entries: readonly Entry[], done: (error: Error | null) => void): void;
  /**
   * Makes a snapshot durable, which replaces all entries up to its index. Later entries stay if they follow it;
   * otherwise they are removed.
   */
  saveSnapshot(snapshot: Snapshot, hardState: HardState | null, done: (error: Error | null) => void): void;
  /** Closes files. Operations that are not done are not durable. */
  close(): void;
}

/** Carries messages to other nodes. It may lose, delay, repeat and reorder them, but never changes them. */
export interface Transport {
  /** Sends one message to `message.to`, or drops it. */
  send(message: Message): void;
  /** Set by the node; the transport calls it for each received message. */
  onMessage: (message: Message) => void;
  /**
   * Set by the node. The transport may call it when a peer's machine refuses connections, so that an election begins
   * sooner. It is only a hint and may be wrong.
   */
  onGone: (node: NodeId) => void;
}

/** The state machine that the log is replicated for. It must be deterministic: the same entries give the same state. */
export interface StateMachine {
  /**
   * Carries out one command, synchronously. If the command was proposed on this node, the proposer receives the return
   * value. It must not throw: to refuse a command, return a value that says so.
   */
  apply(entry: Entry): unknown;
  /** Returns the whole state, in a format that `restore` understands. */
  snapshot(): Uint8Array;
  /** Replaces the whole state with a snapshot, at a start or when this node is far behind the leader. */
  restore(data: Uint8Array): void;
}
