/**
 * Backups: decides when this machine takes the scheduled backup of the cluster.
 *
 * The destination is the only record, so a restart neither repeats nor skips a backup. Each machine looks at it from time to
 * time, and tells on its card what it has found. A backup that is due falls to the first machine that answers and has not
 * failed; if all have, they take turns. Two machines that cannot see each other may both take one, under different names.
 * A machine whose clock differs from most others takes none. The settings of the cluster override the flags.
 */
import { ENDLESS_MINUTES, HOUR_MS, MINUTE_MS, periodMs, type World } from '../../base';
import { FIRST_BACKUP_SHARE, isInFuture, KEPT_COUNT_MIN } from '../../operations/backup/retention';
import type { Facts } from '../../operations/machines/facts';
import { durationText, shellWord, timeText } from '../../parts/documents';
import type { Trouble } from '../../parts/views';
import type { BackupJob, BackupOutcome } from './backup-job';
import { type Card } from './cards';
import { hasWrongClock } from './self-check';
import type { Site } from './site';
import type { Troubles } from './troubles';

export type BackupState = NonNullable<Card['backup']>;

const LOOK_EVERY_MS = HOUR_MS;
/** An operator who has accepted a drop, or deleted the newest backup, waits for the end of a finding. */
const LOOK_SOON_MS = 30_000;
const RETRY_MS = { min: 15_000, max: 15 * MINUTE_MS };
const LATE_MS_MAX = HOUR_MS;

type Schedule = Required<Pick<BackupJob, 'countMin' | 'everyMs' | 'keepMs'>>;

export class Backups {
  private own: BackupState = { lastMs: 0, failedAtMs: 0, isTaking: false };
  private schedule: Schedule;
  private hasWrongClock = false;
  private drop: BackupOutcome['drop'];
  private isBusy = false;
  /** When the schedule began and when the last job ended, on the monotonic clock. */
  private begunMs: number;
  private endedMs = -Infinity;
  private failure: { readonly reason: string; readonly mustWait: boolean; readonly retryMs: number } | null = null;

  constructor(
    private readonly world: World,
    private readonly site: Pick<Site, 'host' | 'options'>,
    private readonly run: (job: BackupJob) => Promise<BackupOutcome>,
  ) {
    this.schedule = scheduleOf(site.options, {});
    this.begunMs = world.clock.monotonicMs();
  }

  /** It is null without a schedule. With a wrong clock, this machine comes after all others. */
  get state(): BackupState | null {
    if (this.schedule.everyMs === null) return null;
    return this.hasWrongClock ? { ...this.own, lastMs: 0, failedAtMs: Number.MAX_SAFE_INTEGER } : this.own;
  }

  /** @param cards those of all machines that answer, with the own one */
  step(
    facts: Facts,
    cards: readonly Pick<Card, 'backup' | 'host' | 'wallMs'>[],
    troubles: Pick<Troubles, 'note'>,
  ): void {
    const { failure, site, world } = this;
    const { clock } = world;
    this.schedule = scheduleOf(site.options, facts.view.settings);
    this.hasWrongClock = hasWrongClock(site.host, cards);
    const { everyMs } = this.schedule;
    if (everyMs === null) this.begunMs = clock.monotonicMs();
    if (everyMs === null || this.hasWrongClock) return;
    const able = cards
      .flatMap(({ backup, host }) => (backup === undefined ? [] : { host, ...backup }))
      .sort((a, b) => a.failedAtMs - b.failedAtMs || (a.host < b.host ? -1 : 1));
    const latestOf = (states: readonly BackupState[]): number =>
      Math.max(0, ...states.map((each) => each.lastMs).filter((atMs) => !isInFuture(atMs, clock.wallMs())));
    const lastMs = latestOf([this.own, ...able]);
    const lateMs =
      lastMs === 0
        ? clock.monotonicMs() - this.begunMs - FIRST_BACKUP_SHARE * everyMs
        : clock.wallMs() - lastMs - everyMs;
    const hasLooked = this.endedMs > -Infinity;
    const isFirst = able.at(0)?.host === site.host;
    const isOverdue = hasLooked && lateMs > Math.min(everyMs, LATE_MS_MAX);
    for (const trouble of this.troublesOf(lastMs, isOverdue, isFirst)) troubles.note(trouble);

    const restedMs = clock.monotonicMs() - this.endedMs;
    if (this.isBusy || restedMs < Math.min(everyMs, failure?.retryMs ?? 0)) return;
    const isCalm =
      facts.view.moves.length + facts.view.leftovers.length === 0 &&
      facts.view.groups.every(({ state }) => state === 'serving');
    const takes = hasLooked && lateMs >= 0 && isCalm && isFirst && !able.some((each) => each.isTaking);
    const isDoubted =
      (isFirst && this.drop !== undefined) ||
      able.some((each) => each.failedAtMs > 0 && each.lastMs > 0 && each.lastMs < lastMs);
    const isStale = lastMs !== this.own.lastMs || restedMs >= (isDoubted ? LOOK_SOON_MS : LOOK_EVERY_MS);
    // While a backup is due, only a backup shows that a failure is over.
    const looks = failure === null ? isStale : lateMs < 0;
    if (takes || looks)
      void this.work(facts.view.cluster, takes, latestOf(able.filter(({ host }) => host !== site.host)));
  }

