/**
 * StreamReader: finds the commands in bytes of a replication stream, which may come in parts. It does not run them.
 */
import { COMMAND, CommandParser, NEED_MORE, type ProtocolLimits, type ReceivedCommand } from '../../resp';

/** The limits for clients do not apply to the stream. */
export const STREAM_LIMITS: ProtocolLimits = {
  bulkBytesMax: 2 ** 32 - 1,
  argumentsMax: 2 ** 31 - 1,
  inlineBytesMax: 64 * 1024,
  queryBytesMax: Infinity,
};

export class StreamReader {
  private readonly parser = new CommandParser(STREAM_LIMITS);

  /** Calls `visit` for each command until that returns false. Returns whether it never did, and all were commands. */
  read(buffer: Uint8Array, start: number, end: number, visit: (args: ReceivedCommand) => boolean): boolean {
    const { parser } = this;
    parser.feed(buffer, start, end);
    for (;;) {
      const answer = parser.next();
      if (answer !== COMMAND) return answer === NEED_MORE;
      if (!visit(parser)) return false;
    }
  }
}
