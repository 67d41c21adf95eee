/**
 * CleanStop: lets a restarted master prove that it has all the data of its former process.
 *
 * Files alone do not show that, because a crash may have taken any number of writes that a replica still has. So a master
 * that has stored everything for its shutdown leaves a note with its run id and its position. The note counts if the loaded
 * data reach that position. It need not be removed, because the config servers ask only about the last process that they
 * accepted. A missing note is always safe. standing.ts does the same for a crash, as long as the boot lasts.
 */
import { CacheError, readWhole, replaceFile } from '../../../base';
import type { DataNode } from '../data-node';
import { pathIn } from '../persistence/paths';
import type { Identity } from './identity';

const FILE = 'slotcache-stopped';
const NO_STREAM = '-';
const LATER_RUNS_MAX = 3;

export class CleanStop {
  /** The processes whose data this one has loaded completely, oldest first. */
  runIds: readonly string[] = [];

  constructor(
    private readonly node: Pick<DataNode, 'replication' | 'runId' | 'world'>,
    private readonly identity: Identity,
  ) {}

  /** Must be called after the data were loaded. */
  read(): void {
    const { replication, world } = this.node;
    const { id = NO_STREAM, offset = 0 } = replication.streamPosition ?? {};
    this.withFile((path) => {
      if (world.files.size(path) === null) return;
      const [stream, leastOffset, ...runIds] = readWhole(world.files, path).toString().trim().split(' ');
      if (stream === id && offset >= Number(leastOffset)) this.runIds = runIds.filter((each) => /^\w+$/.test(each));
    });
  }

  /** @param isPending whether this process never had a role, so that it passes on the data of its predecessors */
  write(isPending: boolean): void {
    const { replication, runId, world } = this.node;
    const position = replication.streamPosition;
    const earlier = isPending ? [...this.runIds.slice(0, 1), ...this.runIds.slice(1).slice(-LATER_RUNS_MAX)] : [];
    const words = [position?.id ?? NO_STREAM, position === null ? 0 : replication.changedOffset, ...earlier, runId];
    this.withFile((path) => replaceFile(world.files, path, `${words.join(' ')}\n`));
  }

  private withFile(use: (path: string) => void): void {
    const { directory } = this.identity;
    try {
      if (directory !== null) use(pathIn(directory, FILE));
    } catch (error) {
      if (!(error instanceof CacheError)) throw error;
      this.node.world.log('warning', `A clean stop counts as a crash: ${error.message}`);
    }
  }
}