  private *troublesOf(lastMs: number, isOverdue: boolean, isFirst: boolean): Iterable<Trouble> {
    const { drop, failure, site } = this;
    if (failure !== null && (isOverdue || !failure.mustWait)) {
      const problem = `${site.host} could not back the cluster up at its last try: ${failure.reason.replace(/\.?$/, '.')}`;
      const remedy = `Remove that cause if it lasts. It tries again within ${durationText(failure.retryMs)}.`;
      yield { kind: 'backup-fails', id: site.host, problem, remedy };
    }
    if (isOverdue) {
      const problem = lastMs === 0 ? 'The first backup is overdue.' : `The last backup is from ${timeText(lastMs)}.`;
      const remedy = 'Mend the other problems. A backup also waits until no slots move.';
      yield { kind: 'backup-overdue', id: '', problem, remedy };
    }
    if (drop !== undefined && isFirst) {
      const remedy = `If keys were lost, 'slotcache backups restore ${shellWord(drop.name)} --replace' brings them back, and the next backup ends this problem. If not, run 'slotcache backups accept-drop'.`;
      yield { kind: 'backup-shrunk', id: '', problem: drop.text, remedy };
    }
  }

  private async work(cluster: string, takes: boolean, expectedMs: number): Promise<void> {
    const { schedule } = this;
    const { clock, log } = this.world;
    const { dir, 'backup-destination': destination } = this.site.options;
    this.isBusy = true;
    this.own = { ...this.own, isTaking: takes };
    try {
      const { drop, lastMs, name } = await this.run({ dir, cluster, takes, ...schedule });
      this.own = { lastMs, failedAtMs: 0, isTaking: false };
      this.drop = drop;
      if (takes) log('notice', `The backup ${name} is complete`);
      else if (lastMs < expectedMs)
        throw new Error(
          `its ${destination} lacks the backup of ${timeText(expectedMs)}; all machines must share one destination`,
        );
      this.failure = null;
    } catch (error) {
      const retryMs = Math.min(this.failure ? 2 * this.failure.retryMs : RETRY_MS.min, RETRY_MS.max, schedule.everyMs!);
      const { message: reason, mustWait = false } = error as Error & { mustWait?: boolean };
      this.failure = { reason, mustWait, retryMs };
      this.own = { ...this.own, failedAtMs: Math.floor(clock.wallMs()), isTaking: false };
    }
    this.endedMs = clock.monotonicMs();
    this.isBusy = false;
  }
}

/** @param settings those of the cluster, in which 0 leaves a time to the flags */
function scheduleOf(options: Site['options'], settings: Facts['view']['settings']): Schedule {
  const msOf = (name: 'backup-every' | 'backup-keep'): number | null => {
    const minutes = settings[name] ?? 0;
    if (minutes === 0) return periodMs(options[name]);
    return minutes === ENDLESS_MINUTES ? null : minutes * MINUTE_MS;
  };
  return {
    everyMs: msOf('backup-every'),
    keepMs: msOf('backup-keep'),
    countMin: settings['backup-keep-last'] ?? KEPT_COUNT_MIN,
  };
}
