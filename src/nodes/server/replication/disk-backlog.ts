/**
 * DiskBacklog: keeps the replication stream on disk for replicas that lack more of it than memory should hold.
 *
 * It serves two kinds of replica. An *absent* one (absent-replicas.ts) can continue where it stopped, instead of copying
 * all data again. A *joining* one has connected and has not caught up yet; what waits for it on disk does not count against
 * its output limit, so its full synchronisation may take any time without slowing the writers. A replica that has caught
 * up gets no such help, because its lag is what a failover would lose. Nothing is written while all replicas follow.
 *
 * The files read the backlog in memory as one more replica would. So they always end within it, and both together have
 * the stream without a gap. A joining replica is sent copies, which lets memory be reused while its connection stands still.
 *
 * The data files come first. If the disk is short, slow or broken, absent replicas are given up, and the changes for
 * joining ones stay in memory, where the throttle limits them (sync-backlog.ts).
 */
import { buffers, CacheError, KIB, MIB, type ByteSink } from '../../../base';
import {
  BACKLOG_FILE_BYTES,
  BacklogFiles,
  FRAME_BYTES,
  type Backlog,
  type BacklogExtension,
  type BacklogFilesState,
  type Feeds,
  type ReplicaFeed,
} from '../../../parts/replication';
import type { DataNode } from '../data-node';
import { BACKLOG_FILE, pathIn, reasonOf } from '../persistence/paths';
import { hasOwnReplicaLimit } from '../settings/memory-limit';
import { AbsentReplicas } from './absent-replicas';

const REVIEW_EVERY_BYTES = MIB;
const WRITE_BYTES_MAX = 4 * MIB;
const READ_BYTES = 256 * KIB;
/** So many changes wait in memory for a joining replica, so that a short synchronisation needs no disk. */
const MEMORY_BYTES_MAX = 32 * MIB;
const MEMORY_SHARE = 1 / 64;
/** Beyond this multiple of the data, a full synchronisation is the quicker way back. Up to the minimum, either way is quick. */
const ABSENT_FACTOR_MAX = 2;
const ABSENT_BYTES_MIN = 32 * MIB;
/** Of each byte that a joining replica is sent, this part must reduce its lag. So it also catches up with faster writers. */
const CATCH_UP_SHARE = 1 / 8;
const RETRY_AFTER_MS = 60_000;

const release = (bytes: Uint8Array): void => buffers.release(bytes);

export class DiskBacklog implements BacklogExtension {
  /** `review` is due when the stream has reached this offset. */
  reviewOffset = Infinity;
  readonly absent: AbsentReplicas;
  private files: BacklogFiles | null = null;
  /** The offset from which the stream is kept for absent replicas; Infinity if none is awaited. */
  private absentFrom = Infinity;
  /** When the disk may be tried again after an error. It is Infinity as long as the files with the error are being read. */
  private retryAtMs = 0;
  private filesMade = 0;

  constructor(
    private readonly node: DataNode,
    private readonly feeds: Feeds,
  ) {
    this.absent = new AbsentReplicas(node);
  }

  get bytes(): number {
    return this.files?.bytes ?? 0;
  }

  get neededFrom(): number {
    return this.files?.end ?? this.absentFrom;
  }

  has(offset: number): boolean {
    return this.files?.has(offset) === true;
  }

  serve(feed: ReplicaFeed, backlog: Backlog): number {
    try {
      const sent = feed.sendFrom({ end: backlog.end, send: (offset, _, sink) => this.sendCopy(backlog, offset, sink) });
      feed.lagBytesMax = Math.max(0, feed.lagBytesMax - Math.ceil(sent * CATCH_UP_SHARE));
      this.account(feed, backlog);
      return sent;
    } catch (error) {
      this.failed(error);
      this.clear();
      return 0;
    }
  }

  /** Removes the files, and disconnects the replicas that need them. */
  clear(): void {
    const { feeds, files } = this;
    this.absentFrom = Infinity;
    this.files = null;
    files?.close();
    if (this.retryAtMs === Infinity) this.retryAtMs = this.nowMs + RETRY_AFTER_MS;
    for (const feed of feeds.all.filter(isJoining)) {
      if (feeds.backlog?.reaches(feed.position) !== true) feeds.drop(feed);
    }
  }

