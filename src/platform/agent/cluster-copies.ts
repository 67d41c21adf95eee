/**
 * ClusterCopies: what this host keeps of the admin's records, in `clusters/<name>.json`. The agent does not read the contents.
 *
 * A revision stays after the last node of its cluster has gone. By it, an admin with an older state learns that the cluster
 * was moved or deleted.
 */
import { dirname, join } from 'node:path';
import { DAY_MS, type World } from '../../base';
import type { ClusterCopy, CopyStatus } from './protocol';
import { readState, writeState } from './state-files';

/** The admin sends a forgotten revision again if the cluster still has nodes here. */
const REVISION_KEPT_MS = 400 * DAY_MS;

export class ClusterCopies {
  private readonly byName = new Map<string, ClusterCopy>();

  constructor(
    private readonly world: Pick<World, 'clock' | 'files' | 'log'>,
    private readonly folder: string,
  ) {
    const { clock, files } = world;
    for (const name of files.list(folder).filter((each) => each.endsWith('.json'))) {
      this.attempt(() => {
        const copy = readState<ClusterCopy & { storedAtMs: number }>(files, join(folder, name))!;
        if (copy.contents === null && clock.wallMs() - copy.storedAtMs > REVISION_KEPT_MS)
          files.remove(join(folder, name));
        else this.byName.set(copy.cluster, copy);
      });
    }
  }

  statuses(): CopyStatus[] {
    return [...this.byName.values()].map(({ cluster, contents, revision }) => ({
      cluster,
      revision,
      hasContents: contents !== null,
    }));
  }

  get(cluster: string): ClusterCopy | null {
    return this.byName.get(cluster) ?? null;
  }

  keep(copy: ClusterCopy): void {
    const { clock, files } = this.world;
    const isNew = !this.byName.has(copy.cluster);
    this.byName.set(copy.cluster, copy);
    this.attempt(() => {
      files.makeDirectory(this.folder);
      if (isNew) files.syncDirectory(dirname(this.folder));
      writeState(files, join(this.folder, `${copy.cluster}.json`), { ...copy, storedAtMs: clock.wallMs() });
    });
  }

  /** A full disk or a damaged copy must not stop the agent: the admin sends what its next run lacks. */
  private attempt(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.world.log('warning', (error as Error).message);
    }
  }
}
