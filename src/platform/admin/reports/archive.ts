/**
 * Archive: the stored reports. Each is the file `reports/<id>.json`, and has a record in the state.
 *
 * The file is written before its record and removed after it, so a record never names a missing or partial file.
 */
import { join } from 'node:path';
import * as v from 'valibot';
import { isPlainObject, readJson, readWhole } from '../../../base';
import { Problem } from '../../../operations';
import type { Platform } from '../platform';
import type { Change } from '../store';
import { REPORTS, type Report, type ReportRecord } from './records';
import { recordOf } from './report';

const FORMAT = 1;
const STORED = v.object({ format: v.literal(FORMAT), report: v.custom<Report>(isPlainObject) });
export const REPORTS_MAX = 500;
/** Each account and each schedule has this limit, so that a busy one does not displace the reports of others. */
export const REPORTS_OF_A_MAKER_MAX = 60;

export class Archive {
  private readonly directory: string;

  constructor(private readonly platform: Pick<Platform, 'settings' | 'store' | 'world'>) {
    this.directory = join(platform.settings.dir, 'reports');
  }

  /** @param changes are committed together with the record. @throws CacheError FILE_FAILED */
  add(report: Report, ...changes: readonly Change[]): ReportRecord {
    const { settings, store, world } = this.platform;
    const bytes = Buffer.from(JSON.stringify({ format: FORMAT, report }));
    world.files.makeDirectory(this.directory);
    const file = world.files.create(this.pathOf(report.id));
    try {
      file.write(bytes, 0, bytes.length);
      file.sync();
    } finally {
      file.close();
    }
    for (const directory of [this.directory, settings.dir]) world.files.syncDirectory(directory);
    const record = recordOf(report);
    const outdated = outdatedBy(record, store.all(REPORTS)).map(({ id }) => REPORTS.delete(id));
    store.commit(...outdated, REPORTS.put(record.id, record), ...changes);
    this.removeStrayFiles();
    return record;
  }

  /** @throws Problem unavailable */
  read(id: string): Report {
    const { files, log } = this.platform.world;
    try {
      const { report } = readJson(STORED, readWhole(files, this.pathOf(id)).toString(), 'the file');
      if (report.id === id) return report;
    } catch (error) {
      log('warning', `Report ${id} cannot be read: ${(error as Error).message}`);
    }
    throw new Problem('unavailable', `the file of report ${id} is missing, damaged, or from a newer cache-admin`);
  }

  delete(id: string): void {
    this.platform.store.commit(REPORTS.delete(id));
    this.removeStrayFiles();
  }

  /** Removes every file without a record, including those that a crash has left. */
  private removeStrayFiles(): void {
    const { store, world } = this.platform;
    const ids = world.files.list(this.directory).flatMap((name) => /^([0-9a-f]{12})\.json$/.exec(name)?.[1] ?? []);
    for (const id of ids) if (store.get(REPORTS, id) === undefined) world.files.remove(this.pathOf(id));
  }

  private pathOf(id: string): string {
    return join(this.directory, `${id}.json`);
  }
}

/** The records that must make room for a new one. */
function outdatedBy(record: ReportRecord, records: readonly ReportRecord[]): ReportRecord[] {
  const makerOf = ({ createdBy, title }: ReportRecord): string => createdBy || title;
  const own = records.filter((each) => makerOf(each) === makerOf(record)).slice(0, 1 - REPORTS_OF_A_MAKER_MAX);
  return own.length > 0 ? own : records.slice(0, 1 - REPORTS_MAX);
}
