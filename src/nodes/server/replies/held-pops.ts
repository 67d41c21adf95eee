/**
 * HeldPops: what a client has popped returns to its key if the reply never leaves.
 *
 * A pop runs at once, and its reply may then wait seconds for a replica. If the client gives up or is closed meanwhile, that
 * reply has the only copy of the elements. So each session notes where such replies are in its output, and the commands that undo
 * them are made from those bytes. They run as writes of their own, as soon as this master may write.
 *
 * A proxy asks for the replies that it has missed, and puts elements back itself. Nothing is noted for its connections.
 */
import { ascii, isFailpointOn } from '../../../base';
import { commands, resolve, type CommandSpec } from '../../../commands';
import { NO_CONNECTION } from '../../../net';
import { STREAM_LIMITS } from '../../../parts/replication';
import { putBackOf, WAITED_MS_MIN } from '../../../parts/sessions';
import { BatchedCommand, CommandParser, type ReceivedCommand } from '../../../resp';
import type { DataNode } from '../data-node';
import { SUPERUSER } from '../replay';
import { Session } from '../session';

const AGAIN_MS = 25;
const PUT_BACK = ascii('-ERR the reply could not be sent in time, so the popped elements were put back\r\n');

/** A pop, and the positions of its reply in the output of its session. */
export interface HeldPop {
  readonly spec: CommandSpec;
  readonly args: ReceivedCommand;
  readonly database: number;
  /** When the command has arrived, monotonic ms. */
  readonly arrivedMs: number;
  readonly start: number;
  readonly end: number;
}

interface Undoing {
  readonly database: number;
  readonly message: Uint8Array;
}

export class HeldPops {
  /** It has no connection, and passes no check of rights or memory. */
  private runner: Session | null = null;

  constructor(private readonly node: DataNode) {}

  /** The session has just got the reply to a pop, from this position of its output on. */
  add(session: Session, spec: CommandSpec, args: ReceivedCommand, start: number): void {
    const { database, numbering, outputBytes, repliedBytes: end, replyHold } = session;
    if (numbering !== null || replyHold === null || end <= start || isFailpointOn('held-pop-dropped')) return;
    const { pops } = replyHold;
    while (!pops.isEmpty() && pops.peekFront()!.start < outputBytes) pops.shift();
    pops.push({
      spec,
      args: BatchedCommand.copyOf(args),
      database: database.index,
      arrivedMs: session.lastActiveMs,
      start,
      end,
    });
  }

  /** The client has ended its input or closed its connection. */
  clientLeft(session: Session): void {
    const oldest = session.replyHold?.pops.toArray().find(({ start }) => start >= session.outputBytes);
    if (oldest !== undefined && this.node.world.clock.monotonicMs() - oldest.arrivedMs >= WAITED_MS_MIN)
      this.putBack(session);
  }

  /** Puts back the pops whose replies have not left. An error takes the place of each, for a client that still reads. */
  putBack(session: Session): void {
    const { out, outputBytes, replyHold } = session;
    const pops = replyHold?.pops.toArray().filter(({ start }) => start >= outputBytes) ?? [];
    replyHold?.pops.clear();
    if (pops.length === 0) return;
    const bytes = out.take();
    const undoings: Undoing[][] = [];
    let copiedTo = 0;
    for (const { args, database, end, spec, start } of pops) {
      const messages = putBackOf(spec, args, bytes.subarray(start - outputBytes, end - outputBytes))?.messages ?? [];
      undoings.push(messages.map((message) => ({ database, message })));
      out.bytes(bytes, copiedTo, start - outputBytes);
      out.constant(PUT_BACK);
      copiedTo = end - outputBytes;
    }
    out.bytes(bytes, copiedTo, bytes.length);
    replyHold!.replaced(pops, PUT_BACK.length);
    // The last pop is undone first, so that a list gets its order back.
    const all = undoings.reverse().flat();
    const stream = this.node.replication.history.id;
    this.node.world.timers.after(0, () => this.run(all, stream));
  }

  private run(undoings: readonly Undoing[], stream: string): void {
    const { node } = this;
    // The successor may never have got the pops, and would then have the elements twice.
    if (node.isReplica || node.replication.isStopped || node.replication.history.id !== stream)
      return this.reportLoss('this node is no longer the master, and its successor may have the pop');
    if (node.suspension.isActive) return void node.world.timers.after(AGAIN_MS, () => this.run(undoings, stream));
    node.beginBatch();
    const waitsFrom = undoings.findIndex((undoing) => !this.tryToRun(undoing));
    if (waitsFrom !== 0) node.blocking.serve();
    node.endBatch();
    if (waitsFrom >= 0) node.world.timers.after(AGAIN_MS, () => this.run(undoings.slice(waitsFrom), stream));
  }

  /** Returns false if the command must wait. */
  private tryToRun({ database, message }: Undoing): boolean {
    const { node } = this;
    const session = (this.runner ??= runnerOf(node));
    const args = new CommandParser(STREAM_LIMITS);
    args.feed(message, 0, message.length);
    args.next();
    const spec = resolve(commands, args)!;
    session.database = node.keyspace.database(database);
    if (node.areWritesPaused || node.states.leaseRefusal !== null || node.isPausedFor(session, spec, args))
      return false;
    const { errors } = session.reply;
    const misplacement = node.slotGate?.hasObstacle === true ? node.slotGate.reasonAgainst(session, spec, args) : null;
    if (misplacement === null) node.dispatch.executeNested(session, spec, args);
    else session.reply.error(misplacement);
    node.discardedReplies.clear();
    if (session.reply.errors !== errors) this.reportLoss(session.reply.lastError);
    return true;
  }

  private reportLoss(reason: string): void {
    this.node.world.log('warning', `An element that was popped for a client that has left is not put back: ${reason}`);
  }
}

function runnerOf(node: DataNode): Session {
  const session = new Session(0, node, NO_CONNECTION);
  session.user = SUPERUSER;
  session.isApplication = false;
  session.reply.out = node.discardedReplies;
  return session;
}
