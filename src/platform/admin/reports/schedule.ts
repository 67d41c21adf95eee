/**
 * Schedule: makes a report of the whole platform each day at 02:00 UTC, and one of the week each Monday.
 *
 * A report and the mark that it was made are one commit, so a restart neither repeats nor skips it. After a longer stop,
 * only one report of each kind is made. The webhook is tried each minute until it accepts, so it may get a report twice.
 */
import { DAY_MS, HOUR_MS, pause } from '../../../base';
import type { Platform } from '../platform';
import { postJson } from '../webhook';
import { Table } from '../store';
import type { Archive } from './archive';
import { REPORTS, type Report } from './records';

interface Mark {
  /** The last time for which a report was due and made. */
  readonly dueMs: number;
  /** The id of that report while the webhook has not accepted it; else ''. */
  readonly unposted: string;
}

const MARKS = new Table<Mark>('report-schedule');
const SCHEDULES = [
  { name: 'daily', title: 'Daily resource report', days: 1 },
  { name: 'weekly', title: 'Weekly resource report', days: 7 },
];
/** Monday, 5 January 1970, 02:00 UTC. */
const FIRST_DUE_MS = 4 * DAY_MS + 2 * HOUR_MS;
const CHECK_EVERY_MS = 60_000;

export class Schedule {
  /** The last failure of each schedule, so that the log does not repeat it each minute. */
  private readonly failures = new Map<string, string>();

  constructor(
    private readonly platform: Omit<Platform, 'agents'>,
    private readonly archive: Archive,
    private readonly make: (title: string, days: number) => Promise<Report>,
  ) {}

  /** Goes on until the admin stops. The first pause gives the agents time to report. */
  async run(): Promise<void> {
    const { stopping, world } = this.platform;
    while (!stopping.aborted) {
      await pause(world.timers, CHECK_EVERY_MS, stopping).then(
        () => this.check(),
        () => undefined,
      );
    }
  }

  /** Never rejects. */
  async check(): Promise<void> {
    const { stopping, world } = this.platform;
    for (const { days, name, title } of SCHEDULES) {
      try {
        await this.makeIfDue(name, title, days);
        await this.postIfDue(name);
        this.failures.delete(name);
      } catch (error) {
        if (stopping.aborted) return;
        const { message } = error as Error;
        if (this.failures.get(name) !== message) world.log('warning', `The ${name} report has failed: ${message}`);
        this.failures.set(name, message);
      }
    }
  }

  private async makeIfDue(name: string, title: string, days: number): Promise<void> {
    const { settings, store, world } = this.platform;
    const [nowMs, everyMs] = [world.clock.wallMs(), days * DAY_MS];
    const dueMs = nowMs - ((nowMs - FIRST_DUE_MS) % everyMs);
    const mark = store.get(MARKS, name);
    // A new admin has nothing to report yet. A mark far ahead is from a wrong clock.
    if (mark === undefined || mark.dueMs > dueMs + everyMs) store.commit(MARKS.put(name, { dueMs, unposted: '' }));
    else if (mark.dueMs < dueMs) {
      const report = await this.make(title, days);
      const unposted = settings['report-webhook'] === '' ? '' : report.id;
      this.archive.add(report, MARKS.put(name, { dueMs, unposted }));
    }
  }

  private async postIfDue(name: string): Promise<void> {
    const { settings, stopping, store, world } = this.platform;
    const mark = store.get(MARKS, name)!;
    if (settings['report-webhook'] === '' || store.get(REPORTS, mark.unposted) === undefined) return;
    const failure = await postJson(world.timers, settings['report-webhook'], this.archive.read(mark.unposted));
    if (failure !== null) throw new Error(`the webhook has not accepted it: ${failure}`);
    if (!stopping.aborted) store.commit(MARKS.put(name, { ...mark, unposted: '' }));
  }
}
