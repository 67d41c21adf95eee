/**
 * ConfigSession: one client connection to a config server.
 *
 * Requests are answered in order. While one waits for the leader, the next ones wait in a queue, except that reads wait
 * for the leader together. Otherwise the lease renewals of a follower would queue up while the leader is slow, and each
 * would be answered later than the one before.
 * The commands that every RESP client sends first (HELLO, AUTH, PING, CLIENT, COMMAND, SELECT 0, QUIT) are supported,
 * so redis-cli, ioredis and node-redis can be used unchanged. Commands about the connection itself are carried out
 * here, all others by the control plane.
 */
import Denque from 'denque';
import { HEAP, noHeapRoomFor, Output, VERSION } from '../../../base';
import {
  areValidCredentials,
  HELLO_NEEDS_AUTH,
  NO_AUTH,
  parseAuth,
  parseHello,
  writeHello,
  WRONG_PASS,
  wrongArity,
  type Credentials,
} from '../../../commands';
import type { Connection, ConnectionHandler, Flushable } from '../../../net';
import { COMMAND, CommandParser, NEED_MORE, ReplyWriter } from '../../../resp';
import { isOutdatedView } from '../../../slots';
import { eventMessage, perform, treatmentOf, viewMessage } from './commands';
import type { ConfigNode } from '../config-node';
import { changeSecrets } from '../settings';
import type { ControlAnswer } from './request-forwarder';
import type { Follower, ReplyValue } from './cluster-status';
import type { ConfigEvent } from '../state/state-parts';

const VERSION_NONE = -1;

/** Limit of requests that wait while another one is being answered. */
const WAITING_MAX = 1024;

/** Requests wait as strings. If those of a client take more than this, they need room on the heap. */
const SMALL_HEAP_BYTES = 256 * 1024;
const HEAP_BYTES_PER_WORD = 32;

/** A client that asks on while so many bytes of replies wait for it is disconnected. */
const REPLY_BYTES_UNSENT_MAX = 64 * 1024 * 1024;

/** Limit of reads of one client that wait for the leader together. */
const READS_AT_ONCE_MAX = 16;

/** A subscriber to events with more unsent bytes than this is disconnected: unlike views, no event may be skipped. */
const EVENT_BYTES_UNSENT_MAX = 4 * 1024 * 1024;

/** A request that was passed on to the leader. */
interface PendingRequest {
  readonly isRead: boolean;
  /** Null until it has come. */
  answer: ControlAnswer | null;
}

export class ConfigSession implements ConnectionHandler, Flushable, Follower {
  inTurn = false;
  /** The view version that the client acknowledged last. */
  version = VERSION_NONE;

  private readonly out = new Output();
  private readonly reply = new ReplyWriter(this.out);
  private readonly parser: CommandParser;
  private readonly waiting = new Denque<string[]>();
  private readonly pending = new Denque<PendingRequest>();
  /** What the requests take of the heap that have come since all earlier ones were answered. */
  private heapBytes = 0;
  private isAuthenticated: boolean;
  private isSubscribed = false;
  private isSubscribedToEvents = false;
  private closing = false;
  private sentVersion = VERSION_NONE;

  constructor(
    private readonly id: number,
    private readonly node: ConfigNode,
    private readonly connection: Connection,
  ) {
    this.parser = new CommandParser(node.limits);
    this.isAuthenticated = node.settings.values.requirepass === '';
    this.parser.authenticated = this.isAuthenticated;
  }

  get name(): string {
    return this.connection.remoteAddress;
  }

  received(buffer: Uint8Array, start: number, end: number): void {
    if (this.closing) return;
    const { parser } = this;
    parser.feed(buffer, start, end);
    for (;;) {
      const answer = parser.next();
      if (answer === NEED_MORE) break;
      if (answer !== COMMAND || this.waiting.length >= WAITING_MAX) {
        const tooMany = `more than ${WAITING_MAX} requests wait for their turn`;
        this.refuse(answer === COMMAND ? tooMany : parser.errorText || 'the request is too long');
        break;
      }
      if (!this.hasRoomForRequest()) {
        this.refuse(noHeapRoomFor('more requests'));
        break;
      }
      const words: string[] = [];
      for (let i = 0; i < parser.argc; i++) {
        words.push(Buffer.from(parser.buffer.subarray(parser.starts[i], parser.ends[i])).toString());
      }
      this.waiting.push(words);
    }
    this.processWaiting();
  }

