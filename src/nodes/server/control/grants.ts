/**
 * Grants: the part of a member in the lease of its group (group-lease.ts).
 *
 * A member grants a lease to a master unless it knows a newer epoch. `fencedEpoch` tells the config servers that all its
 * grants for older epochs have ended, and that it will give no more. That must also hold after a restart. So a new
 * process assumes that its predecessor has just given a grant, and gives none before it knows the epoch: from an answer
 * of the leader, or from a file. A pushed view is not enough, because it may come from a config server that is behind.
 *
 * A missing file is always safe. So a failover waits only for the removal of the old one, which also works on a full
 * disk, and the new one is written afterwards.
 */
import { isFailpointOn, readWhole, removeFileLater, replaceFileLater, type World } from '../../../base';
import { CLOCK_RATE_MARGIN } from '../../../failover';
import { pathIn } from '../persistence/paths';
import type { Identity } from './identity';

/** This limit is part of the protocol, because a new process does not know what its predecessor has granted. */
export const GRANT_MS_MAX = 800;
/** A disk that does not respond must not prevent a failover. */
const REMOVAL_MS_MAX = 1000;
const EPOCH_FILE = 'slotcache-epoch';

export class Grants {
  /** The newest epoch of the group that this node has heard of. */
  private epoch = 0;
  /** Whether no earlier process of this node can have known a newer epoch. */
  private isCurrent = false;
  private grantedUntilMs: number;
  /** When the grants for older epochs end. */
  private olderUntilMs: number;
  private raisedMs = -Infinity;
  /** The file that may exist, and the text that it may have. */
  private file: { readonly path: string; readonly text: string } | null = null;
  private isStoring = false;

  constructor(
    private readonly world: World,
    private readonly identity: Identity,
  ) {
    this.grantedUntilMs = world.clock.monotonicMs() + GRANT_MS_MAX * CLOCK_RATE_MARGIN;
    this.olderUntilMs = this.grantedUntilMs;
  }

  /** Must be called after the identity was read. */
  read(): void {
    const { path } = this;
    if (path === null || this.world.files.size(path) === null) return;
    const text = readWhole(this.world.files, path).toString();
    const epoch = Number.parseInt(text, 10);
    this.file = { path, text };
    if (text === this.textOf(epoch)) this.learn(isFailpointOn('grant-forgets-epoch') ? 0 : epoch, true);
  }

  /** @param isCurrent whether the leader has told it */
  learn(epoch: number, isCurrent: boolean): void {
    if (epoch <= this.epoch && (this.isCurrent || !isCurrent)) return;
    this.isCurrent ||= isCurrent;
    if (epoch > this.epoch) {
      this.epoch = epoch;
      this.olderUntilMs = this.grantedUntilMs;
      this.raisedMs = this.world.clock.monotonicMs();
    }
    this.storeIfDue();
  }

  /** Must be called regularly, because the file also depends on the identity and the directory. */
  storeIfDue(): void {
    if (!this.isStoring && this.isFileDue) void this.store();
  }

  /** The node has left its group. */
  forget(): void {
    this.epoch = 0;
    this.isCurrent = false;
  }

  /** Grants a lease to the master of this epoch, or returns why not. */
  grant(epoch: number, durationMs: number): string | null {
    if (!this.isCurrent) return 'this server has not reached a config server since its start';
    if (epoch < this.epoch) return `the epoch of the group is ${this.epoch}, not ${epoch}`;
    const untilMs = this.world.clock.monotonicMs() + durationMs * CLOCK_RATE_MARGIN;
    this.grantedUntilMs = Math.max(this.grantedUntilMs, untilMs);
    return null;
  }

  /** No master of a lower epoch has a grant of this node, or will get one. */
  fencedEpoch(nowMs: number): number {
    const waitsForDisk = this.isFileOld && nowMs - this.raisedMs < REMOVAL_MS_MAX;
    return nowMs < this.olderUntilMs || waitsForDisk ? 0 : this.epoch;
  }

  private get path(): string | null {
    const { directory } = this.identity;
    return directory === null ? null : pathIn(directory, EPOCH_FILE);
  }

  private textOf(epoch: number): string {
    return `${epoch} ${this.identity.group} ${this.identity.node}\n`;
  }

  private get isFileOld(): boolean {
    return this.file !== null && (this.file.path !== this.path || this.file.text !== this.textOf(this.epoch));
  }

  private get isFileDue(): boolean {
    return this.file === null ? this.isCurrent && this.identity.cluster !== '' && this.path !== null : this.isFileOld;
  }

  private async store(): Promise<void> {
    const { files, log } = this.world;
    const warn = ({ message }: Error): void => log('warning', `The epoch cannot be stored: ${message}`);
    this.isStoring = true;
    while (this.isFileDue) {
      if (this.file === null) {
        this.file = { path: this.path!, text: this.textOf(this.epoch) };
        await replaceFileLater(files, this.file.path, [Buffer.from(this.file.text)]).catch(warn);
      } else {
        await removeFileLater(files, this.file.path).catch(warn);
        this.file = null;
      }
    }
    this.isStoring = false;
  }
}
