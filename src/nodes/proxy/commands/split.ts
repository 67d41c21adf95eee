/**
 * Split: one command that several servers run together, from the division to the merged reply.
 *
 * It is divided by server, not by key: MGET of a hundred keys over three groups becomes three commands. Each part has
 * a ticket in the queue of its backend. The client's queue has one ticket, the parent, which gets the merged reply
 * when the last part is answered. The parts are not atomic together (reliability promise X3): if one fails, the whole
 * reply is its error.
 *
 * Before the first byte of any part is written, each server is asked whether it takes commands.
 */
import { copyBytes, STAR, widen } from '../../../base';
import type { CommandArguments, CommandSpec, Merge } from '../../../commands';
import { writeBulk, writeHead, type ReceivedCommand, type ReplyWriter } from '../../../resp';
import type { Session } from '../clients/session';
import { commandOf } from '../clients/well-formed';
import type { ProxyNode } from '../proxy-node';
import type { Backend } from '../servers/backend';
import type { Lane } from '../servers/lanes';
import { isError } from '../servers/replies';
import { RETRIES_MAX } from '../servers/retries';
import { mergeReplies, type PartReplies } from './merge';
import type { TransactionPart } from './transaction-part';
import { sharedArgumentCount } from '../routing/command-facts';
import type { Route } from '../routing/route';
import { releaseTicket, type ReplyReceiver, type Ticket } from '../clients/ticket';

/** "*", any count, CR LF. */
const HEAD_BYTES_MAX = 16;
export const NO_OWNERS = new Int16Array(0);

/** Makes one reply from those of the parts. */
export type Merger = (parts: PartReplies, reply: ReplyWriter) => void;

export class Split implements ReplyReceiver {
  /** The replies so far, by the number of their part. */
  protected readonly replies: Uint8Array[] = [];
  /** Number of parts whose reply has not come. */
  private waiting: number;
  /** Bytes of replies that are kept until the last one comes. */
  keptBytes = 0;
  /** The client has its reply. Replies to parts that still come are dropped. */
  isOver = false;
  transaction: TransactionPart | undefined;

  constructor(
    /** The ticket in the client's queue, which gets the merged reply. */
    readonly parent: Ticket,
    private readonly merge: Merge | Merger,
    partCount: number,
    private readonly owners: Int16Array = NO_OWNERS,
    private readonly isWrite = false,
  ) {
    this.waiting = partCount;
  }

  get session(): Session | null {
    return this.isOver ? null : this.parent.session;
  }

  get hasError(): boolean {
    return this.replies.some(isError);
  }

  /** Gives each backend a ticket for its part. The caller appends the parts themselves. */
  expectFrom(backends: readonly Backend[]): void {
    for (let i = 0; i < backends.length; i++) {
      backends[i].beginFor(this.parent.session!);
      backends[i].expectFor(this, i, RETRIES_MAX);
    }
  }

  take(part: number, buffer: Uint8Array, start: number, end: number): void {
    if (this.isOver) return;
    this.replies[part] = widen(Buffer.allocUnsafe(end - start));
    copyBytes(buffer, start, end, this.replies[part], 0);
    this.keptBytes += end - start;
    this.parent.session?.addBufferedBytes(end - start);
    this.partEnded();
  }

  /** Writes the merged reply after the last part was answered. */
  writeReply(reply: ReplyWriter): void {
    if (typeof this.merge === 'function') this.merge(this.replies, reply);
    else mergeReplies(this.merge, this.replies, this.owners, reply, this.isWrite);
  }

  /** The merger must then expect gaps in the list of replies. */
  endIfAnySucceeded(): void {
    if (this.replies.some((reply) => !isError(reply))) this.complete();
  }

  protected partEnded(): void {
    if (--this.waiting === 0) this.complete();
  }

  /** Sends the reply, from the replies to the parts that have come. */
  protected complete(): void {
    const { parent } = this;
    if (this.isOver) return;
    this.isOver = true;
    parent.owed = 0;
    if (parent.session === null) releaseTicket(parent);
    else parent.session.completed(parent, this);
  }
}

/** Which backend gets which keys of a command. */
export class Division {
  readonly backends: Backend[] = [];
  /** Number of keys in each part. */
  readonly keyCounts: number[] = [];
  /** The part of each key, in the order of the keys. */
  readonly owners: Int16Array;

  constructor(keyCount: number) {
    this.owners = new Int16Array(keyCount);
  }

  /** Divides a command that has waited, by the present view. Each of its keys must have a server. */
  static of(node: ProxyNode, database: number, lane: Lane, spec: CommandSpec, args: CommandArguments): Division {
    const division = new Division(Math.floor((args.argc - spec.firstKey - sharedArgumentCount(spec)) / spec.keyStep));
    for (let key = 0; key < division.owners.length; key++) {
      const at = spec.firstKey + key * spec.keyStep;
      const slot = node.route.rules.slotOf(args.buffer, args.starts[at], args.ends[at]);
      division.give(key, node.dispatch.placement.serverAt({ database, slot, args, at }, lane)!);
    }
    return division;
  }

  /** Assigns the key with index `key` to `backend`. */
  give(key: number, backend: Backend): void {
    let part = backend.part;
    if (part >= this.backends.length || this.backends[part] !== backend) {
      part = this.backends.length;
      backend.part = part;
      this.backends.push(backend);
      this.keyCounts.push(0);
    }
    this.owners[key] = part;
    this.keyCounts[part]++;
  }

  /** Returns each part as a command of its own. */
  pieces(spec: CommandSpec, args: CommandArguments): ReceivedCommand[] {
    const { firstKey, keyStep } = spec;
    const shared = sharedArgumentCount(spec);
    const positions = this.keyCounts.map((count) => new Int32Array(1 + count * keyStep + shared));
    const filled = positions.map(() => 1);
    let at = firstKey;
    for (const part of this.owners) for (let i = 0; i < keyStep; i++) positions[part][filled[part]++] = at++;
    for (const own of positions) for (let i = 1; i <= shared; i++) own[own.length - i] = args.argc - i;
    return positions.map((own) => commandOf(args, own));
  }

  /** Appends each part to its backend's output: the command's name, its keys with their values, and what follows them. */
  write(route: Route, args: CommandArguments): void {
    const { backends, keyCounts, owners } = this;
    const step = route.spec.keyStep;
    const shared = sharedArgumentCount(route.spec);
    for (let part = 0; part < backends.length; part++) {
      const { out } = backends[part];
      out.reserve(HEAD_BYTES_MAX);
      out.position = writeHead(out.buffer, out.position, STAR, 1 + keyCounts[part] * step + shared);
      writeBulk(out, args.buffer, args.starts[0], args.ends[0]);
    }
    for (let key = 0; key < owners.length; key++) {
      const { out } = backends[owners[key]];
      const first = route.keys.positions[key];
      for (let i = first; i < first + step; i++) writeBulk(out, args.buffer, args.starts[i], args.ends[i]);
    }
    for (let i = args.argc - shared; i < args.argc; i++)
      for (const { out } of backends) writeBulk(out, args.buffer, args.starts[i], args.ends[i]);
  }
}
