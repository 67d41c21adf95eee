/**
 * Rollback: keeps what a member has and its master lacks, before a full synchronisation replaces it (promise F4).
 *
 * If the writes since the fork are all at hand, they are saved as commands (lost-writes.ts). Otherwise the member saves a
 * snapshot, `lost-<epoch>.rdb`, and the synchronisation waits for that. It also does so if it cannot tell whether it is
 * ahead. The model is the rollback files of MongoDB.
 *
 * The group needs its replica more than these files. So only the last `lost-snapshots-max` are kept, none may take the
 * room of the node's next save, and a failure is only logged.
 */
import { CacheError, isFailpointOn } from '../../../base';
import { SnapshotFile, type StreamPosition } from '../../../storage';
import type { ServerLeaseAnswer } from '../../../parts/views';
import type { DataNode } from '../data-node';
import { pathIn, reasonOf } from '../persistence/paths';
import { rdbOptions } from '../persistence/snapshot-options';
import { SnapshotRun } from '../persistence/snapshot-run';
import { freeName, writeLostWrites, type Demotion } from './lost-writes';

export type Fork = Pick<ServerLeaseAnswer, 'epoch' | 'forkOffset' | 'forkStream'>;

export class Rollback {
  /** Where the group has left the stream of this node, by the last word of the config servers. */
  fork: Fork = { epoch: 0, forkOffset: -1, forkStream: '' };
  /** What was last discarded since the start; null if nothing was. */
  last: Demotion | null = null;
  /** The data that `last` is about, as their stream and offset. */
  private lastData = '';
  private run: SnapshotRun | null = null;
  private proceed: () => void = () => undefined;

  constructor(private readonly node: DataNode) {}

  /** Saves the writes since the fork as commands, as far as they are at hand. */
  saveWrites(): Demotion {
    const { epoch, forkOffset, forkStream } = this.fork;
    const demotion = writeLostWrites(this.node, forkStream, forkOffset, epoch);
    // The fork says nothing about a restarted replica that is in the master's own stream. A full sync shows if it is not.
    if (demotion.discardedBytes >= 0 || !this.node.controlPlane!.isPending) this.record(demotion);
    return demotion;
  }

  /**
   * Must be called when the master announces a snapshot with this position. Returns whether the data may be replaced at
   * once. If not, `proceed` is called when they may.
   */
  allowsFullSync({ id, offset }: Omit<StreamPosition, 'database'>, proceed: () => void): boolean {
    const { moves, replication, settings } = this.node;
    this.proceed = proceed;
    if (this.run !== null) return false;
    if (!moves!.hasKeys || (id === replication.history.id && offset >= replication.offset)) return true;
    // If nothing was saved so far, a newer fork may give another result.
    const { discardedBytes = 0, isComplete = false } = this.last ?? {};
    const isKnown = this.lastData === this.data && (discardedBytes > 0 || (discardedBytes < 0 && isComplete));
    const demotion = isKnown ? this.last! : this.saveWrites();
    if (demotion.isComplete || isFailpointOn('better-copy-destroyed')) return true;
    // A failed snapshot is not repeated for the same data.
    this.record({ ...demotion, isComplete: true });
    if (settings.values['lost-snapshots-max'] === 0) this.logFailure('lost-snapshots-max is 0');
    else this.attempt(() => this.beginSnapshot());
    return this.run === null;
  }

  stop(): void {
    this.run?.abandon();
  }

  private beginSnapshot(): void {
    const { node } = this;
    const path = node.persistence.saves.temporaryPath();
    const written = (error: Error | null): void => {
      this.run = null;
      if (error === null) this.attempt(() => this.keep(path));
      else this.logFailure(reasonOf(error));
      node.tasks.betweenCommands(this.proceed);
    };
    const options = rdbOptions(node, 'rdb', false);
    this.run = new SnapshotRun(
      node,
      (done) => new SnapshotFile(node.keyspace, node.world.files, path, options, done),
      written,
    );
  }

  private keep(temporaryPath: string): void {
    const { files, log } = this.node.world;
    const { dir, 'lost-snapshots-max': countMax } = this.node.settings.values;
    const neededBytes = this.node.persistence.keepsFiles ? files.size(temporaryPath)! : 0;
    const lacksRoom = (): boolean => (files.freeBytes?.(dir) ?? Infinity) < neededBytes;
    const name = freeName(files, dir, this.fork.epoch, 'rdb');
    const kept = [...oldestFirst(files.list(dir)), name];
    files.rename(temporaryPath, pathIn(dir, name));
    files.syncDirectory(dir);
    while (kept.length > countMax || (kept.length > 0 && lacksRoom())) {
      log(
        'warning',
        `Removing ${kept[0]}: ${kept.length > countMax ? 'lost-snapshots-max is reached' : 'the disk is short'}`,
      );
      files.remove(pathIn(dir, kept.shift()!));
    }
    if (kept.length === 0) return this.logFailure('it would leave no room for the next save');
    this.last = { ...this.last!, file: name };
    log('warning', `This node may have writes that its master lacks. All its data are saved in ${name}`);
  }

  private attempt(work: () => void): void {
    try {
      work();
    } catch (error) {
      if (!(error instanceof CacheError)) throw error;
      this.logFailure(reasonOf(error));
    }
  }

  private logFailure(reason: string): void {
    this.node.world.log('warning', `This node may have writes that its master lacks, and keeps no snapshot: ${reason}`);
  }

  private record(demotion: Demotion): void {
    this.last = demotion;
    this.lastData = this.data;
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
