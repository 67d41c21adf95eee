/**
 * Rollback: keeps what a member has and its master lacks, before a full synchronisation replaces it (promise F4).
 *
 * If the writes since the fork are all at hand, they are saved as commands (lost-writes.ts). Otherwise the member saves a
 * snapshot, `lost-<epoch>.rdb`, and the synchronisation waits for that. It also does so if it cannot tell whether it is
 * ahead. The model is the rollback files of MongoDB.
 *
 * A replica without config servers does the same if it keeps files and its master has less of the stream, as after a start with an empty
 * disk. So does a single server that is made a replica, perhaps by a REPLICAOF in the wrong direction.
 *
 * Only `lost-snapshots-max` snapshots are kept, and none may take the room of the node's next save. If one cannot be kept and the fork
 * is known, the loss is that of any failover, and is only logged. If it is unknown, these may be the only good data, so a node that keeps
 * files refuses the synchronisation.
 */
import { CacheError, isFailpointOn, sum } from '../../../base';
import { SnapshotFile, type StreamPosition } from '../../../storage';
import type { ServerLeaseAnswer } from '../../../parts/views';
import type { DataNode } from '../data-node';
import { failureOf, pathIn, reasonOf } from '../persistence/paths';
import { rdbOptions } from '../persistence/snapshot-options';
import { SnapshotRun } from '../persistence/snapshot-run';
import { freeName, keptOffsetOf, writeLostWrites, type Demotion } from './lost-writes';

const MUCH_LARGER_FACTOR = 2;

export type Fork = Pick<ServerLeaseAnswer, 'epoch' | 'forkOffset' | 'forkStream'>;

export class Rollback {
  /** Where the group has left the stream of this node, by the last word of the config servers. */
  fork: Fork = { epoch: 0, forkOffset: -1, forkStream: '' };
  /** What was last discarded since the start; null if nothing was. */
  last: Demotion | null = null;
  /** The data that `last` is about, as their stream and offset. */
  private lastData = '';
  /** The same for the last snapshot. */
  private savedData = '';
  private run: SnapshotRun | null = null;
  private proceed: (refusal: string | null) => void = () => undefined;

  constructor(private readonly node: DataNode) {}

  /** Saves the writes since the fork as commands, as far as they are at hand. */
  saveWrites(): Demotion {
    const { epoch, forkOffset, forkStream } = this.fork;
    const demotion = writeLostWrites(this.node, forkStream, forkOffset, epoch);
    // The fork says nothing about a restarted replica that is in the master's own stream. A full sync shows if it is not.
    if (demotion.discardedBytes >= 0 || this.node.controlPlane?.isPending !== true) this.record(demotion);
    if (demotion.file !== '') this.node.persistence.setAside.review();
    return demotion;
  }

  /**
   * Must be called when the master announces a snapshot with this position. Returns whether the data may be replaced at
   * once. If not, `proceed` is called later, with the reason if they must stay.
   */
  allowsFullSync({ id, offset }: Omit<StreamPosition, 'database'>, proceed: (refusal: string | null) => void): boolean {
    const { controlPlane, keyspace, persistence, replication, settings } = this.node;
    this.proceed = proceed;
    if (this.run !== null) return false;
    // A server that has never had a replica has no stream, so its offset says nothing about its data.
    const isComparable = id === replication.history.id || (controlPlane === null && replication.offset > 0);
    const isMasterAhead = isComparable && offset >= replication.offset;
    if (!isMasterAhead && controlPlane !== null) this.markDropped();
    if (isMasterAhead || keyspace.usedDatabases().every(({ size }) => size === 0)) return true;
    if (controlPlane === null && !persistence.keepsFiles) return true;
    // If nothing was saved so far, a newer fork may give another result.
    const { discardedBytes = 0, isComplete = false } = this.last ?? {};
    const isKnown = this.lastData === this.data && (discardedBytes > 0 || (discardedBytes < 0 && isComplete));
    const demotion = isKnown ? this.last! : this.saveWrites();
    const isSaved = this.isUnrelated ? this.savedData === this.data : demotion.isComplete;
    if (isSaved || isFailpointOn('better-copy-destroyed')) return true;
    // A failed snapshot is not repeated for the same data.
    this.record({ ...demotion, isComplete: true });
    if (settings.values['lost-snapshots-max'] === 0) {
      this.logFailure('lost-snapshots-max is 0');
      return true;
    }
    const failure = failureOf(() => this.beginSnapshot());
    if (failure !== null) this.node.world.timers.endOfTurn(() => this.ended(failure));
    return false;
  }

