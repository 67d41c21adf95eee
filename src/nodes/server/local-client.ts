/**
 * LocalClient: runs commands for the program that embeds a node, at once and without a connection.
 *
 * They pass no check of password, role or memory. Their changes reach files, replicas and clients like any others.
 */
import { NO_CONNECTION } from '../../net';
import { STREAM_LIMITS } from '../../parts/replication';
import {
  COMMAND,
  CommandParser,
  decodeReply,
  encodeCommand,
  ReplyError,
  type CommandArgument,
  type DecodeOptions,
  type Reply,
} from '../../resp';
import type { DataNode } from './data-node';
import { SUPERUSER } from './replay';
import { Session } from './session';

/** These may have no reply, or a later one. */
const NEEDS_CONNECTION =
  /^(?:EVAL|FCALL|MULTI|WATCH|MONITOR|P?SYNC|REPLCONF|QUIT|RESET|HELLO|SHUTDOWN|CLIENT (?:REPLY|TRACKING))|SUBSCRIBE$/;

export class LocalClient {
  private readonly session: Session;

  constructor(private readonly node: DataNode) {
    this.session = new Session(0, node, NO_CONNECTION);
    this.session.user = SUPERUSER;
    this.session.setAuthenticated(true);
  }

  /** @throws CacheError REPLY for an error reply */
  run(words: readonly CommandArgument[], options: DecodeOptions = {}): Reply {
    const { node, session } = this;
    const [parser, message] = [new CommandParser(STREAM_LIMITS), encodeCommand(words)];
    parser.feed(message, 0, message.length);
    if (parser.next() !== COMMAND) throw new ReplyError('ERR a command needs a name');
    this.betweenCommands(() => {
      const spec = node.dispatch.resolve(session, parser);
      if (spec !== null && NEEDS_CONNECTION.test(spec.name))
        session.reply.error(`ERR ${spec.name} needs a client with a connection`);
      else if (spec !== null) node.dispatch.executeNested(session, spec, parser);
    });
    const bytes = session.out.take();
    const reply = decodeReply(bytes, 0, bytes.length, options);
    if (reply instanceof ReplyError) throw reply;
    return reply;
  }

  /**
   * Runs work on the keyspace, and then the blocked commands that it has made ready. @throws CacheError REPLY during a
   * script
   */
  betweenCommands(work: () => void): void {
    const { node } = this;
    if (node.suspension.isActive) throw new ReplyError('BUSY a script is running');
    node.beginBatch();
    work();
    node.blocking.serve();
    node.endBatch();
    node.turn.flush();
  }
}
