/**
 * Exchange: one command of a gateway's client, from its arrival until its reply is written.
 *
 * It has two halves, which may end in either order. The middleware gives the *result*, which the client gets. If the command
 * is passed on, the proxy gives the *reply*, which the middleware gets.
 */
import { AsyncResource } from 'node:async_hooks';
import { asBuffer, Bytes, CacheError, decodeUtf8, HEAP, KIB, LF, MINUS, within } from '../../../base';
import { FLAG_BLOCKING, type Credentials, READ_ONLY } from '../../../commands';
import type { User } from '../../../parts/acl';
import { isHarmless, scriptPauseIn, SWEEPS } from '../../../parts/tenants';
import {
  decodeReply,
  encodeReplyLike,
  errorReplyText,
  isReplyError,
  ReplyError,
  replyTypes,
  type CommandArgument,
  type Reply,
} from '../../../resp';
import { fixedTagEnd } from '../../../slots';
import type { ProxyNode } from '../proxy-node';
import { isScript } from '../servers/outcomes';
import { errorLine, isError } from '../servers/replies';
import { Chain, type ChainEnd } from './chain';
import type { GatewayClient } from './gateway-client';
import { admissionFor, credentialsIn, type Admission } from './login';
import { Message, type Caller } from './message';
import { NO_REPLY, type Request } from './relay';
import { GATEWAY_USER, listKeys, skipEmptyPages, Sweep } from './sweeps';