  drained(): void {
    this.offerView();
  }

  /** Whether this connection gets pushed views. */
  get followsView(): boolean {
    return this.isSubscribed;
  }

  /** The state has changed: sends the view and the events if this connection has subscribed to them. */
  offer(events: readonly ConfigEvent[]): void {
    this.offerView();
    if (!this.isSubscribedToEvents || events.length === 0) return;
    for (const event of events) this.push(eventMessage(event));
    if (this.connection.unsentBytes > EVENT_BYTES_UNSENT_MAX) this.closing = true;
  }

  /**
   * Sends the current view, if this connection follows views, does not have this one, and has received everything that
   * was sent before.
   */
  private offerView(): void {
    const { view } = this.node.plane.state;
    if (!this.isSubscribed || view.version <= this.sentVersion || this.connection.unsentBytes > 0) return;
    // Its level is about to be raised, and a follower of 0.6.0 would take this config server for an older one.
    if (isOutdatedView(view)) return;
    this.sentVersion = view.version;
    this.push(viewMessage(view));
  }

  private push(message: readonly ReplyValue[]): void {
    this.reply.push(message.length);
    for (const each of message) this.write(each);
    this.node.turn.join(this);
  }

  flush(): void {
    this.out.flush(this.connection);
    if (this.closing) this.connection.end();
  }

  close(): void {
    this.closing = true;
    this.connection.end();
  }

  closed(): void {
    this.closing = true;
    this.out.clear();
    this.waiting.clear();
    this.node.sessions.delete(this);
  }

  private hasRoomForRequest(): boolean {
    const { argc, commandEnd, commandStart } = this.parser;
    const bytes = 2 * (commandEnd - commandStart) + argc * HEAP_BYTES_PER_WORD;
    if (this.waiting.length + this.pending.length === 0) this.heapBytes = 0;
    this.heapBytes += bytes;
    return this.heapBytes <= SMALL_HEAP_BYTES || HEAP.admits(bytes);
  }

  private refuse(reason: string): void {
    this.reply.error(`ERR ${reason}`);
    this.node.refusals.refused(this.name, reason);
    this.closing = true;
  }

  private processWaiting(): void {
    for (;;) {
      const words = this.waiting.peekFront();
      if (words === undefined || !this.mayStart(words)) break;
      if (this.out.length + this.connection.unsentBytes > REPLY_BYTES_UNSENT_MAX) {
        this.waiting.clear();
        this.refuse('too many replies were not read');
        break;
      }
      this.waiting.shift();
      this.carryOut(words);
    }
    if (this.out.length > 0 || this.closing) this.node.turn.join(this);
  }

  /** Whether a request may start now, although earlier ones may not be answered yet. */
  private mayStart(words: readonly string[]): boolean {
    const last = this.pending.peekBack();
    if (last === undefined) return true;
    const { place, isRead } = treatmentOf(words);
    if (place === 'leader') return isRead && last.isRead && this.pending.length < READS_AT_ONCE_MAX;
    // It has no reply that could come too early.
    return perform(this.node.plane.state, words).kind === 'acknowledge';
  }

