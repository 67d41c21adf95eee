/**
 * AdaptedConnection: makes an external server look like one that has RESP3 and all databases, so that the rest of the
 * proxy need not know what it lacks. Each connection finds that out for itself, because a service may be upgraded.
 *
 *   RESP3       If HELLO 3 is refused, it succeeds here, and replies are converted. Tracking is refused then.
 *   databases   Before the first SELECT or MULTI, all databases are tried, while later commands wait. It would be too late
 *               to wait for a SELECT to fail, because the commands behind it would have run in the former database.
 *
 * Each command causes one command at the server. One that must not run is replaced by a harmless one, so the replies keep
 * their order by themselves. Once a server is known to lack nothing, bytes pass in both directions without being read.
 *
 * The proxy sends HELLO before all commands but AUTH, and a SELECT after each transaction that has one. A connection that
 * subscribes names one channel in each command, and sends nothing else but PING.
 */
import Denque from 'denque';
import { ascii, EMPTY_BUFFER, Output, parseIntegerAt, type ByteSink } from '../../../base';
import { commands, resolve, type CommandSpec } from '../../../commands';
import type { Connection, ConnectionHandler } from '../../../net';
import {
  BatchedCommand,
  COMMAND,
  CommandParser,
  NEED_MORE,
  NO_LIMITS,
  REPLY,
  ReplyParser,
  replyTypes,
  writeCommand,
  type ReceivedCommand,
} from '../../../resp';
import type { ProxyNode } from '../proxy-node';
import { OWN_CLIENT_PREFIX } from '../../../parts/external';
import { isAboutDatabase } from '../../../parts/places';
import type { Dial } from '../servers/link';
import { contentOf, elementsOf, errorLine, errorTextOf } from '../servers/replies';
import { aggregate, plain, ReplyConverter, type Form } from './reply-converter';
import { formOf } from './reply-forms';

const { ARRAY, ERROR, MAP, PUSH } = replyTypes;

/** These errors do not say that a command is missing. Services word those that do in many ways. */
const PASSING = /^(?:BUSY|CLUSTERDOWN|DENIED|LOADING|MASTERDOWN|NOAUTH|TRYAGAIN|WRONGPASS|ERR max) /;
/** So many databases are tried, and the last one, which stands for all further ones. */
const TRIED_DATABASES_MAX = 256;
const ERROR_BYTES_MAX = 1024;
const TYPE_BYTES_MAX = 16;

const ok = replacedBy(ascii('+OK\r\n'));
const pong = replacedBy(ascii('+PONG\r\n'));
const emptyMap = replacedBy(ascii('%0\r\n'));
const noTracking = replacedBy(errorLine('ERR the external server has no RESP3'));
const push = aggregate(PUSH, [plain]);
/** The form of SUNSUBSCRIBE is told from the others, because a Redis Cluster also sends its confirmation unasked. */
const shardLeft: Form = (reply) => push(reply);
const unchanged: Form = (reply) => {
  const { at } = reply;
  reply.skip();
  reply.out.bytes(reply.buffer, at, reply.at);
};

/** @param selects false if the caller never sends SELECT */
export function adaptedDial({ settings }: Pick<ProxyNode, 'settings'>, dial: Dial, selects = true): Dial {
  return (address, handler, opened) => {
    const adapted = new AdaptedConnection(handler, selects ? settings.values['databases'] : 0);
    dial(address, adapted, (connection) => {
      adapted.server = connection;
      opened(adapted);
    });
  };
}

class AdaptedConnection implements Connection, ConnectionHandler {
  server!: Connection;
  private isTransparent = false;
  /** Whether replies are converted; null while HELLO is not answered. */
  private converts: boolean | null = false;
  /** No HELLO will come any more. */
  private isGreeted = false;
  private isSubscriber = false;
  private isDestroyed = false;
  private failure: Error | null = null;
  /** The databases whose SELECT the server has accepted; null until they are tried. */
  private selectable: Set<number> | null;
  private hasAllDatabases: boolean;
  /** The database that the proxy has selected, if the server lacks it. */
  private missingDatabase: number | null = null;
  /** The command that waits while the databases are tried. Later ones stay in their parser. */
  private waiting: ReceivedCommand | null = null;
  /** The forms of the commands since MULTI; null outside of a transaction. */
  private queued: Form[] | null = null;
  /** The forms of the outstanding replies. */
  private readonly expected = new Denque<Form>();
  private readonly commands = new CommandParser(NO_LIMITS);
  private readonly replies = new ReplyParser();
  private readonly converter = new ReplyConverter();
  private readonly out = new Output();

  constructor(
    private readonly handler: ConnectionHandler,
    private readonly databases: number,
  ) {
    this.hasAllDatabases = databases === 0;
    this.selectable = databases === 0 ? new Set() : null;
  }

  // ── commands ─────────────────────────────────────────────────────────────────────────────────────────────────

