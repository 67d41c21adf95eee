/**
 * Analyses: runs the analyses of clusters, one at a time, and keeps their records and results.
 *
 * A result is the file `analyses/<id>.json`. It is written before its record says `done`, and removed after the record.
 * So a crash can leave only a file too many, which the next start removes.
 *
 * The handler makes a Reading (reading.ts) and lets it check that each group can be read, so that an impossible request
 * fails at once. When its turn comes, the Reading streams snapshots into src/platform/analysis; no snapshot is stored.
 */
import { join } from 'node:path';
import * as v from 'valibot';
import { Problem } from '../../../operations';
import type { Analysis } from '../../analysis';
import { isPlainObject, readJson, readWhole, replaceFileLater } from '../../../base';
import type { Platform } from '../platform';
import type { Reading } from './reading';
import { ANALYSES, type AnalysisRecord } from './records';

const FORMAT = 1;
const STORED = v.object({ format: v.literal(FORMAT), result: v.custom<Analysis>(isPlainObject) });
const RECORDS_OF_A_CLUSTER_MAX = 20;
/** The records of deleted clusters stay until this limit is reached. */
const RECORDS_MAX = 2000;

type Order = Pick<AnalysisRecord, 'cluster' | 'business' | 'groups' | 'isPartial' | 'createdBy'>;

export class Analyses {
  /** The analyses that are queued or running. A cluster has at most one. */
  private readonly open = new Map<string, { reading: Reading; stop: AbortController }>();
  private queue = Promise.resolve();
  private readonly directory: string;

  constructor(private readonly platform: Platform) {
    this.directory = join(platform.settings.dir, 'analyses');
  }

  start(): void {
    const { stopping, store, world } = this.platform;
    for (const { id } of this.records().filter(({ endedAtMs }) => endedAtMs === 0))
      this.end(id, { state: 'failed', error: 'cache-admin stopped before the end' });
    for (const name of world.files.list(this.directory)) {
      const isKept = store.get(ANALYSES, name.replace(/\.json$/, ''))?.state === 'done';
      if (!isKept && /^\w+\.json(\.part)?$/.test(name)) world.files.remove(join(this.directory, name));
    }
    stopping.addEventListener('abort', () => this.open.forEach(({ stop }) => stop.abort()));
  }

  /** Returns all records, newest first. */
  records(): AnalysisRecord[] {
    const records = this.platform.store.all(ANALYSES).reverse();
    return records.map((record) => this.withProgress(record));
  }

  get(id: string): AnalysisRecord | undefined {
    const record = this.platform.store.get(ANALYSES, id);
    return record && this.withProgress(record);
  }

  /** @throws Problem */
  resultOf({ id, state }: AnalysisRecord): Analysis {
    if (state !== 'done') throw new Problem('conflict', `the analysis ${id} has no result: its state is ${state}`);
    try {
      return readJson(STORED, readWhole(this.platform.world.files, this.pathOf(id)).toString(), 'the file').result;
    } catch {
      throw new Problem('unavailable', `the file analyses/${id}.json is missing, damaged or of a newer cache-admin`);
    }
  }

  add(order: Order, reading: Reading): AnalysisRecord {
    const { store, world } = this.platform;
    const records = this.records();
    const ofCluster = records.filter(({ cluster }) => cluster === order.cluster);
    const unfinished = ofCluster.find(({ business, id }) => business === order.business && this.open.has(id));
    if (unfinished !== undefined)
      throw new Problem('conflict', `the analysis ${unfinished.id} of ${order.cluster} is ${unfinished.state}`);
    // Failures must not displace results.
    ofCluster.sort((a, b) => Number(b.state === 'done') - Number(a.state === 'done'));
    const outdated = [...ofCluster.slice(RECORDS_OF_A_CLUSTER_MAX - 1), ...records.slice(RECORDS_MAX - 1)];
    for (const { id } of outdated) if (!this.open.has(id)) this.delete(id);

    const id = world.random.identifier().slice(0, 12);
    const times = { createdAtMs: world.clock.wallMs(), startedAtMs: 0, endedAtMs: 0 };
    const progress = { ...reading.progress };
    const record: AnalysisRecord = { id, ...order, state: 'queued', progress, error: '', ...times, totals: null };
    store.commit(ANALYSES.put(id, record));
    const stop = new AbortController();
    this.open.set(id, { reading, stop });
    this.queue = this.queue
      .then(() => this.run(id, reading, stop.signal))
      .catch((error: Error) => world.log('warning', `Analysis ${id} cannot be stored: ${error.message}`));
    return record;
  }

  cancel(id: string): AnalysisRecord {
    const open = this.open.get(id);
    if (open === undefined) throw new Problem('conflict', `the analysis ${id} has ended`);
    open.stop.abort();
    return this.end(id, { state: 'cancelled' });
  }

  delete(id: string): void {
    if (this.open.has(id)) throw new Problem('conflict', `the analysis ${id} has not ended; cancel it first`);
    this.platform.store.commit(ANALYSES.delete(id));
    this.platform.world.files.remove(this.pathOf(id));
  }

  /** After an abort the record is not touched: it is cancelled, or the admin stops. */
  private async run(id: string, reading: Reading, signal: AbortSignal): Promise<void> {
    const { settings, world } = this.platform;
    if (signal.aborted) return;
    this.change(id, { state: 'running', startedAtMs: world.clock.wallMs() });
    try {
      const result = await reading.run(signal);
      world.files.makeDirectory(this.directory);
      world.files.syncDirectory(settings.dir);
      await replaceFileLater(
        world.files,
        this.pathOf(id),
        [Buffer.from(JSON.stringify({ format: FORMAT, result }))],
        signal,
      );
      if (signal.aborted) world.files.remove(this.pathOf(id));
      else this.end(id, { state: 'done', totals: result.totals });
    } catch (error) {
      if (!signal.aborted) this.end(id, { state: 'failed', error: (error as Error).message.slice(0, 1000) });
    }
  }

  private end(id: string, outcome: Partial<AnalysisRecord>): AnalysisRecord {
    const record = this.change(id, { ...outcome, endedAtMs: this.platform.world.clock.wallMs() });
    this.open.delete(id);
    return record;
  }

  private change(id: string, changes: Partial<AnalysisRecord>): AnalysisRecord {
    const record = { ...this.get(id)!, ...changes };
    this.platform.store.commit(ANALYSES.put(id, record));
    return record;
  }

  private withProgress(record: AnalysisRecord): AnalysisRecord {
    const open = this.open.get(record.id);
    return open === undefined ? record : { ...record, progress: { ...open.reading.progress } };
  }

  private pathOf(id: string): string {
    return join(this.directory, `${id}.json`);
  }
}