  private carryOut(words: string[]): void {
    if (this.answerHandshake(words)) return;
    const { plane, settings } = this.node;
    if (words[0].toUpperCase() === 'CONFIG' && words[1]?.toUpperCase() === 'SET') {
      const error = changeSecrets(settings, words.slice(2));
      return error === null ? this.reply.ok() : this.reply.error(error);
    }
    const { place, isRead } = treatmentOf(words);
    if (place === 'leader') {
      const request: PendingRequest = { isRead, answer: null };
      this.pending.push(request);
      plane.request(words, this.name, (answer) => {
        request.answer = answer;
        if (!this.closing) this.answerPending();
      });
      return;
    }
    const answer = perform(plane.state, words);
    switch (answer.kind) {
      case 'value':
      case 'error':
        return this.answer(answer);
      case 'subscribe':
        this.reply.ok();
        this.isSubscribed = true;
        this.sentVersion = answer.version;
        return this.offerView();
      case 'subscribe-events':
        this.reply.ok();
        this.isSubscribedToEvents = true;
        return;
      case 'attest':
        this.reply.ok();
        return plane.parts.monitor.attested(answer.runId);
      case 'busy':
        this.reply.ok();
        return plane.parts.monitor.busy(answer.runId, answer.busyMs);
      case 'acknowledge':
        this.version = answer.version;
    }
  }

  /** Sends the answers that have come, up to the first one that has not. */
  private answerPending(): void {
    for (let answer = this.pending.peekFront()?.answer; answer; answer = this.pending.peekFront()?.answer) {
      this.pending.shift();
      this.answer(answer);
    }
    this.processWaiting();
  }

  private answer(answer: ControlAnswer): void {
    if (answer.kind === 'error') this.reply.error(answer.text);
    else this.write(answer.value);
  }

  /** Answers the commands that clients send when they connect. Returns false for other commands. */
  private answerHandshake([word, ...rest]: readonly string[]): boolean {
    const { reply } = this;
    const name = word.toUpperCase();
    if (name === 'AUTH') {
      this.auth(rest);
    } else if (name === 'HELLO') {
      this.hello(rest);
    } else if (name === 'QUIT') {
      reply.ok();
      this.closing = true;
    } else if (!this.isAuthenticated) {
      reply.error(NO_AUTH);
    } else if (name === 'PING') {
      reply.simple('PONG');
    } else if (name === 'COMMAND') {
      reply.emptyArray();
    } else if (name === 'CLIENT' || (name === 'SELECT' && rest[0] === '0')) {
      reply.ok();
    } else {
      return false;
    }
    return true;
  }

  private auth(words: readonly string[]): void {
    const credentials =
      words.length === 0 ? wrongArity('auth') : parseAuth(words, this.node.settings.values.requirepass);
    if (typeof credentials === 'string') this.reply.error(credentials);
    else if (this.authenticate(credentials)) this.reply.ok();
  }

  private hello(words: readonly string[]): void {
    const { reply } = this;
    const hello = parseHello(words);
    if (typeof hello === 'string') return reply.error(hello);
    if (hello.credentials !== null && !this.authenticate(hello.credentials)) return;
    if (!this.isAuthenticated) {
      this.node.refusals.refused(this.name, 'no password');
      return reply.error(HELLO_NEEDS_AUTH);
    }
    if (hello.protocol !== null) reply.protocol = hello.protocol;
    writeHello(reply, { server: 'cache-config', version: VERSION, id: this.id, role: 'master' });
  }

  /** Writes the error reply and returns false if the credentials are wrong. */
  private authenticate(credentials: Credentials): boolean {
    const { requirepass, 'requirepass-alternate': alternate } = this.node.settings.values;
    const isRight = [requirepass, alternate || requirepass].some((each) => areValidCredentials(credentials, each));
    if (isRight) {
      this.isAuthenticated = this.parser.authenticated = true;
    } else {
      this.reply.error(WRONG_PASS);
      this.node.refusals.refused(this.name, 'wrong password');
    }
    return isRight;
  }

  private write(value: ReplyValue): void {
    const { reply } = this;
    if (value === null) reply.null();
    else if (typeof value === 'number') reply.integer(value);
    else if (typeof value === 'string') reply.text(value);
    else if (isList(value)) {
      reply.array(value.length);
      for (const each of value) this.write(each);
    } else {
      const names = Object.keys(value);
      reply.map(names.length);
      for (const name of names) {
        reply.text(name);
        this.write(value[name]);
      }
    }
  }
}

function isList(value: ReplyValue): value is readonly ReplyValue[] {
  return Array.isArray(value);
}
