/**
 * Exchange: one command of a gateway's client, from its arrival until its reply is written.
 *
 * It has two halves, which may end in either order. The middleware gives the *result*, which the client gets. If the command
 * is passed on, the proxy gives the *reply*, which the middleware gets.
 */
import { CacheError, decodeUtf8, HEAP, KIB } from '../../../base';
import { FLAG_BLOCKING } from '../../../commands';
import type { User } from '../../../parts/acl';
import {
  decodeReply,
  encodeReplyLike,
  errorReplyText,
  isReplyError,
  ReplyError,
  replyTypes,
  type Reply,
} from '../../../resp';
import { slotOfBytes } from '../../../slots';
import type { ProxyNode } from '../proxy-node';
import { isError } from '../servers/replies';
import { Chain, type ChainEnd } from './chain';
import type { GatewaySession } from './gateway-session';
import type { Caller, Message } from './message';
import { NO_REPLY, type Request } from './relay-session';

/** What a word of a command, or an element of a reply, takes on the heap. */
export const WORD_HEAP_BYTES = 200;
export const EXCHANGE_HEAP_BYTES = 2 * KIB;
export const AS_VALUES = { binary: true, statusAsText: true };
const UNCHECKED_REPLY_BYTES_MAX = 64 * KIB;
const ANY_SLOT = -1;
const LINE_FEED = 10;
const MINUS = 45;

export class Exchange implements ChainEnd, Request {
  /** `queued`: a transaction has the command, and the reply will come with EXEC. `lost`: the session has ended first. */
  state: 'kept' | 'passed' | 'queued' | 'answered' | 'lost' = 'kept';
  result: Buffer | null = null;
  /** Null if the command bypasses the middleware. */
  caller: Caller | null = null;
  scriptLimits = '';
  /** The pushes that have come after its reply. */
  pushes: Buffer[] | null = null;
  isWritten = false;
  /** Whether it must be the only running command of its client. */
  isExclusive: boolean;
  private readonly slot: number;
  private user!: User;
  private passed: Message | null = null;
  private reply: Buffer = NO_REPLY;
  private value: unknown = undefined;
  private settle: ((reply: Buffer | null) => void) | null = null;
  /** Since when the middleware has the turn. */
  private sinceMs = 0;
  private hasTimedOut = false;

  /** @param step replaces the command, for input that the session refuses itself */
  constructor(
    private readonly node: ProxyNode,
    private readonly session: GatewaySession,
    readonly message: Message,
    private readonly step: (() => void) | null = null,
  ) {
    const { bytes, keyPositions, spec } = message;
    const [at] = keyPositions;
    this.isExclusive = spec === null || message.usesConnection || (spec.flags & FLAG_BLOCKING) !== 0;
    this.slot = keyPositions.length === 1 ? slotOfBytes(bytes.buffer, bytes.starts[at], bytes.ends[at]) : ANY_SLOT;
  }

  get requestBytes(): number {
    const { argc, commandEnd } = this.message.bytes;
    return EXCHANGE_HEAP_BYTES + argc * WORD_HEAP_BYTES + commandEnd;
  }

  get replyBytes(): number {
    return (this.result ?? this.reply).length;
  }

  /** Whether a later command may enter the middleware before this one has left it. */
  admits(later: Exchange): boolean {
    if (this.isExclusive || later.isExclusive || (this.state === 'kept' && this.result === null)) return false;
    if (this.slot !== later.slot && this.slot !== ANY_SLOT && later.slot !== ANY_SLOT) return true;
    return !this.message.isWrite && !later.message.isWrite;
  }

  /** Sends a command to the proxy, whose reply is the result. */
  bypass(message = this.message): void {
    this.state = 'passed';
    this.passed = message;
    this.session.request(this);
  }

  enter(): void {
    const { message, node, session } = this;
    const { client, reply, transaction, user } = session;
    const inTransaction = transaction !== null && (message.spec === null || transaction.queues(message.spec));
    const database = transaction?.database ?? session.database;
    this.isExclusive ||= inTransaction;
    this.user = user;
    this.caller = { client, database, inTransaction, protocol: reply.protocol, user: decodeUtf8(user.name) };
    this.sinceMs = node.beginTurn();
    new Chain(node.middleware!, this.caller, this).run(0, message).then(
      (value) => this.finish(value),
      (error: unknown) => this.fail(error),
    );
  }

