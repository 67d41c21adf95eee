/**
 * TargetConnection: a connection from this node to the master of another group, which logs in as a replica does.
 *
 * It carries the commands of a slot feed, and requests between them. Our own nodes do not reply to the commands of a feed.
 * A stock server replies to each, and their number is unknown; so a request follows an ECHO of a random word, which shows
 * where its reply is. Any error reply ends the connection: no command is ever passed over.
 */
import Denque from 'denque';
import { ascii, sameBytes, type ByteSink } from '../../base';
import { addressText, type Connection, type ConnectionHandler } from '../../net';
import {
  decodeReply,
  encodeCommand,
  NEED_MORE,
  REPLY,
  ReplyError,
  ReplyParser,
  replyTypes,
  type CommandArgument,
  type Reply,
} from '../../resp';
import type { Group } from '../../slots';
import type { DataNode } from '../data-node';

/** Errors that may pass. `AGAIN` is that of our own nodes. */
const PASSING =
  /^(?:AGAIN|BUSY|CLUSTERDOWN|LOADING|MASTERDOWN|MISCONF|NOAUTH|NOREPLICAS|READONLY|WRONGPASS|ERR max number)/;
const SILENCE_MS_MAX = 10_000;

/** @param isFinal another attempt would end the same way */
export type Failed = (reason: string, isFinal: boolean) => void;

export class TargetConnection implements ConnectionHandler, ByteSink {
  readonly isStock: boolean;
  isClosed = false;
  private connection: Connection | null = null;
  private readonly parser = new ReplyParser();
  private readonly requests = new Denque<{ isAfterEcho: boolean; readonly done: (reply: Reply) => void }>();
  private readonly word: string;
  private readonly echoed: Uint8Array;
  private owesReplies = false;
  private heardMs: number;

  constructor(
    private readonly node: DataNode,
    readonly group: Group,
    private readonly failed: Failed,
  ) {
    this.isStock = group.engine === 'redis';
    this.word = node.world.random.identifier();
    this.echoed = ascii(`$${this.word.length}\r\n${this.word}\r\n`);
    this.heardMs = node.world.clock.monotonicMs();
  }

  open(opened: () => void): void {
    const { masterauth, masteruser } = this.node.settings.values;
    const { host, port } = this.group.master!;
    const logIn = (connection: Connection): void => {
      if (this.isClosed) return connection.destroy();
      this.connection = connection;
      if (masterauth === '') opened();
      else this.request(masteruser === '' ? ['AUTH', masterauth] : ['AUTH', masteruser, masterauth], opened);
    };
    try {
      this.node.replication.replicaRole.connect({ host, port }, this, logIn);
    } catch (error) {
      this.fail((error as Error).message);
    }
  }

  /** Bulk strings of the reply are Buffers. `done` is not called if the connection ends first. */
  request(words: readonly CommandArgument[], done: (reply: Reply) => void): void {
    if (this.isClosed) return;
    if (this.requests.isEmpty()) this.heardMs = this.node.world.clock.monotonicMs();
    this.requests.push({ isAfterEcho: this.owesReplies, done });
    const message = encodeCommand(words);
    this.connection!.write(this.owesReplies ? Buffer.concat([encodeCommand(['ECHO', this.word]), message]) : message);
    this.owesReplies = false;
  }

  /** Sends commands of the feed. */
  write(bytes: Uint8Array, sent?: (bytes: Uint8Array) => void): boolean {
    this.owesReplies = this.isStock;
    return this.isClosed || this.connection!.write(bytes, sent);
  }

  /** Must be called regularly. */
  checkSilence(nowMs: number): void {
    const isWaiting = this.connection === null || !this.requests.isEmpty();
    if (isWaiting && nowMs - this.heardMs > SILENCE_MS_MAX) this.fail(`no answer for ${SILENCE_MS_MAX} ms`);
  }

  fail(reason: string, isFinal = false): void {
    if (this.isClosed) return;
    this.close();
    this.failed(`group ${this.group.id} (${addressText(this.group.master!)}): ${reason}`, isFinal);
  }

  close(): void {
    this.isClosed = true;
    this.connection?.destroy();
  }

  received(buffer: Uint8Array, start: number, end: number): void {
    const { parser } = this;
    this.heardMs = this.node.world.clock.monotonicMs();
    parser.feed(buffer, start, end);
    while (!this.isClosed) {
      const answer = parser.next();
      if (answer === NEED_MORE) return;
      if (answer === REPLY) this.take(parser);
      else this.fail(`it broke the protocol: ${parser.errorText}`);
    }
  }

  closed(error: Error | null): void {
    this.fail(error?.message ?? 'it closed the connection');
  }

  private take({ buffer, end, kind, start }: ReplyParser): void {
    const { echoed, requests } = this;
    const request = requests.peekFront();
    const isForRequest = request?.isAfterEcho === false;
    if (isForRequest || kind === replyTypes.ERROR || kind === replyTypes.ARRAY) {
      const reply = decodeReply(buffer, start, end, { binary: true });
      // The reply to EXEC has those of its commands.
      const error = [reply].flat().find((each) => each instanceof ReplyError);
      if (error !== undefined)
        this.fail(error.message.replace(/^(?:AGAIN|IMPORTFAILED) /, ''), !PASSING.test(error.message));
      else if (isForRequest) requests.shift()!.done(reply);
    } else if (
      request !== undefined &&
      end - start === echoed.length &&
      sameBytes(echoed, 0, buffer, start, echoed.length)
    ) {
      request.isAfterEcho = false;
    }
  }
}
