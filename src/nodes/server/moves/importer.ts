/**
 * Importer: receives the slots of one attempt of a move, at the master of the target. Clients do not see them yet.
 *
 * After SLOTCACHE IMPORT the connection is no longer that of a client:
 *
 *   the reply to IMPORT     +READY and the STREAM_LEVEL, when the slots are empty
 *   commands of the feed    run as those of a master do, without a reply, and go into this node's journal
 *   SLOTCACHE MARK urgent   +OK, when all before it has run
 *   SLOTCACHE SYNC hold     :1 when that is safe; :0 if replicas lack it, :2 if files do. A hold other than 0 is the seal
 *   -AGAIN reason           the exporter must connect again
 *   -IMPORTFAILED reason    that would not help
 *
 * After a seal, this node may be the owner without knowing it. So it takes no new copy until its view says otherwise.
 *
 * The files must also have a view with this move. Otherwise a recovery of the config servers, after a loss of power, could
 * find no trace of the move, and leave the slots with a source that has given them away.
 */
import Denque from 'denque';
import { ascii, backOffMs, isFailpointOn, parseIntegerAt } from '../../../base';
import { commandsToUndoFlush, SlotSweep, STREAM_LEVEL, STREAM_LIMITS } from '../../../parts/replication';
import { COMMAND, CommandParser, NEED_MORE, type ReceivedCommand } from '../../../resp';
import { parseSlots, type ClusterView, type SlotId, type SlotMove } from '../../../slots';
import type { Database, KeyspaceObserver } from '../../../storage';
import type { DataNode } from '../data-node';
import { isNamed, Replayer } from '../replay';
import type { Session } from '../session';
import type { PacedJob } from './pacer';
import type { SlotMoves } from './slot-moves';

/** This limit is above the exporter's window, which one large value may exceed. */
const QUEUED_BYTES_MAX = 4 * 1024 * 1024;
const SYNC_MS_MIN = 100;
const SYNC_MS_MAX = 3200;
const UPPER_S = 83;

/** How long replicas may take to confirm, after they were late so many times. */
export function syncLimitMs(lateSyncs: number): number {
  return backOffMs(SYNC_MS_MIN, SYNC_MS_MAX, isFailpointOn('move-limits-fixed') ? 0 : lateSyncs);
}

interface Request {
  /** The offset of the journal that replicas must have; null for a MARK. */
  readonly offset: number | null;
  /** The offset that must be on disk. */
  readonly savedOffset: number;
  readonly untilMs: number;
}

/** One connection, and what has come over it. */
class Copy {
  sweep: SlotSweep | null = null;
  readonly chunks = new Denque<Buffer>();
  /** The bytes that wait, including the chunk that the parser is reading, which has `chunkBytes`. */
  queuedBytes = 0;
  chunkBytes = 0;
  isPaused = false;
  readonly parser = new CommandParser(STREAM_LIMITS);
  /** The commands that bring flushed keys back. They run before anything else that has come. */
  readonly repairs: Uint8Array[] = [];
  /** The requests that are not answered yet. */
  readonly requests = new Denque<Request>();
  /** The offset of the first SYNC, or of the seal. So most data are on disk before the hold, without a sync per request. */
  savedOffset: number | null = null;

  constructor(
    readonly session: Session,
    readonly replayer: Replayer,
  ) {}

  reply(line: string): void {
    this.session.connection.write(ascii(`${line.replace(/[^ -~]/g, '.')}\r\n`));
  }
}

export class Importer implements PacedJob, KeyspaceObserver {
  /** The hold that was sealed, while its end is unknown; else 0. */
  sealedHold = 0;
  /** `<hold> <stream> <offset>` of the last seal; '' if there was none, or no replica could follow the stream. */
  floor = '';
  readonly slots: readonly SlotId[];
  inTurn = false;
  private copy: Copy | null = null;
  private isExporterUrgent = false;
  private lateSyncs = 0;
  /** The slots were found empty, so all keys in them are from this attempt. */
  private wasEmpty = false;
  private readonly firstView: ClusterView;

  constructor(
    private readonly node: DataNode,
    private readonly moves: SlotMoves,
    public move: SlotMove,
  ) {
    this.slots = parseSlots(move.slots);
    this.firstView = moves.view;
  }

  get isUrgent(): boolean {
    return this.copy !== null && (this.isExporterUrgent || this.move.hold !== 0);
  }