  pass(message: Message): Promise<Reply> {
    return new Promise((resolve, reject) => {
      if (this.result !== null) throw new CacheError('CLOSED', 'the client already has a reply to this command');
      if (message.isReserved || (message.usesConnection && !this.isExclusive))
        throw new Error(`next() cannot turn ${this.message.name} into ${message.spec!.name}`);
      this.settle = (reply) => {
        const value = (this.value = this.valueOf(reply));
        if (value instanceof Error) reject(value);
        else resolve(value);
      };
      this.scriptLimits = message.scriptLimits;
      this.bypass(message);
      this.session.proceed();
    });
  }

  async send(message: Message): Promise<Reply> {
    if (this.hasTimedOut) throw new CacheError('TIMEOUT', "this command has exceeded 'middleware-timeout'");
    if (message.usesConnection) throw new Error(`send() cannot run ${message.spec!.name}, which needs a connection`);
    const { side } = this.session;
    const perform = (): void => {
      side.user = this.user;
      side.database = this.caller!.database;
      side.reply.protocol = this.caller!.protocol;
      this.node.dispatch.perform(side, message.bytes);
    };
    const { scriptLimits } = message;
    const value = this.valueOf(await new Promise((take) => side.request({ perform, scriptLimits, take })));
    if (value instanceof Error) throw value;
    return value;
  }

  perform(): void {
    if (this.step !== null) this.step();
    else this.node.dispatch.perform(this.session, this.passed!.bytes);
  }

  take(reply: Buffer | null): void {
    if (this.state === 'passed' && this.caller?.inTransaction === true && reply !== null && !isError(reply)) {
      this.state = 'queued';
      return;
    }
    this.state = reply === null ? 'lost' : 'answered';
    this.reply = reply ?? NO_REPLY;
    this.sinceMs = this.node.beginTurn();
    if (this.settle === null) this.result = reply;
    else this.settle(reply);
  }

  checkTimeout(nowMs: number): void {
    const limitMs = this.node.settings.values['middleware-timeout'];
    if (this.result !== null || this.state === 'passed' || this.state === 'queued') return;
    if (nowMs - this.sinceMs <= limitMs) return;
    this.hasTimedOut = true;
    this.session.unblockSide();
    const outcome = this.state === 'kept' ? 'the command has not run' : 'the command was passed on';
    this.fail(new Error(`middleware has not answered within ${limitMs} ms; ${outcome}`));
  }

  private valueOf(reply: Buffer | null): Reply | Error {
    if (reply === null) return new ReplyError('UNKNOWNOUTCOME the connection has ended before the reply');
    if (reply.length > UNCHECKED_REPLY_BYTES_MAX && !this.hasRoomFor(reply))
      return new ReplyError('OOM this gateway has no room to show so long a reply to its middleware');
    if (reply === NO_REPLY) return null;
    if (reply[0] === replyTypes.BULK) return contentOfBulk(reply);
    try {
      return decodeReply(reply, 0, reply.length, AS_VALUES);
    } catch (error) {
      return error as Error;
    }
  }

  /** The reply is copied when it is decoded, encoded and sent. */
  private hasRoomFor(reply: Buffer): boolean {
    let lines = 0;
    if (reply[0] !== replyTypes.BULK) for (const byte of reply) if (byte === LINE_FEED) lines++;
    return HEAP.hasRoom((lines / 2) * WORD_HEAP_BYTES) && this.node.memory.account.hasRoom(3 * reply.length);
  }

  private finish(value: Reply): void {
    if (this.result !== null) return;
    // An array may have been changed in place. The value of a bulk string shares its bytes with the reply.
    const isUnchanged =
      value === this.value &&
      (value === null || typeof value !== 'object' || (this.reply[0] === replyTypes.BULK && Buffer.isBuffer(value)));
    try {
      this.result = isUnchanged ? this.reply : encodeReplyLike(this.reply, value, this.session.reply.protocol);
    } catch (error) {
      return this.fail(error);
    }
    // The client has got pushes in place of a reply, and would take this for the reply to its next command.
    if (this.state === 'answered' && this.reply === NO_REPLY) this.result = NO_REPLY;
    this.session.proceed();
  }

  private fail(error: unknown): void {
    if (this.result !== null) return;
    if (!isReplyError(error)) this.session.logFailure(error);
    const text = errorReplyText(error);
    if (this.state === 'kept') this.node.statistics.errors.count(text);
    this.finish(new ReplyError(text));
  }
}

function contentOfBulk(reply: Buffer): Buffer | null {
  if (reply[1] === MINUS) return null;
  let at = 1;
  while (reply[at] !== LINE_FEED) at++;
  return reply.subarray(at + 1, reply.length - 2);
}
