/**
 * CommandCall: a command while its handler runs, as far as all kinds of nodes have it in common.
 *
 * A node uses one call object for all its commands; `take` points it at the next command. Arguments are borrowed
 * views of the received bytes, numbered from the command's name (0), and valid until the handler returns. Helpers
 * that can fail write the error reply themselves and return NaN or null; the handler then returns, and nothing is
 * thrown. The exception is LimitReached, for texts that would fill the heap and replies that would fill the machine.
 *
 * The data node and the proxy share some handlers (common-*.ts, introspection.ts). These see only what CallNode and
 * CallSession declare. A node's own handlers see the subclass.
 */
import { Bytes, HEAP, noHeapRoomFor, parseInt64, parseInteger, type Clock } from '../base';
import type { ReplyWriter } from '../resp';
import { LimitReached, NOT_AN_INTEGER, OUT_OF_INT32, SYNTAX_ERROR, wrongArity } from './errors';
import type { Credentials } from './hello';
import type { CommandArguments } from './keys';
import { isOnlyInProxy } from './families/proxy';
import { replyName } from './replies';
import type { CommandSpec } from './table';

/** A client's connection, as the shared handlers see it. */
export interface CallSession {
  readonly id: number;
  readonly reply: ReplyWriter;
  readonly connection: { readonly remoteAddress: string; readonly localAddress: string };
  /** Monotonic ms. */
  readonly createdMs: number;
  readonly authenticated: boolean;
  /** Whether the client is a replica of this node; absent on nodes that have no replicas. */
  readonly isReplica?: boolean;
  readonly isFromMaster?: boolean;
  readonly user?: {
    readonly name: string;
    readonly acceptsAnyPassword?: boolean;
    accepts?(password: string): boolean;
  };
  readonly isSubscriber?: boolean;
  /** The mode of the port that the client has connected to, if it is not that of the node. */
  readonly mode?: 'sentinel' | null;
  /** The role that a proxy has at that port. */
  readonly role?: 'sentinel' | 'replica' | null;
  name: string;
  libraryName: string;
  libraryVersion: string;
  /** Whether the client has sent CLIENT CAPA redirect. */
  followsRedirects?: boolean;
  /** Set when the node is to read no more commands; the connection is closed after the reply. */
  closing: boolean;
  setAuthenticated(authenticated: boolean): void;
  /** RESET: restores the state of a new connection. */
  reset(): void;
  /** Closes the connection at once, without sending the replies that are still in the output. */
  kill(): void;
  /** The client's line in CLIENT LIST. */
  describe(): string;
}

/** The users of a node. Names and passwords have one character per byte. */
export interface CallAccess {
  readonly hasDefaultPassword: boolean;
  readonly isDelegated: boolean;
  hasUser(name: string): boolean;
  /** Makes it the user of the session if the password is right. A text is the error reply for a limit of that user. */
  authenticate(session: CallSession, credentials: Credentials, command: string): boolean | string;
  passwordFieldOf(session: CallSession): string;
}

/** A node, as the shared handlers see it. */
export interface CallNode {
  /** The error that replaces WRONGPASS while the node does not know its users. */
  readonly loginError?: string | null;
  readonly world: { readonly clock: Clock };
  /** The clock by which keys expire, if that may be another. */
  readonly clock?: Clock;
  /** Whether the node is a replica of another; absent on nodes that cannot be one. */
  readonly isReplica?: boolean;
  /** The default of `availability-zone`. */
  readonly zone?: string;
  readonly mode?: 'standalone' | 'cluster';
  /** Absent on nodes whose only user is `default`, with the password of `requirepass`. */
  readonly access?: CallAccess;
  /** The connection to its master, as a client. */
  readonly masterClient?: CallSession | null;
  readonly sessions: ReadonlyMap<number, CallSession>;
  readonly statistics: { deniedAuthentications: number };
  readonly settings: {
    readonly values: {
      readonly requirepass: string;
      readonly 'redis-version': string;
      readonly 'availability-zone'?: string;
      readonly databases?: number;
    };
    match(patterns: readonly string[], isOwnPassword?: (password: string) => boolean): [name: string, text: string][];
  };
}

/** A handler that every node can use. */
export type CommonHandler = (call: CommandCall) => void;

/** Number of argument views that are reused; a command with more arguments allocates the others. */
const VIEWS_KEPT = 64;
/** Texts of up to this size are made even if the heap is full, so that a client can still log in and mend that. */
const SHORT_TEXT_BYTES = 4096;
/** A character may take two bytes, and a handler may make a copy, such as one in lower case. */
const HEAP_BYTES_PER_BYTE = 4;
const HEAP_BYTES_PER_TEXT = 64;
/** By how much a reply may be larger than all the data from which it is made. */
const REPEATED_BYTES_MAX = 2 ** 30;
const RESULT_TOO_LARGE = 'ERR the result would be over 1 GiB larger than all stored data; ask for fewer elements';

export abstract class CommandCall {
  abstract readonly node: CallNode;
  abstract session: CallSession;
  spec!: CommandSpec;
  reply!: ReplyWriter;
  args!: CommandArguments;
  /** Number of arguments, including the words of the command's name. */
  argc = 0;

  private readonly views: Bytes[] = Array.from({ length: VIEWS_KEPT }, () => new Bytes());

