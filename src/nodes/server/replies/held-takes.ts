/**
 * HeldTakes: what a command has taken away (takes.ts) returns to its key if the reply never leaves.
 *
 * A take runs at once, and its reply may then wait seconds for a replica. If the client gives up or is closed meanwhile, that
 * reply has the only copy. So each session notes where such replies are in its output. An error takes their place, and the
 * commands that undo them run as writes of their own, which need no room. A proxy says when one of its clients has left
 * (SLOTCACHE PUTBACK). Nothing is put back when its connection ends, because it then asks for the replies that it has missed.
 *
 * What always holds:
 * - A transaction or script is undone as a whole or not at all. So it is undone only if all its writes are takes.
 * - A planned switch and a move wait until no take can return any more, because only this master could put it back.
 */
import { ascii, isFailpointOn } from '../../../base';
import { commands, resolve } from '../../../commands';
import { NO_CONNECTION } from '../../../net';
import { STREAM_LIMITS } from '../../../parts/replication';
import { WAITED_MS_MIN } from '../../../parts/sessions';
import { BatchedCommand, CommandParser } from '../../../resp';
import type { DataNode } from '../data-node';
import type { NodeCall, NodeHandler } from '../node-call';
import { SUPERUSER } from '../replay';
import { Session } from '../session';
import { LaterDeletions, mayDelete } from './later-deletions';
import { IS_TAKE, presentFieldsOf, sourceOf, undoingOf, wordAt, type Take } from './takes';

const AGAIN_MS = 25;
const PUT_BACK = ascii('-ERR the reply could not be sent in time, so what the command had taken was put back\r\n');

/** A take that has run. Its own reply is a part of that of its command, or a copy if a script has got it. */
interface Taken extends Take {
  readonly reply: Uint8Array | null;
  readonly start: number;
  readonly end: number;
}

/** A command of a client that has only taken, and the positions of its reply in the output of its session. */
export interface HeldTake {
  readonly takes: readonly Taken[];
  /** Its number on the connection of a proxy. */
  readonly number: number;
  /** The offset of the stream after it. */
  readonly offset: number;
  /** When the command has arrived, monotonic ms. */
  readonly arrivedMs: number;
  /** Where the reply began when the positions of the takes were noted. */
  readonly notedStart: number;
  start: number;
  end: number;
}

interface Undoing {
  readonly take: Take;
  readonly reply: Uint8Array;
  readonly offset: number;
  readonly stream: string;
}

/** Adds the bookkeeping to the handler of a command that takes or deletes. */
export function notingTakes(id: number, handler: NodeHandler): NodeHandler {
  if (IS_TAKE[id]) return (call) => call.node.heldTakes.runTake(handler, call);
  return mayDelete(commands.all[id].name) ? (call) => call.node.heldTakes.runDeletion(handler, call) : handler;
}

export class HeldTakes {
  /** The takes of the running command, and how many changes they have made. */
  open: Taken[] | null = null;
  private openChanges = 0;
  private lastOffset = 0;
  private readonly deletions = new LaterDeletions();
  /** What has lost its reply, and is not back yet. The last one is undone first, so that a list gets its order back. */
  private readonly due: Undoing[] = [];
  /** It has no connection, and passes no check of rights or memory. */
  private runner: Session | null = null;

  constructor(private readonly node: DataNode) {}

  /** Whether a take up to this offset of the stream may still have to be put back. */
  mayReturn(offset = Infinity): boolean {
    const { quorum } = this.node;
    if (this.due.length > 0) return true;
    return quorum !== null && Math.min(offset, this.lastOffset, quorum.keys.lastOffset) > quorum.confirmedOffset;
  }

  runTake(handler: NodeHandler, call: NodeCall): void {
    const { node } = this;
    const { args, database, reply, session, spec } = call;
    const isHeld = node.quorum !== null && !call.isReplay && session.id !== 0 && !node.suspension.isActive;
    const source = isHeld ? sourceOf(call) : null;
    if (source === null) return handler(call);
    const { changes } = node;
    const start = session.repliedBytes;
    if (source.fieldExpiries !== null && this.mayReturn())
      this.deletions.noteFields(database.index, wordAt(args, 1), presentFieldsOf(call), node.journal.offset);
    handler(call);
    if (node.changes === changes) return;
    const copy = call.isInScript ? reply.out.take() : null;
    if (copy !== null) reply.out.bytes(copy, 0, copy.length);
    this.openChanges += node.changes - changes;
    const end = session.repliedBytes;
    (this.open ??= []).push({
      spec,
      args: BatchedCommand.copyOf(args),
      database: database.index,
      source,
      reply: copy,
      start,
      end,
    });
  }

  /** The command with the open takes has ended. It has made so many changes, and its reply begins at this position. */
  close(session: Session, start: number, changes: number): void {
    const { node, open, openChanges } = this;
    const { isSuspended, lastActiveMs, numbering, outputBytes, repliedBytes: end, replyHold } = session;
    this.open = null;
    this.openChanges = 0;
    if (changes !== openChanges || isSuspended || replyHold === null || end <= start) return;
    if (isFailpointOn('held-pop-dropped')) return;
    const { takes } = replyHold;
    while (!takes.isEmpty() && takes.peekFront()!.start < outputBytes) takes.shift();
    this.forgetDeletions();
    const offset = (this.lastOffset = node.journal.offset);
    const number = (numbering?.next ?? 0) - 1;
    takes.push({ takes: open!, number, offset, arrivedMs: lastActiveMs, notedStart: start, start, end });
  }

