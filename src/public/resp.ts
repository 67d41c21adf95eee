import * as replyTypes from '../resp/types';

export {
  BatchedCommand,
  findFirstArgument,
  makeBatch,
  type CommandBatch,
  type ReceivedCommand,
} from '../resp/command-batch';
export { CommandParser } from '../resp/command-parser';
export { DECODE_DEPTH_MAX, decodeReply, PushReply, ReplyError, type DecodeOptions, type Reply } from '../resp/decode';
export { DOUBLE_TEXT_MAX, doubleText, writeDouble } from '../resp/double';
export { HEAD_BYTES_MAX, writeBulk, writeCommand, writeHead } from '../resp/encode';
export { encodeCommand, type CommandArgument } from '../resp/encode-command';
export { encodeReply } from '../resp/encode-reply';
export {
  COMMAND,
  defaultProtocolLimits,
  defaultReplyLimits,
  NEED_MORE,
  PROTOCOL_ERROR,
  REPLY,
  type ProtocolLimits,
  type ReplyLimits,
} from '../resp/limits';
export { ReplyParser } from '../resp/reply-parser';
export { AggregateHead, INCOMPLETE_REPLY, MALFORMED_REPLY, replyEnd } from '../resp/reply-ranges';
export { ReplyWriter } from '../resp/writer';
/** The type bytes, by name: `replyTypes.PUSH`. */
export { replyTypes };
