/**
 * CacheFiles: saves an embedded cache to an RDB file of the program's choice, and loads one.
 */
import { dirname } from 'node:path';
import { CacheError, completion, demand } from '../../../base';
import { RdbLoader, SnapshotFile } from '../../../storage';
import type { DataNode } from '../data-node';
import { rdbOptions } from '../persistence/snapshot-options';
import { SnapshotRun } from '../persistence/snapshot-run';

type Done = (error: Error | null) => void;

export class CacheFiles {
  /** Resolves when all saves so far have ended. They run one after the other, so that the newest data stay in a file. */
  idle: Promise<unknown> = Promise.resolve();
  private saves = 0;

  constructor(private readonly node: DataNode) {}

  save(path: string): Promise<void> {
    demand(typeof path === 'string', 'save() takes the path of a file as a string');
    const writing = this.saves === 0 ? this.write(path) : this.idle.then(() => this.write(path));
    const saved = writing.finally(() => this.saves--);
    this.saves++;
    this.idle = saved.catch(() => undefined);
    return saved;
  }

  load(path: string): boolean {
    const { keyspace, memory, persistence, world } = this.node;
    if (world.files.size(path) === null) return false;
    const file = world.files.open(path);
    try {
      keyspace.setTime(world.clock.wallMs());
      new RdbLoader(keyspace, file, { keepsExpired: false, isTrial: true }).step(() => false);
      keyspace.flushAll();
      keyspace.reclaim(() => false);
      const loader = new RdbLoader(keyspace, file, { keepsExpired: false });
      for (let isDone = false; !isDone; memory.makeRoom(() => false)) isDone = loader.step(() => true);
      persistence.functions = loader.functions;
      return true;
    } catch (error) {
      throw error instanceof CacheError
        ? new CacheError(error.code, `${path}: ${error.message}`, { cause: error })
        : error;
    } finally {
      file.close();
    }
  }

  private async write(path: string): Promise<void> {
    const { node } = this;
    const { files } = node.world;
    // Several programs may save to one path.
    const draft = `${path}.${node.runId.slice(0, 8)}.tmp`;
    const begin = (done: Done): SnapshotFile =>
      new SnapshotFile(node.keyspace, files, draft, rdbOptions(node, 'rdb', false), done);
    try {
      await completion((done) => new SnapshotRun(node, begin, done));
      await completion((done) => files.renameLater(draft, path, done));
      await completion((done) => files.syncDirectoryLater(dirname(path), done));
    } catch (error) {
      await completion((done) => files.removeLater(draft, () => done(null)));
      throw error;
    }
  }
}
