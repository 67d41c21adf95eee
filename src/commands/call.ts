/**
 * CommandCall: a command while its handler runs, as far as all kinds of nodes have it in common.
 *
 * A node uses one call object for all its commands; `take` points it at the next command. Arguments are borrowed
 * views of the received bytes, numbered from the command's name (0), and valid until the handler returns. Helpers
 * that can fail write the error reply themselves and return NaN or null; the handler then returns, and nothing is
 * thrown.
 *
 * The data node and the proxy share some handlers (common-*.ts, introspection.ts). These see only what CallNode and
 * CallSession declare. A node's own handlers see the subclass.
 */
import { Bytes, parseInt64, parseInteger, type Clock } from '../base';
import type { ReplyWriter } from '../resp';
import { NOT_AN_INTEGER, OUT_OF_INT32, SYNTAX_ERROR, wrongArity } from './errors';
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
  readonly user?: { readonly name: string };
  readonly isSubscriber?: boolean;
  /** The mode of the port that the client has connected to, if it is not that of the node. */
  readonly mode?: 'sentinel' | null;
  name: string;
  libraryName: string;
  libraryVersion: string;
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
  hasUser(name: string): boolean;
  /** Makes it the user of the session if the password is right. */
  authenticate(session: CallSession, credentials: Credentials, command: string): boolean;
}

/** A node, as the shared handlers see it. */
export interface CallNode {
  readonly world: { readonly clock: Clock };
  /** Whether the node is a replica of another; absent on nodes that cannot be one. */
  readonly isReplica?: boolean;
  readonly mode?: 'standalone' | 'cluster';
  /** Absent on nodes whose only user is `default`, with the password of `requirepass`. */
  readonly access?: CallAccess;
  /** The connection to its master, as a client. */
  readonly masterClient?: CallSession | null;
  readonly sessions: ReadonlyMap<number, CallSession>;
  readonly statistics: { deniedAuthentications: number };
  readonly settings: {
    readonly values: { readonly requirepass: string; readonly 'redis-version': string };
    match(patterns: readonly string[]): [name: string, text: string][];
  };
}

/** A handler that every node can use. */
export type CommonHandler = (call: CommandCall) => void;

/** Number of argument views that are reused; a command with more arguments allocates the others. */
const VIEWS_KEPT = 64;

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

  /** What this node adds to the tips of COMMAND INFO. */
  ownTips(_spec: CommandSpec): readonly string[] {
    return [];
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
    return this.arg(i).toString();
  }

  textsFrom(first: number): string[] {
    const texts: string[] = [];
    for (let i = first; i < this.argc; i++) texts.push(this.text(i));
    return texts;
  }

  /** The same with one character per byte. */
  byteStringsFrom(first: number): string[] {
    return Array.from({ length: this.argc - first }, (_, i) => this.arg(first + i).toLatin1());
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
    this.reply.error(isInteger ? outOfRange : notAnInteger);
    return NaN;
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
    this.syntaxError();
    return null;
  }

  syntaxError(): void {
    this.reply.error(SYNTAX_ERROR);
  }

  wrongArity(): void {
    this.reply.error(wrongArity(replyName(this.spec)));
  }
}