  write(bytes: Uint8Array, sent?: (bytes: Uint8Array) => void): boolean {
    if (this.isTransparent) return this.server.write(bytes, sent);
    this.commands.feed(bytes, 0, bytes.length);
    this.sendCommands();
    return true;
  }

  writeShort(buffer: Uint8Array, length: number): boolean {
    return this.isTransparent && this.server.writeShort?.(buffer, length) === true;
  }

  private sendCommands(): void {
    while (this.waiting === null && this.commands.next() === COMMAND) this.send(this.commands);
    if (this.waiting !== null) this.commands.retain();
    this.out.flush(this.server);
  }

  private send(command: ReceivedCommand): void {
    const spec = resolve(commands, command);
    const name = spec?.name;
    this.isGreeted ||= name !== 'AUTH' && name !== 'HELLO';
    if (this.selectable === null && (name === 'SELECT' || name === 'MULTI')) return this.tryDatabases(command);
    if (name === 'CLIENT INFO' && this.queued === null) this.giveName();
    if (name === 'SELECT') return this.select(command);
    if (this.missingDatabase !== null && usesDatabase(spec)) return this.refuse();
    this.forward(command, spec === null ? this.ifConverted(plain) : this.formOf(spec, command));
    if (name === 'MULTI') this.queued ??= [];
  }

  /** The mirror tells the proxies from other writers by this name. Each connection that may write begins with CLIENT INFO. */
  private giveName(): void {
    writeCommand(this.out, ['CLIENT', 'SETNAME', `${OWN_CLIENT_PREFIX}proxy`]);
    this.expected.push(() => undefined);
  }

  private forward({ buffer, commandStart, commandEnd }: ReceivedCommand, form: Form): void {
    this.out.bytes(buffer, commandStart, commandEnd);
    this.expect(form);
  }

  private expect(form: Form): void {
    this.queued?.push(form);
    this.expected.push(this.queued === null ? form : unchanged);
  }

  private formOf(spec: CommandSpec, command: ReceivedCommand): Form {
    const { name } = spec;
    if (name === 'HELLO') return this.hello();
    if (name === 'CLIENT TRACKING' || name === 'CLIENT CACHING') return this.tracking;
    if (name === 'CLIENT INFO' || name === 'CLIENT KILL') return optional;
    if (name === 'EXEC' || name === 'DISCARD') return this.endTransaction();
    if (spec.family !== 'pubsub' || !name.endsWith('SUBSCRIBE')) return this.ifConverted(formOf(spec, command));
    this.isSubscriber = true;
    return name === 'SUNSUBSCRIBE' ? shardLeft : push;
  }

  private ifConverted(form: Form): Form {
    if (this.converts === null) return this.decidedLater(form);
    return this.converts ? form : unchanged;
  }

  private decidedLater(form: Form): Form {
    return (reply) => (this.converts === true ? form : unchanged)(reply);
  }

  private hello(): Form {
    this.converts = null;
    return (reply) => {
      this.converts = this.replies.kind !== MAP;
      (this.converts && !PASSING.test(errorIn(reply)) ? emptyMap : unchanged)(reply);
    };
  }

  /** In RESP2 a server accepts tracking, and then sends nothing. */
  private readonly tracking: Form = (reply) => (this.converts === true ? noTracking : optional)(reply);

  private endTransaction(): Form {
    const results = aggregate(ARRAY, this.queued ?? []);
    this.queued = null;
    return (reply) => (reply.arrayLength() < 0 ? this.ifConverted(plain) : results)(reply);
  }

  // ── databases ────────────────────────────────────────────────────────────────────────────────────────────────

  private tryDatabases(command: ReceivedCommand): void {
    const count = Math.min(this.databases, TRIED_DATABASES_MAX + 1);
    const selectable = new Set<number>();
    this.waiting = BatchedCommand.copyOf(command);
    for (let database = count - 1; database >= 0; database--) {
      writeCommand(this.out, ['SELECT', database === count - 1 ? this.databases - 1 : database]);
      this.expected.push((reply) => {
        const error = errorIn(reply);
        if (PASSING.test(error)) this.failure = new Error(error);
        if (error === '') selectable.add(database);
        if (database === 0 && this.failure === null) this.resume(selectable, selectable.size === count);
      });
    }
  }

  private resume(selectable: Set<number>, hasAll: boolean): void {
    const { waiting } = this;
    this.selectable = selectable;
    this.hasAllDatabases = hasAll;
    this.missingDatabase = this.has(0) ? null : 0;
    this.waiting = null;
    if (waiting !== null) this.send(waiting);
    this.sendCommands();
  }

  /** A connection that could select nothing is still in database 0. */
  private has(database: number): boolean {
    const selectable = this.selectable!;
    return selectable.size === 0 ? database === 0 : selectable.has(Math.min(database, TRIED_DATABASES_MAX));
  }

