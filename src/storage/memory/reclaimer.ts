/**
 * Reclaimer: frees large values in slices, so that no client waits for a deletion.
 *
 * The memory to be freed is already unlinked: nothing refers to it any more. A job frees a part of it and returns
 * whether everything is freed. Most jobs finish at once. The others continue in later turns that have time left.
 */
import Denque from 'denque';

/**
 * Frees memory until `isTimeUp()` returns true, which is checked about every 100 blocks. Returns whether
 * everything is freed.
 */
export type ReclaimJob = (isTimeUp: () => boolean) => boolean;

/** A new job runs at once, in the command that caused it, until its fourth time check. */
const STEPS_AT_ONCE = 4;

const ALWAYS = (): boolean => true;

export class Reclaimer {
  /** Values that are being freed, and that were freed, in more than one step. */
  readonly values = { pending: 0, freed: 0 };
  private readonly jobs = new Denque<ReclaimJob>();
  private stepsLeft = 0;
  private readonly areStepsUp = (): boolean => --this.stepsLeft <= 0;

  /** Whether some memory is not freed yet. */
  get isPending(): boolean {
    return this.jobs.length > 0;
  }

  add(job: ReclaimJob): void {
    this.stepsLeft = STEPS_AT_ONCE;
    if (!job(this.areStepsUp)) this.jobs.push(job);
  }

  /** Adds a job that frees so many values. */
  addValues(job: ReclaimJob, count: number): void {
    if (job(ALWAYS)) return;
    this.values.pending += count;
    this.add((isTimeUp) => {
      const isDone = job(isTimeUp);
      if (isDone) this.countFreed(count);
      return isDone;
    });
  }

  /** Continues until everything is freed or `isTimeUp()` returns true. */
  run(isTimeUp: () => boolean): void {
    while (this.jobs.length > 0) {
      if (!this.jobs.peekFront()!(isTimeUp)) return;
      this.jobs.shift();
      if (isTimeUp()) return;
    }
  }

  /** Drops all jobs, because the arena was reset. */
  clear(): void {
    this.jobs.clear();
    this.countFreed(this.values.pending);
  }

  private countFreed(count: number): void {
    this.values.pending -= count;
    this.values.freed += count;
  }
}
