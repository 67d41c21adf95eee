/**
 * Backups: decides when this machine takes the scheduled backup of the cluster.
 *
 * The destination is the only record, so a restart neither repeats nor skips a backup. Each machine looks at it from time to
 * time, and tells on its card what it has found. A backup that is due falls to the first machine that answers and has not
 * failed; if all have, they take turns. Two machines that cannot see each other may both take one, under different names.
 */
import { HOUR_MS, MINUTE_MS, type World } from '../../base';
import { FIRST_BACKUP_SHARE, periodMs } from '../../operations/backup/period';
import type { Facts } from '../../operations/machines/facts';
import { durationText, timeText } from '../../parts/documents';
import type { BackupJob, BackupOutcome } from './backup-job';
import type { Card } from './cards';
import type { Site } from './site';
import type { Troubles } from './troubles';

export interface BackupState {
  /** The wall time of the newest backup in the destination; 0 if there is none. */
  readonly lastMs: number;
  /** 0 unless the last job has failed. */
  readonly failedAtMs: number;
  readonly isTaking: boolean;
}

const LOOK_EVERY_MS = HOUR_MS;
const RETRY_MS = { min: 15_000, max: 15 * MINUTE_MS };
const LATE_MS_MAX = HOUR_MS;

export class Backups {
  state: BackupState = { lastMs: 0, failedAtMs: 0, isTaking: false };
  private readonly everyMs: number;
  private readonly firstDueMs: number;
  private isBusy = false;
  /** When the last job ended, on the monotonic clock. */
  private endedMs = -Infinity;
  private failure: { readonly reason: string; readonly mustWait: boolean; readonly retryMs: number } | null = null;

  constructor(
    private readonly world: World,
    private readonly site: Pick<Site, 'host' | 'options'>,
    private readonly run: (job: BackupJob) => Promise<BackupOutcome>,
  ) {
    this.everyMs = periodMs(site.options['backup-every'])!;
    this.firstDueMs = world.clock.wallMs() + FIRST_BACKUP_SHARE * this.everyMs;
  }

  /** @param cards those of all machines that answer, with the own one */
  step(facts: Facts, cards: readonly Pick<Card, 'backup' | 'host'>[], troubles: Pick<Troubles, 'note'>): void {
    const { failure, site, world } = this;
    const able = cards
      .flatMap(({ backup, host }) => (backup === undefined ? [] : { host, ...backup }))
      .sort((a, b) => a.failedAtMs - b.failedAtMs || (a.host < b.host ? -1 : 1));
    const lastMs = Math.max(this.state.lastMs, ...able.map((each) => each.lastMs));
    const lateMs = world.clock.wallMs() - (lastMs === 0 ? this.firstDueMs : lastMs + this.everyMs);
    const hasLooked = this.endedMs > -Infinity;
    const isOverdue = hasLooked && lateMs > Math.min(this.everyMs, LATE_MS_MAX);
    if (failure !== null && (isOverdue || !failure.mustWait)) {
      const problem = `${site.host} could not back the cluster up at its last try: ${failure.reason.replace(/\.?$/, '.')}`;
      const remedy = `Remove that cause if it lasts. It tries again within ${durationText(failure.retryMs)}.`;
      troubles.note({ kind: 'backup-fails', id: site.host, problem, remedy });
    }
    if (isOverdue) {
      const problem = lastMs === 0 ? 'The first backup is overdue.' : `The last backup is from ${timeText(lastMs)}.`;
      const remedy = 'Mend the other problems. A backup also waits until no slots move.';
      troubles.note({ kind: 'backup-overdue', id: '', problem, remedy });
    }

    const restedMs = world.clock.monotonicMs() - this.endedMs;
    if (this.isBusy || restedMs < (failure?.retryMs ?? 0)) return;
    const isCalm =
      facts.view.moves.length + facts.view.leftovers.length === 0 &&
      facts.view.groups.every(({ state }) => state === 'serving');
    const takes =
      hasLooked && lateMs >= 0 && isCalm && able[0].host === site.host && !able.some((each) => each.isTaking);
    // While a backup is due, only a backup shows that a failure is over.
    const looks = failure === null ? lastMs > this.state.lastMs || restedMs >= LOOK_EVERY_MS : lateMs < 0;
    const ofOthers = able.filter(({ host }) => host !== site.host).map((each) => each.lastMs);
    if (takes || looks) void this.work(facts.view.cluster, takes, Math.max(0, ...ofOthers));
  }

  private async work(cluster: string, takes: boolean, expectedMs: number): Promise<void> {
    const { clock, log } = this.world;
    const { dir, 'backup-destination': destination, 'backup-keep': keep } = this.site.options;
    this.isBusy = true;
    this.state = { ...this.state, isTaking: takes };
    try {
      const { lastMs, name } = await this.run({ dir, cluster, takes, keepMs: periodMs(keep) });
      this.state = { lastMs, failedAtMs: 0, isTaking: false };
      if (takes) log('notice', `The backup ${name} is complete`);
      else if (lastMs < expectedMs)
        throw new Error(
          `its ${destination} lacks the backup of ${timeText(expectedMs)}; all machines must share one destination`,
        );
      this.failure = null;
    } catch (error) {
      const retryMs = Math.min(this.failure ? 2 * this.failure.retryMs : RETRY_MS.min, RETRY_MS.max, this.everyMs);
      const { message: reason, mustWait = false } = error as Error & { mustWait?: boolean };
      this.failure = { reason, mustWait, retryMs };
      this.state = { ...this.state, failedAtMs: Math.floor(clock.wallMs()), isTaking: false };
    }
    this.endedMs = clock.monotonicMs();
    this.isBusy = false;
  }
}
