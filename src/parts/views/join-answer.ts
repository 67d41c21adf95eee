/**
 * The answer to GROUP JOIN, with which a data node asks to become a member. Its reply is the array `[order, reason]`.
 */
import type { Reply } from '../../resp';

/** How often a node repeats its request. */
export const JOIN_INTERVAL_MS = 250;

/** `discard`: the node must delete its keys and leave its former group. `set-aside`: it must save them in a file first. */
const ORDERS = ['wait', 'discard', 'set-aside'] as const;

export interface JoinAnswer {
  readonly order: (typeof ORDERS)[number];
  /** It is '' while nothing is in the way. */
  readonly reason: string;
}

/** An error, and an order of a newer version, mean that the node must wait. */
export function readJoinAnswer(reply: Reply | Error): JoinAnswer {
  if (reply instanceof Error) {
    // The link itself reports a lost connection or leader.
    return { order: 'wait', reason: reply.message.startsWith('ERR ') ? reply.message : '' };
  }
  const [word, reason] = Array.isArray(reply) ? (reply as readonly Reply[]) : [];
  return { order: ORDERS.find((each) => each === word) ?? 'wait', reason: typeof reason === 'string' ? reason : '' };
}