  /** Takes over the connection of a client. Returns an error reply, or null. */
  accept(session: Session): string | null {
    const { moves, node } = this;
    const obstacle = this.sealedHold === 0 ? this.obstacle : 'the slots are being handed over';
    if (obstacle !== null) return `AGAIN ${obstacle}`;
    const strays = this.wasEmpty || this.move.mayCopy ? 0 : moves.countKeys(this.slots);
    if (strays > 0)
      return `IMPORTFAILED it has ${strays} stray keys in these slots; 'slotcache strays move' brings them to their owner, --clear removes them`;
    this.wasEmpty = true;
    this.stop();
    node.controlPlane!.identity.store(node.controlPlane!.lastView);
    const copy = (this.copy = new Copy(session, new Replayer(node, true)));
    copy.sweep = new SlotSweep(node.keyspace, isFailpointOn('copy-not-emptied-first') ? [] : this.slots);
    this.isExporterUrgent = false;
    // The session reads no more commands.
    session.closing = true;
    session.diverted = (buffer, start, end) => {
      if (this.copy !== copy) return;
      session.lastActiveMs = moves.clock.monotonicMs();
      copy.chunks.push(Buffer.from(buffer.subarray(start, end)));
      copy.queuedBytes += end - start;
      this.regulateReading(copy);
      moves.pacer.wake();
    };
    node.keyspace.observe(this);
    moves.pacer.wake();
    return null;
  }

  /** Must be called regularly. */
  tick(): void {
    const { copy, obstacle } = this;
    if (copy === null) return;
    if (obstacle !== null) return this.stop(`AGAIN ${obstacle}`);
    this.flush();
    if (copy.sweep !== null || copy.queuedBytes > 0) this.moves.pacer.wake();
  }

  run(isTimeUp: () => boolean): boolean {
    const { copy, node } = this;
    if (copy === null || node.isKeyspaceFrozen || this.obstacle !== null) return false;
    while (copy.repairs.length > 0) this.repair(copy.repairs.shift()!);
    if (this.copy !== copy) return false;
    if (copy.sweep !== null) {
      if (!copy.sweep.run(isTimeUp)) return true;
      copy.sweep = null;
      copy.reply(`+READY ${STREAM_LEVEL}`);
    }
    node.keyspace.compression.receive();
    do {
      if (node.throttle.level === 'writers') return true;
      if (node.memory.refusal() !== null) this.stop('IMPORTFAILED it has reached its maxmemory');
      if (this.copy !== copy || !this.runSome(copy)) return false;
    } while (!isTimeUp());
    return true;
  }

  /** Sends the replies that are due. Called at the end of a turn, and when a replica has acknowledged. */
  flush(): void {
    const { copy } = this;
    for (let request; (request = copy?.requests.peekFront()) !== undefined; copy!.requests.shift()) {
      const reply = this.replyTo(request);
      if (reply === null) return;
      copy!.reply(reply);
    }
  }

  /** @param error the last reply */
  stop(error: string | null = null): void {
    const { copy } = this;
    if (copy === null) return;
    this.copy = null;
    this.node.keyspace.unobserve(this);
    if (error === null) return copy.session.connection.destroy();
    copy.reply(`-${error}`);
    // The exporter is still sending. A reset of the connection could overtake the error.
    copy.session.connection.resumeReading();
    copy.session.connection.finish();
  }

  keyChanging(): void {}

  /** The keys that have arrived are flushed too, so they must be written again, or the copy must begin again. */
  emptying(database: Database, isAlone = false): void {
    const { copy, node, sealedHold, slots } = this;
    if (copy === null || isFailpointOn('flush-reaches-arriving')) return;
    const commands = isAlone && sealedHold === 0 ? commandsToUndoFlush(node.keyspace, database, slots) : null;
    if (commands === null) this.stop('AGAIN a database was flushed');
    else if (commands.length > 0) copy.repairs.push(commands);
  }

  swapping(database: Database): void {
    this.emptying(database);
  }

  /** The feed may be within a command or a transaction, so its parser and its replayer cannot be used. */
  private repair(commands: Uint8Array): void {
    const parser = new CommandParser(STREAM_LIMITS);
    const replayer = new Replayer(this.node, true);
    parser.feed(commands, 0, commands.length);
    while (parser.next() === COMMAND) {
      const error = replayer.execute(parser);
      if (error !== null) return this.stop(`AGAIN ${error}`);
    }
  }

