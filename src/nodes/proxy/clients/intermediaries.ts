/**
 * What a session knows of the parts that a gateway puts between it and its client. Without middleware it has neither.
 *
 *   socket → Session (parses) → Gateway → middleware → Relay → Dispatch → servers
 *   socket ←                    Gateway ← middleware ← Relay ← Session (orders) ← servers
 */
import type { ReceivedCommand, ReplyWriter } from '../../../resp';

/** Gets the replies that would leave for the connection; see gateway/relay.ts. */
export interface ReplyTaker {
  /** Empties the `wire` of the session. It is called at each flush, also if that is empty. */
  takeReplies(): void;
  closed(): void;
}

/** Gets the commands that were parsed, and writes the results to the connection; see gateway/gateway-client.ts. */
export interface Gateway {
  /** Whether further commands must stay in the parser. */
  readonly isCrowded: boolean;
  /** Whether a command is in the middleware. */
  readonly isRunning: boolean;
  /** The same, or a command waits for its turn there. */
  readonly hasCommands: boolean;
  /** Whether the client can still get a result. */
  readonly owesResults: boolean;
  /** The bytes of its commands, and those of its results and pushes. */
  readonly heldBytes: number;
  readonly unsentBytes: number;
  accept(command: ReceivedCommand): void;
  /** Runs a step that replies, after the commands before it. */
  inOrder(step: () => void): void;
  sendResults(): void;
  /** Prepares the writer for one push. */
  directPush(writer: ReplyWriter): void;
  checkTimeouts(): void;
  closed(): void;
}