  /** The node stops. @param keepsFiles whether the next process has their `state` */
  stop(keepsFiles: boolean): void {
    this.retryAtMs = Infinity;
    if (keepsFiles) {
      this.files?.closeFile();
      this.files = null;
    }
    this.clear();
    if (this.filesMade > 0 && !keepsFiles) this.node.persistence.saves.removeLeftovers(BACKLOG_FILE);
  }

  /** What the next process needs for `resume`. */
  get state(): { replicas: number; files: BacklogFilesState | null } {
    return { replicas: this.absent.expected, files: this.mayWrite ? (this.files?.state ?? null) : null };
  }

  /** Continues after a restart, before the backlog in memory is filled. @throws CacheError FILE_FAILED */
  resume(replicas: number, state: BacklogFilesState | null): void {
    this.absent.expected = replicas;
    if (replicas > 0) this.absentFrom = state?.start ?? this.feeds.backlog!.start;
    if (state === null) return;
    this.filesMade = Math.max(0, ...state.segments.map(({ name }) => Number(name.split('-').at(-1))));
    this.files = this.newFiles(state.start);
    this.files.resume(state);
  }

  uses(name: string): boolean {
    return this.files?.uses(name) === true;
  }

  private newFiles(start: number): BacklogFiles {
    const { settings, world } = this.node;
    const { dir } = settings.values;
    return new BacklogFiles(
      world.files,
      (name) => pathIn(dir, name),
      () => `temp-backlog-${++this.filesMade}`,
      start,
    );
  }

  /** Writes what is wanted on disk, and removes what is not. Must be called regularly, and when a replica has left. */
  review(): void {
    const { backlog } = this.feeds;
    const isAwaited = this.absent.review() && this.node.persistence.keepsFiles && this.mayWrite;
    if (backlog === null) return;
    for (const feed of this.feeds.all.filter(isJoining)) this.account(feed, backlog);
    this.absentFrom = isAwaited ? Math.min(this.absentFrom, this.files?.start ?? backlog.start) : Infinity;
    const joiningFrom = Math.min(...this.feeds.all.filter(isJoining).map(({ position }) => position));
    const keptFrom = Math.min(this.absentFrom, joiningFrom);
    this.reviewOffset = keptFrom === Infinity ? Infinity : backlog.end + REVIEW_EVERY_BYTES;
    if (keptFrom === Infinity) return this.clear();
    // A replica whose connection breaks has not received the last bytes that it was sent.
    this.files?.removeBefore(keptFrom - BACKLOG_FILE_BYTES);
    const isFarBehind = backlog.end - joiningFrom > this.memoryBytesMax;
    const wantedEnd = isFarBehind ? backlog.end : backlog.end - backlog.bytesMax;
    if (this.files === null && !isFarBehind && wantedEnd - this.absentFrom < FRAME_BYTES) return;
    try {
      this.extend(backlog, keptFrom, wantedEnd);
    } catch (error) {
      this.failed(error);
    }
  }

