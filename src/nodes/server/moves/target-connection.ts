/**
 * TargetConnection: a connection from this node to the master of another group, which logs in as a replica does.
 *
 * It carries the commands of a slot feed, and requests between them. Our own nodes do not reply to the commands of a feed.
 * A stock server replies to each, and their number is unknown; so a request follows an ECHO of a random word, which shows
 * where its reply is. Any error reply ends the connection: no command is ever passed over.
 */
import { ascii, AwakeClock, sameBytes, type ByteSink } from '../../../base';
import { addressText, Requests, type Connection, type ConnectionHandler } from '../../../net';
import { NEWEST_RELEASE, type Release } from '../../../parts/replication';
import { decodeReply, ReplyError, replyTypes, type CommandArgument, type Reply, type ReplyParser } from '../../../resp';
import type { Group, SlotMove } from '../../../slots';
import { expectationOf } from '../../../parts/views';
import type { DataNode } from '../data-node';

/** Errors that may pass. `AGAIN` is that of our own nodes. */
const PASSING =
  /^(?:AGAIN|BUSY|CLUSTERDOWN|LOADING|MASTERDOWN|MISCONF|NOAUTH|NOREPLICAS|READONLY|WRONGNODE|WRONGPASS|ERR max number)/;
const SILENCE_MS_MAX = 10_000;
const CHECK_GAP_MS_MAX = 1000;

/** @param isFinal another attempt would end the same way */
export type Failed = (reason: string, isFinal: boolean) => void;

interface Request {
  isAfterEcho: boolean;
  readonly done: (reply: Reply) => void;
}

export class TargetConnection extends Requests<Request> implements ConnectionHandler, ByteSink {
  readonly isStock: boolean;
  private readonly word: string;
  private readonly echoed: Uint8Array;
  private owesReplies = false;
  private readonly clock: AwakeClock;
  private heardMs: number;

  /** @param expected errors that are replies to requests, and do not end the connection */
  constructor(
    private readonly node: DataNode,
    readonly group: Group,
    private readonly failed: Failed,
    private readonly expected: RegExp | null = null,
  ) {
    super();
    this.isStock = group.engine === 'redis';
    this.word = node.world.random.identifier();
    this.echoed = ascii(`$${this.word.length}\r\n${this.word}\r\n`);
    this.clock = new AwakeClock(node.world.clock, CHECK_GAP_MS_MAX);
    this.heardMs = this.clock.nowMs();
  }

  open(opened: () => void): void {
    const { masterauth, masteruser } = this.node.settings.values;
    const { host, id, port } = this.group.master!;
    const expectation = expectationOf(this.node.moves!.view, id).at(0);
    const identify = (): void => (expectation === undefined ? opened() : this.request(expectation, opened));
    const logIn = (connection: Connection): void => {
      if (!this.attach(connection)) return;
      if (masterauth === '') identify();
      else this.request(masteruser === '' ? ['AUTH', masterauth] : ['AUTH', masteruser, masterauth], identify);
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
    if (this.owed === 0) this.heardMs = this.clock.nowMs();
    if (this.owesReplies) this.append(['ECHO', this.word]);
    this.append(words, { isAfterEcho: this.owesReplies, done });
    this.flush();
    this.owesReplies = false;
  }

  /** Sends commands of the feed. */
  write(bytes: Uint8Array, sent?: (bytes: Uint8Array) => void): boolean {
    this.owesReplies = this.isStock;
    return this.isClosed || this.connection!.write(bytes, sent);
  }

  get unsentBytes(): number {
    return this.connection?.unsentBytes ?? 0;
  }

  /** Must be called regularly. */
  checkSilence(nowMs: number): void {
    const isWaiting = this.connection === null || this.owed > 0;
    const silentMs = this.clock.nowMs(nowMs) - this.heardMs;
    if (isWaiting && silentMs > SILENCE_MS_MAX) this.fail(`no answer for ${SILENCE_MS_MAX} ms`);
  }

  fail(reason: string, isFinal = false): void {
    if (this.isClosed) return;
    this.close();
    this.failed(`group ${this.group.id} (${addressText(this.group.master!)}): ${reason}`, isFinal);
  }

  override received(buffer: Uint8Array, start: number, end: number): void {
    this.heardMs = this.clock.nowMs();
    super.received(buffer, start, end);
  }

  protected override protocolBroken(reason: string): void {
    this.fail(`it broke the protocol: ${reason}`);
  }

  closed(error: Error | null): void {
    this.fail(error?.message ?? 'it closed the connection');
  }

  protected override take({ buffer, end, kind, start }: ReplyParser): void {
    const { echoed, oldest: request } = this;
    const isForRequest = request?.isAfterEcho === false;
    if (isForRequest || kind === replyTypes.ERROR || kind === replyTypes.ARRAY) {
      const reply = decodeReply(buffer, start, end, { binary: true });
      // The reply to EXEC has those of its commands.
      const error = [reply].flat().find((each) => each instanceof ReplyError);
      if (error !== undefined && this.expected?.test(error.message) !== true)
        this.fail(error.message.replace(/^(?:AGAIN|IMPORTFAILED) /, ''), !PASSING.test(error.message));
      else if (isForRequest) this.removeOldest()!.done(reply);
    } else if (
      request !== undefined &&
      end - start === echoed.length &&
      sameBytes(echoed, 0, buffer, start, echoed.length)
    ) {
      request.isAfterEcho = false;
    }
  }
}

/** The requests by which an exporter leads the receiver of its slots. stock-target.ts has those for stock servers. */
export interface Target {
  /** Calls `ready` when the target has no keys in the slots, and waits for the feed. */
  prepare(ready: (release: Release) => void): void;
  /** Calls `done` when the target has run everything that was sent. */
  mark(isUrgent: boolean, done: () => void): void;
  /** Like `mark`, and tells whether its replicas and files have it too. @param hold 0, or the hold after which nothing follows */
  confirm(hold: number, done: (isSafe: boolean, isSaving?: boolean) => void): void;
}

/** Returns the requests for a cache-server; importer.ts is the other side. */
export function ownTarget(connection: TargetConnection, { attempt }: SlotMove): Target {
  return {
    prepare: (ready) => connection.request(['SLOTCACHE', 'IMPORT', attempt], () => ready(NEWEST_RELEASE)),
    mark: (isUrgent, done) => connection.request(['SLOTCACHE', 'MARK', Number(isUrgent)], done),
    confirm: (hold, done) => connection.request(['SLOTCACHE', 'SYNC', hold], (reply) => done(reply === 1, reply === 2)),
  };
}
