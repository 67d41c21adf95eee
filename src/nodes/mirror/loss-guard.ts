/**
 * LossGuard: keeps a comparison from deleting the last good copy, after the primary side has restarted without its data.
 *
 * It suspects that if the primary has other processes than at the last comparison, and far fewer keys than the secondary. A flush by a
 * client has the same processes, and is copied. The suspicion lasts while clients fill the primary again, until its processes or the mode change.
 */
import { CacheError } from '../../base';
import type { Mirror } from './mirror';

/** A failover may lose the last writes, so a smaller difference is no sign. */
const LOST_KEYS_MIN = 100;

export class LossGuard {
  /** The processes of the primary at the last comparison, and at the one that was refused. */
  private trusted: string | null = null;
  private suspected: string | null = null;

  /** Whether the operator has asked for the loss of what only the secondary has. */
  private isChosen: boolean;

  constructor(private readonly mirror: Mirror) {
    const { epoch, isForced } = mirror.dualWrite;
    this.isChosen = epoch <= 1 || isForced;
  }

  /** The sides have changed their roles. After a forced switch they may differ. */
  switched(): void {
    this.trusted = this.processes;
  }

  /** Must be called before a comparison, when both sides have been refreshed. @throws CacheError REPLY */
  check(): void {
    const { dualWrite, primary, secondary } = this.mirror;
    const { processes } = this;
    const hasLost = 2 * primary.keyCount < secondary.keyCount && secondary.keyCount - primary.keyCount >= LOST_KEYS_MIN;
    if (processes === this.trusted || this.isChosen || (!hasLost && processes !== this.suspected)) {
      this.trusted = processes;
      this.isChosen = false;
      return;
    }
    this.suspected = processes;
    const other = dualWrite.mode === 'source-first' ? 'target-first' : 'source-first';
    throw new CacheError(
      'REPLY',
      `the side that answers clients seems to have restarted without its data, so the keys of the other side are not deleted. Start it with its data, or use the other side with 'slotcache dualwrite set-mode ${other} --force'. To accept the loss, stop the dual write, and start it with --force`,
    );
  }

  private get processes(): string {
    return this.mirror.primary.servers.map(({ runId }) => runId).join();
  }
}
