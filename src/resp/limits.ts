/**
 * Limits for how much memory a peer can make this process use. All input from sockets is checked against one of them.
 *
 * The objects are shared and may change while connections are open (CONFIG SET). Parsers therefore
 * read them when needed and keep no copies. Defaults are those of Redis 7.2, except `argumentsMax`.
 * Since 7.0, Redis allows up to 2^31 − 1 arguments, which no client needs and which helps attackers.
 * Here the older, documented limit of about a million applies.
 */

/** Limits for the commands of a client. */
export interface ProtocolLimits {
  /** Bytes of one argument; `proto-max-bulk-len`. */
  bulkBytesMax: number;
  /** Arguments of one command, its name included. */
  argumentsMax: number;
  /** Bytes of a line without its end: an inline command, or the digits of a length. */
  inlineBytesMax: number;
  /** Bytes of an incomplete command; `client-query-buffer-limit`. */
  queryBytesMax: number;
}

/** Limits for the replies of a server. */
export interface ReplyLimits {
  /** Bytes of one string, simple or bulk. */
  bulkBytesMax: number;
  /** Values that a reply may still need at any moment, over all levels; at most 2^30. */
  elementsMax: number;
  /** Bytes of an incomplete reply. */
  replyBytesMax: number;
}

/** Redis' defaults, in a new object that the caller may change. */
export function defaultProtocolLimits(): ProtocolLimits {
  return {
    bulkBytesMax: 512 * 1024 * 1024,
    argumentsMax: 1024 * 1024,
    inlineBytesMax: 64 * 1024,
    queryBytesMax: 1024 * 1024 * 1024,
  };
}

export function defaultReplyLimits(): ReplyLimits {
  return {
    bulkBytesMax: 512 * 1024 * 1024,
    elementsMax: 2 ** 30,
    replyBytesMax: 1024 * 1024 * 1024,
  };
}

/** Limits that apply to a client until it has authenticated. */
export const UNAUTHENTICATED_ARGUMENTS_MAX = 10;
export const UNAUTHENTICATED_BULK_BYTES_MAX = 16_384;

/** Result of `next()`: all received bytes have been read, feed more. */
export const NEED_MORE = 0;
/** Result of `next()`: a whole command is available. */
export const COMMAND = 1;
/** Result of `next()`: a whole reply is available. */
export const REPLY = 1;
/** Result of `next()`: the input is not RESP or exceeds a limit. All later results are the same. */
export const PROTOCOL_ERROR = 2;

/** For commands that this process has written, or has already accepted under its limits. */
export const NO_LIMITS: ProtocolLimits = {
  argumentsMax: 2 ** 31 - 1,
  bulkBytesMax: 2 ** 32 - 1,
  inlineBytesMax: 64 * 1024,
  queryBytesMax: Infinity,
};
