/**
 * What the members of a Raft cluster send to each other, and the network that carries it.
 */
import * as v from 'valibot';
import type { Parsed } from '../../base';
import type { Message, NodeId } from '../../raft';

/**
 * The opinion of one config server on the health of the data nodes. It is sent to all others regularly, and when it
 * changes.
 */
export type Opinions = Parsed<typeof OPINIONS>;
export const OPINIONS = v.object({
  /** This opinion does not count now, because the config server noticed that its own process had stalled. */
  isWithdrawn: v.boolean(),
  /** Members that it considers down: `host:port`, for how many ms (on its own clock, when sent), and the reason. */
  down: v.array(v.object({ memberId: v.string(), forMs: v.number(), why: v.picklist(['silent', 'refused']) })),
});

/**
 * A request that a config server forwards to the leader: the words of a command (commands.ts), and the client that sent
 * it.
 */
export type ForwardedRequest = Parsed<typeof FORWARDED_REQUEST>;
export const FORWARDED_REQUEST = v.object({
  words: v.array(v.string()),
  by: v.string(),
  /** Identifies the request, so that it is carried out only once, however often it is sent. */
  requestId: v.string(),
});

/** A message between config servers. All kinds use the same connection. */
export type PeerMessage =
  | { readonly kind: 'raft'; readonly message: Message }
  | { readonly kind: 'opinions'; readonly opinions: Opinions }
  | { readonly kind: 'request'; readonly number: number; readonly request: ForwardedRequest }
  /** `answer` is a `Verdict` as JSON (request-forwarder.ts). */
  | { readonly kind: 'answer'; readonly number: number; readonly answer: string };

/**
 * The connections to the other config servers. Sent messages may be lost. The sender of a received message is
 * authenticated.
 */
export interface PeerNetwork {
  /** The peers that have a connection now. */
  readonly connected?: readonly NodeId[];
  send(to: NodeId, message: PeerMessage): void;
  onMessage: (from: NodeId, message: PeerMessage) => void;
  /** A peer's process is probably gone: its machine refused or closed a connection. */
  onGone: (node: NodeId) => void;
  /**
   * Keeps connections to these peers from now on, and accepts no others.
   * @param peers those without an address are accepted but not dialled; `incarnation` is '' if unknown
   * @param letsInUnknown whether peers with other numbers are accepted too, if they prove that they know the secret
   */
  follow(
    peers: readonly { readonly id: NodeId; readonly address: string; readonly incarnation: string }[],
    letsInUnknown: boolean,
  ): void;
}
