/**
 * DiskClient: a client of a node that can crash. It knows only what the node has replied before the crash.
 *
 * Its connection is a list of replies. Each reply arrives at the moment when it is written. Every command belongs to
 * a unit of the history (disk-history.ts). A reply that is not an error acknowledges the unit if the command is a
 * write. (PFCOUNT is not a write here. It caches its result in the value, but its reply does not promise that this is
 * durable.)
 */
import { commands, FLAG_WRITE } from '../../src/commands';
import { encodeCommand, replyEnd } from '../../src/resp';
import type { Connection } from '../../src/net';
import type { DataNode } from '../../src/nodes/server';
import { Session } from '../../src/nodes/server/session';
import type { Timers } from '../../src/base';
import type { Sentence } from './sentences';

const ERROR = '-'.charCodeAt(0);
/** Stands for a reply that acknowledges no unit. */
const NO_UNIT = 0;

/** Called for every reply, with its text (one character per byte) and the unit of its command. */
export type OnReply = (reply: string, unit: number) => void;

export class DiskClient implements Connection {
  readonly remoteAddress = 'disk:0';
  readonly localAddress = 'disk:0';
  readonly isLocal = true;
  readonly unsentBytes = 0;
  isClosed = false;
  private readonly session: Session;
  /** The units whose replies have not arrived yet. */
  private readonly units: number[] = [];
  private unread: Buffer = Buffer.alloc(0);
  /** Whether the last command was a write, or belongs to a transaction with a write. */
  private hasWritten = false;

  constructor(
    node: DataNode,
    id: number,
    private readonly timers: Timers,
    private readonly onReply: OnReply,
  ) {
    this.session = new Session(id, node, this);
    node.sessions.set(id, this.session);
  }

  /** Sends a command, which runs at once. `unitOf` is called after that and returns its unit. */
  say(words: Sentence, unitOf: () => number): void {
    const isInTransaction = this.session.transaction !== null;
    this.hasWritten = (isInTransaction && this.hasWritten) || isWrite(words);
    const message = encodeCommand(words.map((word) => Buffer.from(word, 'latin1')));
    this.session.received(message, 0, message.length);
    const unit = unitOf();
    this.units.push(this.hasWritten ? unit : NO_UNIT);
  }

  write(bytes: Uint8Array): boolean {
    if (this.isClosed) return true;
    this.unread = Buffer.concat([this.unread, bytes]);
    let start = 0;
    for (;;) {
      const end = replyEnd(this.unread, start, this.unread.length);
      if (end < 0) break;
      this.onReply(this.unread.toString('latin1', start, end), this.units.shift()!);
      start = end;
    }
    this.unread = this.unread.subarray(start);
    return true;
  }

  pauseReading(): void {
    // This connection does not read by itself.
  }

  resumeReading(): void {
    // See `pauseReading`.
  }

  finish(): void {
    this.end();
  }

  end(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.timers.endOfTurn(() => this.session.closed());
  }

  destroy(): void {
    this.end();
  }
}

function isWrite([name = '', subcommand = '']: Sentence): boolean {
  const spec = commands.byName(name);
  return (((spec?.subcommands?.byName(subcommand) ?? spec)?.flags ?? 0) & FLAG_WRITE) !== 0;
}

/** Whether a reply is an error. */
export function isError(reply: string): boolean {
  return reply.charCodeAt(0) === ERROR;
}
