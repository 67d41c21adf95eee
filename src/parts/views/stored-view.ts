/**
 * StoredView: keeps the newest view of a node in a file, for a start at which no config server answers, and for the
 * recovery of a lost control plane.
 *
 * The file is replaced in the background, and views that arrive meanwhile are combined. So it may be some views behind,
 * and whoever relies on it must wait for `doneVersion`. A file that cannot be read or written is only logged.
 */
import { CacheError, readWhole, replaceFileLater, type World } from '../../base';
import { ClusterView } from '../../slots';

export class StoredView {
  /** The version of the last view that has been written. */
  doneVersion = -1;
  private newest: ClusterView | null = null;
  private isWriting = false;
  private lastFailure = '';

  constructor(
    private readonly world: Pick<World, 'files' | 'log'>,
    readonly path: string,
  ) {}

  /** Returns null if there is no file, or if it is damaged. */
  read(): ClusterView | null {
    const { files, log } = this.world;
    try {
      return files.size(this.path) === null ? null : ClusterView.parse(readWhole(files, this.path).toString());
    } catch (error) {
      if (!(error instanceof CacheError)) throw error;
      log('warning', `The stored view ${this.path} is ignored: ${error.message}`);
      return null;
    }
  }

  write(view: ClusterView): void {
    if (view === this.newest) return;
    this.newest = view;
    if (!this.isWriting) void this.writeNewest();
  }

  /** Writes the newest view again if its write has failed. */
  retry(): void {
    if (this.lastFailure !== '' && !this.isWriting) void this.writeNewest();
  }

  private async writeNewest(): Promise<void> {
    this.isWriting = true;
    let written: ClusterView | null = null;
    while (written !== this.newest) {
      written = this.newest;
      try {
        await replaceFileLater(this.world.files, this.path, [Buffer.from(JSON.stringify(written))]);
        this.lastFailure = '';
        this.doneVersion = written!.version;
      } catch (error) {
        const { message } = error as Error;
        if (message !== this.lastFailure) this.world.log('warning', `The view cannot be stored: ${message}`);
        this.lastFailure = message;
      }
    }
    this.isWriting = false;
  }
}
