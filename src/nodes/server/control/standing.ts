/**
 * Standing: lets a restarted member prove that it has all that its former process has acknowledged or confirmed.
 *
 * A process writes its append-only file before it does either. Only a loss of power can take those bytes away, and that ends
 * the boot. So a member at work keeps a note with its run id and the id of the boot among these files. The note counts for a
 * process that loads them whole in the same boot, and then stays until that process is at work itself.
 *
 * What always holds: while the note exists, the process acknowledges and confirms only what it has written. A missing note is
 * always safe, because the group then waits for its other members. So it is not synced.
 */
import { CacheError, isFailpointOn, readWhole, replaceFile } from '../../../base';
import type { DataNode } from '../data-node';
import { pathIn } from '../persistence/paths';

const FILE = 'slotcache-running';
/** A note that was touched later than this after its writing is a part of a copy, which may be old. */
const WRITING_MS_MAX = 2000;
const RETRY_MS = 5000;

export class Standing {
  /** The former process whose data this one has; '' if there is none. */
  keptRunId = '';
  /** The process that the note names; '' if there is no note. */
  private notedRunId = '';
  /** The note is younger than this base, unless older files were copied back beside it. */
  private notedBase = '';
  private retryAtMs = -Infinity;

  constructor(private readonly node: Pick<DataNode, 'persistence' | 'runId' | 'settings' | 'world'>) {}

  get isNoted(): boolean {
    return this.notedRunId !== '';
  }

  /** Must be called after the data were loaded. */
  read(): void {
    const { persistence, world } = this.node;
    const { files } = world;
    this.withFile((path) => {
      if (!persistence.directoryLock.isHeld || files.size(path) === null) return;
      const [, boot, writtenMs, runId] = /^(\S+) (\d+) (\w+)\n$/.exec(readWhole(files, path).toString()) ?? [];
      const touchedMs = files.touchedMs(path) ?? Number(writtenMs);
      const isCopy =
        Math.abs(touchedMs - Number(writtenMs)) > WRITING_MS_MAX || (files.touchedMs(this.base) ?? 0) > touchedMs;
      const isSameBoot = boot === files.bootId?.() || isFailpointOn('power-loss-keeps-standing');
      if (runId !== undefined && isSameBoot && !isCopy && persistence.wasLogWhole && this.writesFirst)
        this.keptRunId = this.notedRunId = runId;
      else files.remove(path);
    });
  }

  /** Must be called regularly. @param isAtWork whether it serves as the master, or gets the stream of its master */
  review(isAtWork: boolean): void {
    const { runId, world } = this.node;
    if (!this.writesFirst) return this.withdraw();
    const { base } = this;
    const isCurrent = this.notedRunId === runId && this.notedBase === base;
    if (!isAtWork || isCurrent || world.clock.monotonicMs() < this.retryAtMs) return;
    const boot = world.files.bootId?.() ?? '';
    this.retryAtMs = boot === '' ? Infinity : world.clock.monotonicMs() + RETRY_MS;
    if (boot === '' || isFailpointOn('crash-taken-for-power-loss')) return;
    this.withFile((path) => {
      replaceFile(world.files, path, `${boot} ${world.clock.wallMs()} ${runId}\n`, { syncs: false });
      this.notedRunId = runId;
      this.notedBase = base;
      this.retryAtMs = -Infinity;
    });
  }

  /** Must be called when the append-only file stops getting the changes. */
  withdraw(): void {
    this.keptRunId = '';
    if (!this.isNoted) return;
    this.notedRunId = '';
    this.withFile((path) => this.node.world.files.remove(path));
  }

  private get base(): string {
    const { directory, state } = this.node.persistence.appendOnly;
    return (state === 'on' && directory.parts.at(0)?.path) || '';
  }

  private get writesFirst(): boolean {
    const { health, state } = this.node.persistence.appendOnly;
    return (
      state === 'on' && health.syncFailure === null && !this.node.settings.values['replica-ignore-disk-write-errors']
    );
  }

  private withFile(use: (path: string) => void): void {
    const { appenddirname, dir } = this.node.settings.values;
    try {
      use(pathIn(pathIn(dir, appenddirname), FILE));
    } catch (error) {
      if (!(error instanceof CacheError)) throw error;
      this.node.world.log('verbose', `A crash counts as a loss of power: ${error.message}`);
    }
  }
}
