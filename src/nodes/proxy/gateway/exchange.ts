/**
 * Exchange: one command of a gateway's client, from its arrival until its reply is written.
 *
 * It has two halves, which may end in either order. The middleware gives the *result*, which the client gets. If the command
 * is passed on, the proxy gives the *reply*, which the middleware gets.
 */
import { AsyncResource } from 'node:async_hooks';
import { Bytes, CacheError, decodeUtf8, HEAP, KIB, within } from '../../../base';
import { FLAG_BLOCKING, type Credentials, READ_ONLY } from '../../../commands';
import { User } from '../../../parts/acl';
import { SWEEPS } from '../../../parts/tenants';
import {
  decodeReply,
  encodeReplyLike,
  errorReplyText,
  isReplyError,
  ReplyError,
  replyTypes,
  type Reply,
} from '../../../resp';
import type { ProxyNode } from '../proxy-node';
import { isError } from '../servers/replies';
import { Chain, type ChainEnd } from './chain';
import type { GatewayClient } from './gateway-client';
import { credentialsIn, userFor } from './login';
import { Message, type Caller } from './message';
import { NO_REPLY, type Request } from './relay';
import { Sweep } from './sweeps';

/** What a word of a command, or an element of a reply, takes on the heap. */
export const WORD_HEAP_BYTES = 200;
export const EXCHANGE_HEAP_BYTES = 2 * KIB;
export const AS_VALUES = { binary: true, statusAsText: true };
const UNCHECKED_REPLY_BYTES_MAX = 64 * KIB;
const LINE_FEED = 10;
const MINUS = 45;
const TIMED_OUT = "this command has exceeded 'middleware-timeout'";
const SWEEPER = User.unrestricted('gateway');
const CLEAN_CONTEXT = new AsyncResource('SlotcacheGateway');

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
  /** Null unless the command has exactly one key. */
  private readonly key: Bytes | null;
  private user!: User;
  private passed: Message | null = null;
  private reply: Buffer = NO_REPLY;
  private value: unknown = undefined;
  private settle: ((reply: Buffer | null) => void) | null = null;
  /** Since when the middleware has the turn. */
  private sinceMs = 0;
  private hasTimedOut = false;
  /** Whether it has entered the middleware before its turn. What that passes on waits in `passed` until then. */
  private isEarly = false;

  /** @param step replaces the command, for input that the session refuses itself */
  constructor(
    private readonly node: ProxyNode,
    private readonly gateway: GatewayClient,
    readonly message: Message,
    private step: (() => void) | null = null,
  ) {
    const { bytes, keyPositions, spec } = message;
    const [at] = keyPositions;
    this.isExclusive = spec === null || message.usesConnection || (spec.flags & FLAG_BLOCKING) !== 0;
    this.key = keyPositions.length === 1 ? new Bytes(bytes.buffer, bytes.starts[at], bytes.ends[at]) : null;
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
    return (this.state !== 'kept' || this.result !== null) && this.isIndependentOf(later);
  }

  isIndependentOf(later: Exchange): boolean {
    if (this.isExclusive || later.isExclusive) return false;
    if (this.key !== null && later.key !== null && !this.key.equals(later.key)) return true;
    return !this.message.isWrite && !later.message.isWrite;
  }

  /** Sends a command to the proxy, whose reply is the result. */
  bypass(message = this.message): void {
    this.state = 'passed';
    this.passed = message;
    const credentials = this.node.login === null ? null : credentialsIn(message);
    if (credentials === null) this.gateway.relay.request(this);
    else inCleanContext(() => void this.logIn(credentials));
  }

  private async logIn(credentials: Credentials): Promise<void> {
    const { gateway, node } = this;
    const { client, session } = gateway;
    const limitMs = node.settings.values['middleware-timeout'];
    try {
      if (session.transaction !== null) throw new ReplyError('ERR a login is not allowed in a transaction');
      session.admit(await within(node.world.timers, limitMs, 'login()', userFor(node, client, credentials)));
    } catch (error) {
      if (!isReplyError(error)) gateway.logFailure(error);
      // The client is a stranger, so it does not see what a directory has said.
      const text = isReplyError(error)
        ? errorReplyText(error)
        : 'ERR the login could not be checked; see the log of the gateway';
      this.step = () => session.refuse(text);
    }
    gateway.relay.request(this);
  }

  /** Whether its middleware is still at work after the reply. */
  get isLingering(): boolean {
    return this.state === 'answered' && this.result === null;
  }

  /** Must be called when the turn of a command has come that entered early. */
  catchUp(): void {
    this.isEarly = false;
    this.sinceMs = this.node.beginTurn();
    if (this.passed !== null) this.bypass(this.passed);
    else this.node.turn.join(this.gateway.session);
  }

  enter(isEarly = false): void {
    const { message, node } = this;
    const { client, session, skipsMiddleware } = this.gateway;
    const { reply, transaction, user } = session;
    const inTransaction = transaction !== null && (message.spec === null || transaction.queues(message.spec));
    const database = transaction?.database ?? session.database;
    this.isExclusive ||= inTransaction;
    this.isEarly = isEarly;
    this.user = user;
    this.caller = { client, database, inTransaction, protocol: reply.protocol, user: decodeUtf8(user.name) };
    this.sinceMs = node.beginTurn();
    const chain = new Chain(skipsMiddleware ? [] : (node.middleware ?? []), this.caller, this);
    inCleanContext(() => chain.run(0, message)).then(
      (value) => this.finish(value),
      (error: unknown) => this.fail(error),
    );
  }

  pass(message: Message): Promise<Reply> {
    const { inTransaction } = this.caller!;
    if (isSweep(message, inTransaction)) return this.sweep(message, inTransaction);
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
      if (this.isEarly) this.passed = message;
      else this.bypass(message);
      this.gateway.proceed();
    });
  }

  async send(message: Message): Promise<Reply> {
    if (this.hasTimedOut) throw new CacheError('TIMEOUT', TIMED_OUT);
    if (message.usesConnection) throw new Error(`send() cannot run ${message.spec!.name}, which needs a connection`);
    if (isSweep(message, false)) return this.sweep(message, false);
    const reply = this.sendAs(this.user, this.caller!.database, message);
    if (this.isLingering) this.gateway.lookAhead();
    return reply;
  }

  /** The client needs the right to the command itself, and not to those that do its work. */
  private async sweep({ bytes, limits, spec }: Message, isQueued: boolean): Promise<Reply> {
    const { gateway, node } = this;
    const denial = node.access.reasonAgainst(gateway.session, spec!, bytes, false, this.user);
    const refusal = denial === null ? node.dispatch.hooks?.denialOf(spec!) : `NOPERM ${denial}`;
    if (refusal != null) throw new ReplyError(refusal);
    if (gateway.session.role === 'replica' && spec!.isWrite) throw new ReplyError(READ_ONLY);
    const sweep = new Sweep(node, limits.tenant!, spec!.name, this.caller!.database);
    const pattern = spec!.name === 'KEYS' ? bytes.buffer.subarray(bytes.starts[1], bytes.ends[1]) : undefined;
    if (isQueued) return sweep.queue((words) => this.pass(Message.of(words)), pattern);
    return sweep.run((database, words) => {
      // After the client has got an error it may write again, and those keys must stay.
      if (this.hasTimedOut) throw new CacheError('TIMEOUT', TIMED_OUT);
      this.sinceMs = node.beginTurn();
      return this.sendAs(SWEEPER, database, Message.of(words));
    });
  }

  private async sendAs(user: User, database: number, message: Message): Promise<Reply> {
    const { side } = this.gateway;
    const perform = (): void => {
      side.session.select(database, user);
      side.session.reply.protocol = this.caller!.protocol;
      this.node.dispatch.perform(side.session, message.bytes);
    };
    const { scriptLimits } = message;
    const value = this.valueOf(await new Promise((take) => side.request({ perform, scriptLimits, take })));
    if (value instanceof Error) throw value;
    return value;
  }

  perform(): void {
    const { session } = this.gateway;
    if (this.step !== null) this.step();
    else session.dispatch.perform(session, this.passed!.bytes);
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
    this.gateway.unblockSide();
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
      this.result = isUnchanged ? this.reply : encodeReplyLike(this.reply, value, this.gateway.session.reply.protocol);
    } catch (error) {
      return this.fail(error);
    }
    // The client has got pushes in place of a reply, and would take this for the reply to its next command.
    if (this.state === 'answered' && this.reply === NO_REPLY) this.result = NO_REPLY;
    this.gateway.proceed();
  }

  private fail(error: unknown): void {
    if (this.result !== null) return;
    if (!isReplyError(error)) this.gateway.logFailure(error);
    const text = errorReplyText(error);
    if (this.state === 'kept') this.node.statistics.errors.count(text);
    this.finish(new ReplyError(text));
  }
}

/**
 * A command may begin within the `next` of the one before it, and would inherit its AsyncLocalStorage. Each also gets a resource
 * of its own, because `enterWith` changes the present one.
 */
function inCleanContext<Result>(work: () => Result): Result {
  return CLEAN_CONTEXT.runInAsyncScope(() => new AsyncResource('SlotcacheCommand').runInAsyncScope(work));
}

function isSweep({ limits, name }: Message, isQueued: boolean): boolean {
  return limits.tenant !== null && (SWEEPS.includes(name!) || (isQueued && name === 'KEYS'));
}

function contentOfBulk(reply: Buffer): Buffer | null {
  if (reply[1] === MINUS) return null;
  let at = 1;
  while (reply[at] !== LINE_FEED) at++;
  return reply.subarray(at + 1, reply.length - 2);
}