  stop(): void {
    this.run?.abandon();
  }

  /** No restore may bring these writes back. If the fork is unknown, any write may be among them. */
  private markDropped(): void {
    const { history, offset } = this.node.replication;
    const keptOffset = keptOffsetOf(history, this.fork.forkStream, this.fork.forkOffset) ?? 0;
    const streams = [history.id, ...history.forks.flatMap(({ end, id }) => (end > keptOffset ? id : []))];
    if (offset > keptOffset) this.node.persistence.history.noteDropped(streams, keptOffset);
  }

  private beginSnapshot(): void {
    const { node } = this;
    const path = node.persistence.saves.temporaryPath();
    const written = (error: Error | null): void => {
      this.run = null;
      this.ended(error === null ? failureOf(() => this.keep(path)) : reasonOf(error));
    };
    const options = rdbOptions(node, 'rdb', false);
    this.run = new SnapshotRun(
      node,
      (done) => new SnapshotFile(node.keyspace, node.world.files, path, options, done),
      written,
    );
  }

  private ended(failure: string | null): void {
    const { persistence, tasks } = this.node;
    const isRefused = failure !== null && (this.isUnrelated || this.last!.discardedBytes < 0) && persistence.keepsFiles;
    if (isRefused) this.last = { ...this.last!, isComplete: false };
    else if (failure !== null) this.logFailure(failure);
    const remedy = "Make room on its disk, or accept their loss with 'lost-snapshots-max 0'";
    const refusal = `it may have data that its master lacks, and cannot set them aside (${failure}). ${remedy}`;
    tasks.betweenCommands(() => this.proceed(isRefused ? refusal : null));
  }

  /** @throws CacheError FILE_FAILED */
  private keep(temporaryPath: string): void {
    const { files, log } = this.node.world;
    const { dir, 'lost-snapshots-max': countMax } = this.node.settings.values;
    const sizeOf = (name: string): number => files.size(pathIn(dir, name)) ?? 0;
    const bytes = files.size(temporaryPath)!;
    const earlier = oldestFirst(files.list(dir));
    // The snapshots of a node that has been emptied must not push out the one that has its data.
    const largest = [...earlier].sort((a, b) => sizeOf(b) - sizeOf(a)).at(0);
    const spare = earlier.filter((name) => name !== largest || sizeOf(name) <= MUCH_LARGER_FACTOR * bytes);
    let lackingBytes = this.node.persistence.keepsFiles ? bytes - files.freeBytes(dir) : 0;
    if (lackingBytes > sum(spare, sizeOf)) {
      files.remove(temporaryPath);
      throw new CacheError('FILE_FAILED', 'it would leave no room for the next save');
    }
    const name = freeName(files, dir, this.fork.epoch, 'rdb');
    files.rename(temporaryPath, pathIn(dir, name));
    files.syncDirectory(dir);
    this.last = { ...this.last!, file: name };
    this.savedData = this.data;
    log('warning', `This node may have writes that its master lacks. All its data are saved in ${name}`);
    for (const [i, old] of spare.entries()) {
      const isSurplus = earlier.length - i >= countMax;
      if (!isSurplus && lackingBytes <= 0) break;
      log('warning', `Removing ${old}: ${isSurplus ? 'lost-snapshots-max is reached' : 'the disk is short'}`);
      lackingBytes -= sizeOf(old);
      files.remove(pathIn(dir, old));
    }
    this.node.persistence.setAside.review();
  }

  private logFailure(reason: string): void {
    this.node.world.log('warning', `This node may have writes that its master lacks, and keeps no snapshot: ${reason}`);
  }

  private record(demotion: Demotion): void {
    this.last = demotion;
    this.lastData = this.data;
  }

  /** A successor that forks at the very start of the stream may also lack the data with which that stream began. */
  private get isUnrelated(): boolean {
    return this.fork.forkOffset === 0;
  }

  private get data(): string {
    const { history, offset } = this.node.replication;
    return `${history.id} ${offset}`;
  }
}

function oldestFirst(names: readonly string[]): string[] {
  return names
    .map((name) => /^lost-(\d+)(?:-(\d+))?\.rdb$/.exec(name))
    .filter((match) => match !== null)
    .sort((a, b) => Number(a[1]) - Number(b[1]) || Number(a[2] ?? 1) - Number(b[2] ?? 1))
    .map(([name]) => name);
}