  /** @throws CacheError FILE_FAILED */
  private extend(backlog: Backlog, start: number, end: number): void {
    const { memory, persistence, settings, world } = this.node;
    const { dir, 'repl-backlog-disk-size': bytesMax } = settings.values;
    // Files in memory would count against the limit of a container, without the node's knowledge.
    const freeBytes = world.files.isInMemory(dir) ? 0 : world.files.freeBytes(dir);
    if (this.bytes > 0 && (freeBytes < this.bytes / 4 || persistence.appendOnly.health.failure !== null)) {
      this.failed(new CacheError('FILE_FAILED', 'the data files need the room'));
      return this.clear();
    }
    const nextSaveBytes = persistence.keepsFiles ? memory.plainBytes : 0;
    const roomBytes = Math.min(bytesMax, (freeBytes + this.bytes - nextSaveBytes) / 2) - this.bytes;
    const wantedBytes = end - (this.files?.end ?? start);
    if (wantedBytes > roomBytes) this.giveUpAbsent('repl-backlog-disk-size or the disk has no room for more');
    else if (this.bytes > Math.max(ABSENT_BYTES_MIN, ABSENT_FACTOR_MAX * memory.plainBytes))
      this.giveUpAbsent('a full copy is much smaller');
    else if (wantedBytes > backlog.bytesMax + 4 * this.memoryBytesMax) this.giveUpAbsent('the disk is too slow');
    const bytes = Math.min(wantedBytes, roomBytes, WRITE_BYTES_MAX, this.files?.appendBytesMax ?? Infinity);
    if (bytes < FRAME_BYTES || !this.mayWrite || this.files?.isWriting === true) return;
    if (this.files === null) persistence.lockDirectory();
    this.files ??= this.newFiles(start);
    this.append(this.files, backlog, bytes - (bytes % FRAME_BYTES));
  }

  private append(files: BacklogFiles, backlog: Backlog, bytes: number): void {
    const buffer = buffers.take(bytes);
    files.append(backlog.copy(files.end, buffer), (error) => {
      buffers.release(buffer);
      if (files !== this.files) return;
      if (error !== null) return this.failed(error);
      backlog.trim();
      for (const feed of this.feeds.all.filter(isJoining)) this.account(feed, backlog);
      // Less than this waits for the next review, which saves many small writes.
      if (bytes >= REVIEW_EVERY_BYTES) this.review();
    });
  }

  private sendCopy(backlog: Backlog, offset: number, sink: ByteSink): number {
    const buffer = buffers.take(READ_BYTES);
    const bytes = backlog.reaches(offset) ? backlog.copy(offset, buffer) : this.files!.read(offset, buffer);
    if (sink.write(bytes, release)) release(buffer);
    return offset + bytes.length;
  }

  /** Decides how much of its lag a joining replica is excused, and whether it still joins. */
  private account(feed: ReplicaFeed, backlog: Backlog): void {
    const bytesOnDisk = this.has(feed.position) ? this.files!.end - feed.position : 0;
    const isApplying = feed.state === 'online' && (feed.hasAcknowledged || feed.isOld);
    if (!isApplying) feed.lagBytesMax = backlog.end - feed.position;
    feed.excusedBytes = Math.min(bytesOnDisk, feed.lagBytesMax);
    feed.isJoining = !isApplying || bytesOnDisk > 0;
  }

  private giveUpAbsent(reason: string): void {
    if (this.absentFrom === Infinity) return;
    this.absentFrom = Infinity;
    this.absent.giveUp();
    this.node.world.log('notice', `The changes for an absent replica are no longer kept on disk: ${reason}`);
  }

  private failed(error: unknown): void {
    if (!(error instanceof CacheError)) throw error;
    if (this.mayWrite) this.node.world.log('warning', `Changes for replicas cannot wait on disk: ${reasonOf(error)}`);
    this.retryAtMs = this.files === null ? this.nowMs + RETRY_AFTER_MS : Infinity;
    this.absent.giveUp();
  }

  private get mayWrite(): boolean {
    const { settings } = this.node;
    // A user who has limited the lag of replicas must also ask for the disk, with which that limit can be exceeded.
    const hasLimit =
      hasOwnReplicaLimit(settings) && settings.values['client-output-buffer-limit'].replica.hardBytes > 0;
    if (hasLimit && settings.sourceOf('repl-backlog-disk-size') === 'default') return false;
    return settings.values['repl-backlog-disk-size'] > 0 && this.nowMs >= this.retryAtMs;
  }

  private get memoryBytesMax(): number {
    return Math.min(MEMORY_BYTES_MAX, this.node.memory.account.limitBytes * MEMORY_SHARE);
  }

  private get nowMs(): number {
    return this.node.world.clock.monotonicMs();
  }
}

function isJoining(feed: ReplicaFeed): boolean {
  return feed.isJoining && feed.needsStream;
}