  private select(command: ReceivedCommand): void {
    const database = parseIntegerAt(command.buffer, command.starts[1], command.ends[1]);
    // The proxy wants the error of the server.
    if (database < 0) return this.forward(command, unchanged);
    const isPresent = this.has(database);
    this.missingDatabase = isPresent ? null : database;
    if (isPresent && this.selectable!.size > 0) return this.forward(command, unchanged);
    writeCommand(this.out, ['PING']);
    this.expect(ok);
  }

  /** A command without its arguments makes the server discard a transaction. */
  private refuse(): void {
    writeCommand(this.out, [this.queued === null ? 'PING' : 'GET']);
    this.expected.push(replacedBy(errorLine(noSuchDatabase(this.missingDatabase!))));
  }

  // ── replies ──────────────────────────────────────────────────────────────────────────────────────────────────

  received(buffer: Uint8Array, start: number, end: number): void {
    if (this.isTransparent) return this.handler.received(buffer, start, end);
    if (this.isDestroyed) return;
    const { converter, replies } = this;
    replies.feed(buffer, start, end);
    while (this.failure === null) {
      const answer = replies.next();
      if (answer === NEED_MORE) break;
      if (answer === REPLY) this.take(replies);
      else this.failure = new Error(`it broke the protocol: ${replies.errorText}`);
    }
    this.isTransparent = this.hasAllDatabases && this.converts === false && this.isGreeted && this.isIdle;
    // A server that is sending a long reply must not seem silent.
    if (converter.out.length === 0) this.handler.received(EMPTY_BUFFER, 0, 0);
    else converter.out.flush(this.toHandler);
    if (this.failure !== null) this.destroy();
  }

  private get isIdle(): boolean {
    return this.expected.isEmpty() && this.commands.bufferedBytes + this.replies.bufferedBytes === 0;
  }

  private take({ buffer, end, kind, start }: ReplyParser): void {
    const { converter, expected } = this;
    converter.begin(buffer, start, end);
    if (kind === PUSH || (kind === ARRAY && this.isSubscriber && this.converts === true)) {
      const type = contentOf(elementsOf(buffer.subarray(start, end))[0]).toString('latin1', 0, TYPE_BYTES_MAX);
      const isAsked = type === 'sunsubscribe' ? expected.peekFront() === shardLeft : /^pong$|subscribe$/i.test(type);
      if (isAsked) expected.shift();
      return (/^pong$/i.test(type) ? pong : push)(converter);
    }
    (expected.shift() ?? unchanged)(converter);
  }

  private readonly toHandler: ByteSink = {
    write: (bytes) => this.deliver(bytes, bytes.length),
    writeShort: (buffer, length) => this.deliver(buffer, length),
  };

  private deliver(buffer: Uint8Array, length: number): true {
    if (!this.isDestroyed) this.handler.received(buffer, 0, length);
    return true;
  }

  // ── the connection ───────────────────────────────────────────────────────────────────────────────────────────

  get remoteAddress(): string {
    return this.server.remoteAddress;
  }

  get localAddress(): string {
    return this.server.localAddress;
  }

  get isLocal(): boolean {
    return this.server.isLocal;
  }

  get unsentBytes(): number {
    return this.server.unsentBytes + this.commands.bufferedBytes;
  }

  pauseReading(): void {
    this.server.pauseReading();
  }

  resumeReading(): void {
    this.server.resumeReading();
  }

  end(): void {
    this.dropWaiting();
    this.server.end();
  }

  finish(): void {
    this.dropWaiting();
    this.server.finish();
  }

  destroy(): void {
    this.isDestroyed = true;
    this.server.destroy();
  }

  closed(error: Error | null): void {
    this.dropWaiting();
    this.replies.stop();
    this.handler.closed(this.failure ?? error);
  }

  private dropWaiting(): void {
    this.waiting = null;
    this.commands.stop();
  }
}

function replacedBy(bytes: Uint8Array): Form {
  return (reply) => {
    reply.skip();
    reply.out.constant(bytes);
  };
}

/** The form of a command that the proxy can do without, if its error has one of the codes that Redis uses for that. */
function optional(reply: ReplyConverter): void {
  const error = errorIn(reply);
  const isKnown = error === '' || PASSING.test(error) || /^(?:ERR|NOPERM) /.test(error);
  (isKnown ? unchanged : replacedBy(errorLine(`ERR ${error}`)))(reply);
}

function errorIn({ at, buffer, end }: ReplyConverter): string {
  return buffer[at] === ERROR ? errorTextOf(buffer.subarray(at, Math.min(end, at + ERROR_BYTES_MAX))) || 'ERR' : '';
}

function usesDatabase(spec: CommandSpec | null): boolean {
  if (spec === null) return true;
  const hasKeys = spec.firstKey > 0 || spec.movableKeys || spec.declaration.proxy === 'owner';
  return (hasKeys && spec.family !== 'pubsub') || isAboutDatabase(spec);
}

function noSuchDatabase(database: number): string {
  return `ERR the external server of the dual write has no database ${database}; use another one until this cluster is the primary`;
}