  runDeletion(handler: NodeHandler, call: NodeCall): void {
    if (call.session === this.runner || !this.mayReturn()) return handler(call);
    this.forgetDeletions();
    this.deletions.run(handler, call, this.node.journal.offset);
  }

  private forgetDeletions(): void {
    const { journal, quorum } = this.node;
    // After a change of role, the stream may have lower offsets.
    if (this.lastOffset > journal.offset) this.deletions.forgetUpTo(Infinity);
    else if (this.due.length === 0) this.deletions.forgetUpTo(quorum!.confirmedOffset - 1);
  }

  /** The client has ended its input or closed its connection. */
  clientLeft(session: Session): void {
    const oldest = session.replyHold?.takes.toArray().find(({ start }) => start >= session.outputBytes);
    if (oldest !== undefined && this.node.world.clock.monotonicMs() - oldest.arrivedMs >= WAITED_MS_MIN)
      this.connectionEnds(session);
  }

  connectionEnds(session: Session): void {
    if (session.numbering === null) this.putBack(session);
  }

  /** Clients of a proxy have left. If this master cannot write now, the proxy gets the replies, and sees to the pops itself. */
  requested(session: Session, isChosen: (number: number) => boolean): void {
    if (this.mayWrite) this.putBack(session, isChosen);
  }

  /** Puts back the takes whose replies have not left. An error takes the place of each, for a client that still reads. */
  putBack(session: Session, isChosen: (number: number) => boolean = () => true): void {
    const { numbering, out, outputBytes, replyHold } = session;
    const held = replyHold?.takes.toArray().filter(({ start }) => start >= outputBytes) ?? [];
    const chosen = held.filter(({ number }) => isChosen(number));
    if (chosen.length === 0 || (session.isSuspended && !session.closing)) return;
    const stream = this.node.replication.history.id;
    const bytes = out.take();
    if (this.due.length === 0) this.node.world.timers.after(0, () => this.runDue());
    let copiedTo = 0;
    for (const { end, notedStart, number, offset, start, takes } of chosen) {
      const shift = start - notedStart - outputBytes;
      for (const take of takes)
        this.due.push({
          take,
          reply: take.reply ?? bytes.subarray(take.start + shift, take.end + shift),
          offset,
          stream,
        });
      out.bytes(bytes, copiedTo, start - outputBytes);
      out.constant(PUT_BACK);
      copiedTo = end - outputBytes;
      numbering?.amend(number, PUT_BACK);
    }
    out.bytes(bytes, copiedTo, bytes.length);
    replyHold!.replaced(chosen, PUT_BACK.length);
  }

  private get mayWrite(): boolean {
    const { controlPlane, pauses, states, suspension, areWritesPaused } = this.node;
    const isAwaited = controlPlane?.writeFreeze.isSettling === true && pauses.owners.size === 1;
    return (!areWritesPaused || isAwaited) && states.leaseRefusal === null && !suspension.isActive;
  }

  private runDue(): void {
    const { due, node } = this;
    const { history, isReplica, isStopped } = node.replication;
    // The successor may never have got the takes, and would then have their elements twice.
    if (isReplica || isStopped || history.id !== due[0].stream) {
      due.length = 0;
      return this.reportLoss('this node is no longer the master, and its successor may have the command');
    }
    if (this.mayWrite) {
      node.beginBatch();
      while (due.length > 0 && this.tryToUndo(due.at(-1)!)) due.pop();
      node.blocking.serve();
      node.endBatch();
    }
    if (due.length > 0) node.world.timers.after(AGAIN_MS, () => this.runDue());
  }

  /** Returns false if it must wait. */
  private tryToUndo({ offset, reply, take }: Undoing): boolean {
    const { deletions, node } = this;
    const session = (this.runner ??= runnerOf(node));
    const key = wordAt(take.args, take.source.keyAt);
    const isDeleted = (field?: Uint8Array): boolean => deletions.has(offset, take.database, key, field);
    // A newer value may have expired, or may have been taken too.
    if (isDeleted() || (take.spec.name === 'GETDEL' && node.quorum?.keys.isWrittenAfter(key, offset) === true))
      return true;
    session.database = node.keyspace.database(take.database);
    const gate = node.moves?.exporter?.isSealDue === true ? null : node.slotGate;
    if (gate?.holds(session, take.spec, take.args) === true) return false;
    const misplacement = gate?.hasObstacle === true ? gate.reasonAgainst(session, take.spec, take.args) : null;
    if (misplacement !== null) this.reportLoss(misplacement);
    else
      for (const tries of undoingOf(take, reply, session.database, node.keyspace.nowMs, isDeleted))
        if (!tries.some((message) => this.run(message))) this.reportLoss(session.reply.lastError);
    return true;
  }

  /** Returns whether the command has succeeded. */
  private run(message: Uint8Array): boolean {
    const session = this.runner!;
    const args = new CommandParser(STREAM_LIMITS);
    args.feed(message, 0, message.length);
    args.next();
    const { errors } = session.reply;
    this.node.dispatch.executeNested(session, resolve(commands, args)!, args);
    this.node.discardedReplies.clear();
    return session.reply.errors === errors;
  }

  private reportLoss(reason: string): void {
    this.node.world.log('warning', `What was taken for a client that has left is not put back: ${reason}`);
  }
}

function runnerOf(node: DataNode): Session {
  const session = new Session(0, node, NO_CONNECTION);
  session.user = SUPERUSER;
  session.isApplication = false;
  session.reply.out = node.discardedReplies;
  return session;
}