  private get obstacle(): string | null {
    const { moves, node } = this;
    if (!node.keyspace.slots.follows(moves.rules)) return 'it is applying new slot rules';
    if (moves.leftovers.areIn(this.slots)) return 'it is removing former keys';
    return node.isReplica ? 'it is a replica' : (node.gate?.reasonAgainstWrites ?? null);
  }

  /** Runs a few commands. Returns false if there are none. */
  private runSome(copy: Copy): boolean {
    const { batch, keyspace } = this.node;
    const { chunks, parser, replayer } = copy;
    const count = parser.nextBatch(batch);
    if (count > 0) {
      keyspace.lookahead.fetch(replayer.database, batch, count);
      try {
        for (let i = 0; i < count && this.copy === copy; keyspace.lookahead.at = ++i) this.runCommand(copy, batch[i]);
      } finally {
        keyspace.lookahead.clear();
      }
      return true;
    }
    const answer = parser.next();
    if (answer === COMMAND) this.runCommand(copy, parser);
    else if (answer !== NEED_MORE) this.stop(`IMPORTFAILED ${parser.errorText}`);
    if (answer !== NEED_MORE) return true;
    const chunk = chunks.shift();
    copy.queuedBytes -= copy.chunkBytes;
    copy.chunkBytes = chunk?.length ?? 0;
    this.regulateReading(copy);
    if (chunk !== undefined) parser.feed(chunk, 0, chunk.length);
    return chunk !== undefined;
  }

  private runCommand(copy: Copy, command: ReceivedCommand): void {
    if (isNamed(command, 'slotcache')) return this.takeRequest(copy, command);
    const error = copy.replayer.execute(command);
    if (error !== null) this.stop(`IMPORTFAILED ${error}`);
  }

  private takeRequest(copy: Copy, { argc, buffer, ends, starts }: ReceivedCommand): void {
    const { moves, node } = this;
    const number = argc === 3 ? parseIntegerAt(buffer, starts[2], ends[2]) : NaN;
    if (!(number >= 0)) return this.stop('IMPORTFAILED the request is invalid');
    const isSync = buffer[starts[1]] === UPPER_S;
    this.isExporterUrgent = isSync || number === 1;
    const { offset } = node.journal;
    if (isSync) copy.savedOffset ??= offset;
    if (isSync && number > this.sealedHold && !moves.isHoldOver(this.move, number)) {
      const { feeds, history } = node.replication;
      this.sealedHold = number;
      this.floor = feeds.hasBacklog ? `${number} ${history.id} ${offset}` : '';
      copy.savedOffset = offset;
      moves.updateGate();
    }
    copy.requests.push({
      offset: isSync ? offset : null,
      savedOffset: copy.savedOffset ?? 0,
      untilMs: node.world.clock.monotonicMs() + syncLimitMs(this.lateSyncs),
    });
    if (isSync && !this.isReplicated(offset)) node.replication.waits.needsRequest = true;
    node.turn.join(this);
  }

  /** Returns null if the request must wait. */
  private replyTo({ offset, savedOffset, untilMs }: Request): string | null {
    const { controlPlane, persistence, world } = this.node;
    if (offset === null) return '+OK';
    const isSaved =
      isFailpointOn('move-not-saved') ||
      (persistence.secure(savedOffset) && controlPlane!.identity.secure(this.firstView));
    const isReplicated = this.isReplicated(offset);
    if (isSaved && isReplicated) return ':1';
    if (world.clock.monotonicMs() < untilMs) return null;
    this.lateSyncs++;
    return isReplicated ? ':2' : ':0';
  }

  private isReplicated(offset: number): boolean {
    const { journal, replication } = this.node;
    const hasReplicas = this.moves.view.group(this.move.target)!.members.length > 1;
    return (
      journal.offset - journal.pendingBytes >= offset &&
      replication.feeds.countAcknowledged(offset) >= Math.max(Number(hasReplicas), replication.fixedQuorum)
    );
  }

  private regulateReading(copy: Copy): void {
    if (copy.queuedBytes > QUEUED_BYTES_MAX === copy.isPaused) return;
    copy.isPaused = !copy.isPaused;
    if (copy.isPaused) copy.session.connection.pauseReading();
    else copy.session.connection.resumeReading();
  }
}