  protected take(spec: CommandSpec, args: CommandArguments, reply: ReplyWriter): void {
    // Most fields do not change from command to command. A comparison is cheaper than the garbage collector's write
    // barrier.
    if (this.spec !== spec) this.spec = spec;
    if (this.reply !== reply) this.reply = reply;
    this.args = args;
    this.argc = args.argc;
  }

  /** Whether this node supports a command. COMMAND and HELP show only those that it does. */
  offers(spec: CommandSpec): boolean {
    return !isOnlyInProxy(spec);
  }

  /** Whether this command may list or close that client. */
  reaches(_client: CallSession): boolean {
    return true;
  }

  /** What this node adds to the tips of COMMAND INFO. */
  ownTips(_spec: CommandSpec): readonly string[] {
    return [];
  }

  /** Replies with an error, for a function that returns whether it has succeeded. */
  fail(error: string): false {
    return this.failWith(false, error);
  }

  /** The same for a function that has another result for a failure. */
  failWith<Result>(result: Result, error: string): Result {
    this.reply.error(error);
    return result;
  }

  /** Argument i; 0 is the command's name. */
  arg(i: number): Bytes {
    const { args } = this;
    const view = i < VIEWS_KEPT ? this.views[i] : new Bytes();
    return view.set(args.buffer, args.starts[i], args.ends[i]);
  }

  /** Whether argument i is this word, ignoring case. `word` is ASCII in lower case. */
  is(i: number, word: string): boolean {
    return this.arg(i).is(word);
  }

  /** Argument i as text (UTF-8); allocates. */
  text(i: number): string {
    this.checkRoomForTexts(i, i + 1);
    return this.arg(i).toString();
  }

  /** The beginning of argument i: enough to quote it in an error, or to compare it with known words. */
  shortText(i: number): string {
    const { buffer, start, end } = this.arg(i);
    return new Bytes(buffer, start, Math.min(end, start + SHORT_TEXT_BYTES)).toString();
  }

  /** The same for the arguments from `first` on, one at a time. */
  *shortTextsFrom(first: number): Generator<string> {
    for (let i = first; i < this.argc; i++) yield this.shortText(i);
  }

  textsFrom(first: number): string[] {
    this.checkRoomForTexts(first, this.argc);
    const texts: string[] = [];
    for (let i = first; i < this.argc; i++) texts.push(this.arg(i).toString());
    return texts;
  }

  /** The same with one character per byte. */
  byteStringsFrom(first: number): string[] {
    this.checkRoomForTexts(first, this.argc);
    return Array.from({ length: this.argc - first }, (_, i) => this.arg(first + i).toLatin1());
  }

  private checkRoomForTexts(first: number, end: number): void {
    const bytes = first < end ? this.args.ends[end - 1] - this.args.starts[first] : 0;
    if (bytes > SHORT_TEXT_BYTES && !HEAP.admits(bytes * HEAP_BYTES_PER_BYTE + (end - first) * HEAP_BYTES_PER_TEXT))
      throw new LimitReached(noHeapRoomFor('these arguments'));
  }

  /**
   * For loops that can repeat an element, so that a short command could ask for terabytes.
   * @param bytes the size of the result so far
   * @param laterBytesMin the least size of its rest
   */
  checkResultSize(bytes: number, laterBytesMin = 0): void {
    if (bytes + laterBytesMin > REPEATED_BYTES_MAX) throw new LimitReached(RESULT_TOO_LARGE);
  }

  /** Argument i as an integer within ±(2^53 − 1); NaN after the error reply. */
  integer(i: number, error = NOT_AN_INTEGER): number {
    const value = parseInteger(this.arg(i));
    if (Number.isNaN(value)) this.reply.error(error);
    return value;
  }

  /** Argument i as a 32-bit integer; NaN after one of the error replies. */
  int32(i: number, notAnInteger = NOT_AN_INTEGER, outOfRange = OUT_OF_INT32): number {
    const value = parseInteger(this.arg(i));
    if (value >= -(2 ** 31) && value < 2 ** 31) return value;
    const isInteger = !Number.isNaN(value) || parseInt64(this.arg(i)) !== null;
    return this.failWith(NaN, isInteger ? outOfRange : notAnInteger);
  }

  /** Argument i as an int64; null after the error reply. */
  int64(i: number, error = NOT_AN_INTEGER): bigint | null {
    const value = parseInt64(this.arg(i));
    if (value === null) this.reply.error(error);
    return value;
  }

  /** Argument i as an int64, limited to ±(2^53 − 1), which is enough for offsets. NaN after the error reply. */
  clampedInteger(i: number, error = NOT_AN_INTEGER): number {
    const value = parseInteger(this.arg(i));
    if (!Number.isNaN(value)) return value;
    const exact = this.int64(i, error);
    if (exact === null) return NaN;
    return exact < 0n ? Number.MIN_SAFE_INTEGER : Number.MAX_SAFE_INTEGER;
  }

  /** Argument i as ON or OFF; null after the error reply. */
  onOrOff(i: number): boolean | null {
    if (this.is(i, 'on')) return true;
    if (this.is(i, 'off')) return false;
    return this.failWith(null, SYNTAX_ERROR);
  }

  syntaxError(): void {
    this.reply.error(SYNTAX_ERROR);
  }

  wrongArity(): void {
    this.reply.error(wrongArity(replyName(this.spec)));
  }
}