/** What a word of a command, or an element of a reply, takes on the heap. */
export const WORD_HEAP_BYTES = 200;
export const EXCHANGE_HEAP_BYTES = 2 * KIB;
export const AS_VALUES = { binary: true, statusAsText: true };
const UNCHECKED_REPLY_BYTES_MAX = 64 * KIB;
const TIMED_OUT = "this command has exceeded 'middleware-timeout'";
const REFUSAL_BYTES_MAX = 256;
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
  /** Whether it waits for a rate, which does not count as time of the middleware. */
  private isDelayed = false;
  /** When it was last dispatched. */
  private performedMs = Infinity;
  hasTimedOut = false;
  /** What the login hook has decided about this AUTH or HELLO. */
  private admission: Admission | null = null;
  /** The user before a command that may log in; null for any other command. */
  private formerUser: User | null = null;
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
    const credentials = credentialsIn(message);
    if (credentials !== null) this.formerUser = this.gateway.session.user;
    if (credentials === null || this.node.login === null) this.gateway.relay.request(this);
    else inCleanContext(() => void this.logIn(credentials));
  }

  private async logIn(credentials: Credentials): Promise<void> {
    const { gateway, node } = this;
    const { client, session } = gateway;
    const limitMs = node.settings.values['middleware-timeout'];
    try {
      if (session.transaction !== null) throw new ReplyError('ERR a login is not allowed in a transaction');
      this.admission = await within(node.world.timers, limitMs, 'login()', admissionFor(node, client, credentials));
      session.admit(this.admission?.user ?? null);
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
    const script = inTransaction || skipsMiddleware ? null : this.gateway.shortcut.confinedScript(message);
    if (script !== null) return this.passScript(script);
    const chain = new Chain(skipsMiddleware ? [] : (node.middleware ?? []), this.caller, this);
    inCleanContext(() => chain.run(0, message)).then(
      (value) => this.finish(value),
      (error: unknown) => this.fail(error),
    );
  }

  /** Does what `keyPrefix` does with the reply. */
  private passScript(script: Message): void {
    this.pass(script).then(
      (value) => this.finish(value),
      (error: unknown) =>
        this.fail(isReplyError(error) ? new ReplyError(script.limits.tenant!.stripError(error.message)) : error),
    );
  }

  pass(message: Message): Promise<Reply> {
    const { tenantClient } = this.gateway;
    const { owner } = message.limits;
    if (owner === null && (tenantClient.tenant === null || !isHarmless(message.name ?? '')))
      return this.passOn(message);
    try {
      const refusal = owner && tenantClient.join(owner);
      if (refusal !== null) throw this.gateway.dismissal(refusal);
    } catch (error) {
      return Promise.reject(error as Error);
    }
    const announced = tenantClient.tenant?.announced ?? null;
    return announced === null ? this.passIfAdmitted(message) : announced.then(() => this.passIfAdmitted(message));
  }

  private passIfAdmitted(message: Message): Promise<Reply> {
    const { queuedRequestBytes, tenantClient } = this.gateway;
    const { spec } = message;
    if (spec === null) return this.passOn(message);
    const bytes = message.bytes.commandEnd + (this.caller!.inTransaction ? queuedRequestBytes : 0);
    let waitMs: number;
    try {
      waitMs = tenantClient.admit(spec, bytes);
    } catch (error) {
      return Promise.reject(error as Error);
    }
    const { tenant } = tenantClient;
    if (isScript(spec) && tenant?.takesTurns === true) {
      // No later command may overtake a script that `repeatsLater` may have to send again.
      this.isExclusive = true;
      // A transaction cannot be sent again, so it waits beforehand.
      if (this.caller!.inTransaction) waitMs = Math.max(waitMs, tenant.turnMs - this.node.beginTurn());
    }
    return waitMs === 0 ? this.passOn(message) : this.delay(waitMs).then(() => this.passOn(message));
  }

  /** Waits for a rate. The later commands of the client stay behind this one, most of them in its socket. */
  async delay(waitMs: number): Promise<void> {
    const { gateway, node } = this;
    const startMs = node.beginTurn();
    this.isDelayed = true;
    await new Promise<void>((resolve) => node.world.timers.after(waitMs, resolve));
    this.isDelayed = false;
    this.sinceMs = node.beginTurn();
    gateway.tenantClient.noteDelay(startMs);
  }

  private passOn(message: Message): Promise<Reply> {
    const { database, inTransaction } = this.caller!;
    if (isSweep(message, inTransaction)) return this.sweep(message, inTransaction);
    const reply = this.relay(message);
    if (message.name !== 'SCAN' || message.limits.owner === null || inTransaction) return reply;
    const options = message.describe(this.caller!).args.slice(1);
    return reply.then((page) =>
      skipEmptyPages(page, options, database, (index, words) => this.sendForSweep(index, words)),
    );
  }

  private relay(message: Message): Promise<Reply> {
    return new Promise((resolve, reject) => {
      if (this.result !== null) throw new CacheError('CLOSED', 'the client already has a reply to this command');
      if (message.isReserved || (message.usesConnection && !this.isExclusive))
        throw new Error(`next() cannot turn ${this.message.name} into ${message.spec!.name}`);
      this.settle = (reply) => {
        const value = (this.value = this.valueOf(reply));
        if (value instanceof Error) reject(value);
        else resolve(value);
      };
      this.scriptLimits = this.scriptLimitsOf(message);
      if (this.isEarly) this.passed = message;
      else this.bypass(message);
      this.gateway.proceed();
    });
  }

  async send(message: Message): Promise<Reply> {
    if (this.hasTimedOut && !message.limits.isOfGateway) throw new CacheError('TIMEOUT', TIMED_OUT);
    if (message.usesConnection) throw new Error(`send() cannot run ${message.spec!.name}, which needs a connection`);
    if (isSweep(message, false)) return this.sweep(message, false);
    const reply = this.sendAs(message.limits.isOfGateway ? GATEWAY_USER : this.user, this.caller!.database, message);
    if (this.isLingering) this.gateway.lookAhead();
    return reply;
  }

  /** The client needs the right to the command itself, and not to those that do its work. */
  private async sweep({ bytes, limits, spec }: Message, isQueued: boolean): Promise<Reply> {
    const { gateway, node } = this;
    const denial = node.access.reasonAgainst(gateway.session, spec!, bytes, false, this.user, limits.tenant?.prefix);
    const refusal = denial === null ? node.dispatch.hooks?.denialOf(spec!) : `NOPERM ${denial}`;
    if (refusal != null) throw new ReplyError(refusal);
    if (gateway.session.role === 'replica' && spec!.isWrite) throw new ReplyError(READ_ONLY);
    const { database } = this.caller!;
    const send = (index: number, words: readonly CommandArgument[]): Promise<Reply> => this.sendForSweep(index, words);
    const pattern = spec!.name === 'KEYS' ? asBuffer(bytes.buffer).subarray(bytes.starts[1], bytes.ends[1]) : undefined;
    if (pattern !== undefined && !isQueued) return listKeys(pattern, database, send);
    const sweep = new Sweep(node, limits.tenant!, spec!.name, database);
    if (isQueued) return sweep.queue((words) => this.relay(Message.of(words)), pattern);
    return sweep.run(send).finally(() => sweep.reportFlush(gateway.session));
  }

  private async sendForSweep(database: number, words: readonly CommandArgument[]): Promise<Reply> {
    // After the client has got an error it may write again, and those keys must stay.
    if (this.hasTimedOut) throw new CacheError('TIMEOUT', TIMED_OUT);
    this.sinceMs = this.node.beginTurn();
    const reply = await this.sendAs(GATEWAY_USER, database, Message.of(words));
    if (words[0] !== 'SCAN' || this.user.seesAllKeys) return reply;
    const [cursor, keys] = reply as [Buffer, Buffer[]];
    return [cursor, keys.filter((key) => this.user.seesKey(key))];
  }

  private async sendAs(user: User, database: number, message: Message): Promise<Reply> {
    const { protocol } = this.caller!;
    const value = this.valueOf(
      await this.gateway.side.run(user, database, protocol, message.bytes, this.scriptLimitsOf(message)),
    );
    if (value instanceof Error) throw value;
    return value;
  }

  private scriptLimitsOf(message: Message): string {
    const { owner } = message.limits;
    return message.scriptLimitsWith((owner && this.node.tenants?.all.get(owner.text)?.scriptLine) ?? '');
  }

  perform(): void {
    const { session } = this.gateway;
    this.performedMs = this.node.beginTurn();
    if (this.step !== null) this.step();
    else session.dispatch.perform(session, this.passed!.bytes);
  }

  take(reply: Buffer | null): void {
    if (this.state === 'passed' && this.caller?.inTransaction === true && reply !== null && !isError(reply)) {
      this.state = 'queued';
      return;
    }
    if (reply !== null && isError(reply) && this.repeatsLater(reply)) return;
    if (reply !== null && this.formerUser !== null && !isError(reply)) {
      const refusal = this.gateway.loggedIn(this.formerUser, this.admission);
      if (refusal !== null) reply = errorLine(refusal);
    }
    this.state = reply === null ? 'lost' : 'answered';
    this.reply = reply ?? NO_REPLY;
    this.sinceMs = this.node.beginTurn();
    if (this.scriptLimits !== '' && this.caller?.inTransaction !== true)
      this.gateway.tenantClient.tenant?.noteScript(this.sinceMs - this.performedMs, this.sinceMs);
    if (this.settle === null) this.result = reply;
    else this.settle(reply);
  }

  /** A script that must wait for the turns of other tenants is sent again, unless a later command could have overtaken it. */
  private repeatsLater(error: Buffer): boolean {
    const { gateway, node } = this;
    const waitMs = this.state === 'passed' && this.settle !== null ? scriptPauseIn(headOf(error)) : null;
    if (waitMs === null || !gateway.isLastPassed(this)) return false;
    if (node.beginTurn() + waitMs - this.sinceMs > node.settings.values['middleware-timeout']) return false;
    node.world.timers.after(waitMs, () => gateway.relay.request(this));
    return true;
  }

  checkTimeout(nowMs: number): void {
    const limitMs = this.node.settings.values['middleware-timeout'];
    if (this.result !== null || this.state === 'passed' || this.state === 'queued') return;
    if (this.isDelayed || nowMs - this.sinceMs <= limitMs) return;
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
    if (reply[0] !== replyTypes.BULK) for (const byte of reply) if (byte === LF) lines++;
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
    if (isError(this.result)) this.gateway.tenantClient.tenant?.noteError(headOf(this.result));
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

/** KEYS with a hash tag needs only one slot, which a data node reads quickly enough. */
function isSweep({ bytes: { buffer, ends, starts }, limits, name }: Message, isQueued: boolean): boolean {
  if (name === 'KEYS' && !isQueued) return limits.owner !== null && fixedTagEnd(buffer, starts[1], ends[1]) < 0;
  return limits.tenant !== null && (SWEEPS.includes(name!) || name === 'KEYS');
}

function headOf(error: Buffer): string {
  return error.toString('latin1', 0, REFUSAL_BYTES_MAX);
}

function contentOfBulk(reply: Buffer): Buffer | null {
  if (reply[1] === MINUS) return null;
  let at = 1;
  while (reply[at] !== LF) at++;
  return reply.subarray(at + 1, reply.length - 2);
}
