/**
 * SaveTail: keeps on disk what a move brings to a node that has save points and no append-only file.
 *
 * The source deletes keys that it may have saved, so the target must have them on disk first. A save for each batch would
 * write all data many times, and would not fit into a hold. So the node saves once, and from that moment on writes its
 * journal to a *tail*: `<dbfilename>.<id>.tail`, in the format of an append-only file. The RDB file names the id, and a
 * start loads both. When the moves are over the tail ends, and the two are a snapshot of that moment. The next save
 * replaces them.
 *
 * While a save is running, either RDB file may be the one that a restart finds. So both have a tail, and data count as
 * durable when both tails have them.
 */
import { EMPTY_BUFFER, isFailpointOn } from '../../../base';
import { AofWriter, type JournalSink } from '../../../storage';
import type { DataNode } from '../data-node';
import { LogFile } from './log-file';
import { pathIn, reasonOf, TAIL_FIELD, tailIdsOf, tailPath } from './paths';

/** The tail goes on for so long after a move, because the next one of a plan would need another save. */
const LINGER_MS = 30_000;
const RETRY_MS = 5000;

interface Tail {
  readonly file: LogFile;
  /** Bytes of the journal that were pending when the save began. The RDB file has these changes. */
  skippedBytes: number;
}

export class SaveTail implements JournalSink {
  /** The tails of the RDB file on disk and of the running save, while they are written. */
  private current: Tail | null = null;
  private next: Tail | null = null;
  /** The id that the running save names, also if its tail has ended. */
  private nextId: string | null = null;
  private wantedUntilMs = -Infinity;
  private retryAtMs = -Infinity;
  private isReading = false;
  private writtenStreamOffset: number | undefined;

  constructor(private readonly node: DataNode) {}

  /** Whether a save must begin, because there is no tail. */
  get needsSave(): boolean {
    return this.isWanted && this.current === null && this.nowMs >= this.retryAtMs;
  }

  /** Says whether slots are moving to this group. */
  want(isWanted: boolean): void {
    this.wantedUntilMs = isWanted ? Infinity : Math.min(this.wantedUntilMs, this.nowMs + LINGER_MS);
  }

  /** Whether the journal is durable up to this offset. If not, a save or a sync begins. */
  secure(offset: number): boolean {
    this.wantedUntilMs = Math.max(this.wantedUntilMs, this.nowMs + LINGER_MS);
    if (this.current === null) return false;
    if (this.tails.every(({ file }) => file.syncedOffset >= offset)) return true;
    this.sync();
    return false;
  }

  /** Must be called regularly. */
  tick(): void {
    if (!this.isReading) return;
    this.sync();
    if (this.tails.length > 0 && (this.isWanted || this.next !== null)) return;
    this.end();
    this.isReading = false;
    this.node.journal.removeReader(this);
  }

  /** A background save begins. Returns the fields for its RDB file. @throws CacheError FILE_FAILED */
  saveBegins(): (readonly [string, string])[] {
    const { journal, settings, world } = this.node;
    if (!this.isWanted) {
      this.end();
      return [];
    }
    const id = (this.nextId = world.random.identifier());
    const writer = new AofWriter(world.files.append(tailPath(this.savePath, id)));
    const failed = (error: Error): void => this.fail(error);
    const file = new LogFile(writer, world.clock.monotonicMs, failed, () => undefined, journal.offset);
    this.next = { file, skippedBytes: journal.pendingBytes };
    world.files.syncDirectory(settings.values['dir']);
    if (!this.isReading) journal.addReader(this);
    this.isReading = true;
    journal.forgetDatabase();
    return [[TAIL_FIELD, id]];
  }

  /** A new RDB file is in place, so the tails of other files are of no use. */
  saved(isBackground: boolean): void {
    const { settings, world } = this.node;
    if (!isBackground) this.end();
    this.current?.file.close();
    this.current = this.next;
    this.next = null;
    for (const id of tailIdsOf(world.files, settings.values)) if (!isBackground || id !== this.nextId) this.remove(id);
    this.nextId = null;
  }

  /** @param mayBeInPlace the file of that save may have replaced the former one, so its tail must stay */
  saveFailed(mayBeInPlace: boolean): void {
    this.end();
    this.retryAtMs = this.nowMs + RETRY_MS;
    if (!mayBeInPlace && this.nextId !== null) this.remove(this.nextId);
    this.nextId = null;
  }

  /** Writes no more. What is on disk stays valid. */
  end(): void {
    for (const { file } of this.tails) file.close();
    this.current = this.next = null;
  }

  write(buffer: Uint8Array, start: number, end: number): void {
    const { journal, replication } = this.node;
    const { streamPosition } = replication;
    try {
      for (const tail of this.tails) {
        tail.file.write(buffer, start + tail.skippedBytes, end, null, streamPosition);
        tail.file.writtenOffset = journal.offset;
        tail.skippedBytes = 0;
      }
      this.writtenStreamOffset = streamPosition?.offset;
    } catch (error) {
      this.fail(error);
    }
  }

  private sync(): void {
    const { journal, replication } = this.node;
    // Pings advance the stream too, and a failover compares the position in the file with the floor of the group.
    if (!journal.isPending && replication.streamPosition?.offset !== this.writtenStreamOffset)
      this.write(EMPTY_BUFFER, 0, 0);
    for (const { file } of this.tails) file.syncLater();
  }

  private fail(error: unknown): void {
    this.node.world.log('warning', `The keys of a move cannot be saved: ${reasonOf(error)}`);
    this.end();
    this.retryAtMs = this.nowMs + RETRY_MS;
  }

  private remove(id: string): void {
    this.node.world.files.removeLater(tailPath(this.savePath, id), () => undefined);
  }

  private get isWanted(): boolean {
    const { appendonly, save } = this.node.settings.values;
    return this.nowMs < this.wantedUntilMs && save.length > 0 && !appendonly && !isFailpointOn('move-not-saved');
  }

  private get tails(): Tail[] {
    return [this.current, this.next].filter((tail) => tail !== null);
  }

  private get savePath(): string {
    const { dbfilename, dir } = this.node.settings.values;
    return pathIn(dir, dbfilename);
  }

  private get nowMs(): number {
    return this.node.world.clock.monotonicMs();
  }
}
