/**
 * resp: RESP2 and RESP3 without sockets. Servers use `CommandParser` and `ReplyWriter`; clients use
 * `encodeCommand`, `ReplyParser` and `decodeReply`; proxies also use `replyEnd` and `AggregateHead`.
 */
import * as replyTypes from './types';

export { BatchedCommand, findFirstArgument, makeBatch, type CommandBatch, type ReceivedCommand } from './command-batch';
export { CommandParser } from './command-parser';
export { decodeReply, PushReply, ReplyError, type DecodeOptions, type Reply } from './decode';
export { DOUBLE_TEXT_MAX, doubleText, shortestText, writeDouble } from './double';
export { checkWords, HEAD_BYTES_MAX, headLength, writeBulk, writeCommand, writeHead } from './encode';
export { encodeCommand, type CommandArgument } from './encode-command';
export { encodeReplyLike, errorReplyText, isReplyError } from './encode-reply';
export { COMMAND, defaultProtocolLimits, NEED_MORE, NO_LIMITS, REPLY, type ProtocolLimits } from './limits';
export { ReplyParser } from './reply-parser';
export { AggregateHead, replyEnd } from './reply-ranges';
export { ReplyWriter } from './writer';
/** The type bytes, by name: `replyTypes.PUSH`. */
export { replyTypes };
