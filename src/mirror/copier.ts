/**
 * Copier: brings the queued keys up to date at the secondary, batch by batch.
 *
 * A key is *pending* while it is queued, in the current batch, or deferred. It is deferred if it is large and was just
 * copied, or if a server has refused it. So one key that fails does not stop the others.
 */
import { ReplyError } from '../resp';
import { isStreamPayload } from '../values';
import { showKey, type KeyName } from './key-name';
import { KeyQueue, type QueuedKey } from './key-queue';
import { LargeValues } from './large-values';
import type { Mirror } from './mirror';
import { Payloads } from './payloads';
import { allEnded, type ServerClient } from './servers/server-client';
import type { Side } from './servers/side';
import { readValues, writeValues, type DumpedValue } from './values';

const BATCH_KEYS_MAX = 512;
const BATCH_BYTES = 4 * 1024 * 1024;
const DEFERRED_MAX = 10_000;
const RETRY_FAILED_MS = 1000;
const PAUSE_WHEN_FAILING_MS = 100;
const STREAMS_EVERY_MS = 5000;

export class Copier {
  readonly queue: KeyQueue;
  readonly large: LargeValues;
  readonly payloads: Payloads;
  readonly counts = { copied: 0, failed: 0, dropped: 0 };
  /** The number of keys in a batch follows the size of the values. */
  batchKeys = 16;
  private batch: QueuedKey[] = [];
  private readonly deferred = new Map<
    KeyName,
    { readonly sinceMs: number; readonly dueMs: number; readonly error: string }
  >();
  /** The keys that hold streams. They are kept only if a side is tracked; see tracking-feed.ts. */
  private readonly streams = new Set<KeyName>();
  private streamsQueuedMs = -Infinity;

  constructor(private readonly mirror: Mirror) {
    const { settings, spoolDirectory, world } = mirror.node;
    this.large = new LargeValues(settings.values['mirror-queue-bytes']);
    this.payloads = new Payloads(world.random);
    this.queue = new KeyQueue({
      files: world.files,
      directory: spoolDirectory,
      memoryBytesMax: settings.values['mirror-queue-bytes'],
      diskBytesMax: mirror.node.spoolBytesMax,
      dropped: (count, reason) => {
        this.counts.dropped += count;
        mirror.copyAll(reason);
      },
    });
  }

  get pendingCount(): number {
    return this.queue.length + this.batch.length + this.deferred.size;
  }

  /** Since when the oldest key is pending; Infinity if none is. */
  get oldestMs(): number {
    return [...this.deferred.values()].reduce(
      (least, { sinceMs }) => Math.min(least, sinceMs),
      Math.min(this.queue.oldestMs, this.batch.at(0)?.[1] ?? Infinity),
    );
  }

  /** The error of a key that cannot be copied; '' if there is none. */
  get problem(): string {
    for (const [name, { error }] of this.deferred) if (error !== '') return `${error} (${showKey(name)})`;
    return '';
  }

  /** Whether a difference of this key is only a matter of time. */
  isUnderWay(name: KeyName): boolean {
    const deferred = this.deferred.get(name);
    if (deferred !== undefined) return deferred.error === '';
    return this.queue.has(name) || (this.streams.has(name) && this.mirror.primary.isTracked);
  }

  /** The key has changed in an unknown way. */
  changed(name: KeyName, sinceMs: number): void {
    this.large.forgetCopy(name);
    this.queue.add(name, sinceMs);
  }

  queueStreams(): void {
    this.streamsQueuedMs = this.mirror.nowMs;
    if (this.mirror.primary.isTracked) for (const name of this.streams) this.changed(name, this.streamsQueuedMs);
  }

  /**
   * Returns whether a full batch is waiting. If it rejects, the next call has the same keys.
   * @param isUrgent whether deferred keys are due at once
   */
  async copyBatch(isUrgent = false): Promise<boolean> {
    const { mirror } = this;
    if (mirror.nowMs - this.streamsQueuedMs > STREAMS_EVERY_MS) this.queueStreams();
    if (this.batch.length === 0) this.batch = this.nextBatch(isUrgent ? Infinity : mirror.nowMs);
    if (this.batch.length > 0) await this.copy(await this.replay(this.batch));
    this.batch = [];
    return this.queue.length >= this.batchKeys;
  }

  /** Reads values at the primary, and learns from their sizes and types. */
  async read(names: readonly KeyName[], wantsOffset?: (i: number) => boolean): Promise<(DumpedValue | Error)[]> {
    const { external, node, own, primary } = this.mirror;
    const values = await readValues(primary, names, node.world.clock, wantsOffset);
    const [{ nowMs }, keepsStreams] = [this.mirror, own.isTracked || external.isTracked];
    let bytes = 1;
    for (const [i, value] of values.entries()) {
      if (value instanceof Error) continue;
      bytes += value.payload?.length ?? 0;
      this.large.measured(names[i], value.payload?.length ?? 0, nowMs);
      if (keepsStreams)
        this.streams[value.payload !== null && isStreamPayload(value.payload) ? 'add' : 'delete'](names[i]);
    }
    if (names.length > 0)
      this.batchKeys = Math.min(BATCH_KEYS_MAX, 2 * this.batchKeys, Math.ceil((BATCH_BYTES * names.length) / bytes));
    return values;
  }

  /** Writes values that were just read, and defers the keys that fail. Returns their errors. */
  async write(keys: readonly QueuedKey[], values: readonly (DumpedValue | Error)[]): Promise<(Error | null)[]> {
    const { counts, deferred, mirror } = this;
    const errors = await writeValues(
      mirror.secondary,
      keys.map(([name]) => name),
      values,
      this.payloads,
    );
    for (const [i, error] of errors.entries()) {
      counts[error === null ? 'copied' : 'failed']++;
      if (error === null) deferred.delete(keys[i][0]);
      else if (!this.defer(keys[i], mirror.nowMs + RETRY_FAILED_MS, error.message)) this.queue.add(...keys[i]);
    }
    if (deferred.size >= DEFERRED_MAX && errors.some(Boolean)) await mirror.pause(PAUSE_WHEN_FAILING_MS);
    return errors;
  }

  private nextBatch(nowMs: number): QueuedKey[] {
    const { batchKeys, deferred, large, queue } = this;
    const batch = queue.take(batchKeys).filter((key) => {
      const dueMs = large.dueMs(key[0]);
      return !deferred.has(key[0]) && (dueMs <= nowMs || !this.defer(key, dueMs, ''));
    });
    for (const [name, { dueMs, sinceMs }] of deferred)
      if (dueMs <= nowMs && batch.push([name, sinceMs]) >= 2 * batchKeys) break;
    return batch;
  }

  /** Returns false if too many keys are deferred. */
  private defer([name, sinceMs]: QueuedKey, dueMs: number, error: string): boolean {
    if (!this.deferred.delete(name) && this.deferred.size >= DEFERRED_MAX) return false;
    this.deferred.set(name, { sinceMs, dueMs, error });
    return true;
  }

  /** Returns the keys that must be copied instead. One whose replay fails is queued again. */
  private async replay(keys: readonly QueuedKey[]): Promise<readonly QueuedKey[]> {
    const { large, mirror } = this;
    const [chosen, others] = [true, false].map((wanted) =>
      keys.filter(([name]) => large.isReplayable(name) === wanted),
    );
    const names = chosen.map(([name]) => name);
    const replays = names.map((name) => large.take(name));
    // The key may have expired at the secondary before its expiry was extended.
    const outcomes = await mirror.secondary.run(names, (key, i) => [
      ['MULTI'],
      ['EXISTS', key],
      ...replays[i].commands,
      ['EXEC'],
    ]);
    for (const [i, each] of outcomes.entries()) {
      const results = each.at(-1);
      if (Array.isArray(results) && results[0] === 1 && !results.some((result) => result instanceof ReplyError)) {
        replays[i].succeeded();
        this.counts.copied++;
      } else this.changed(...chosen[i]);
    }
    return others;
  }

  private async copy(keys: readonly QueuedKey[]): Promise<void> {
    const { isTracked } = this.mirror.primary;
    const names = keys.map(([name]) => name);
    const recordings = names.map((name) => (!isTracked && this.large.has(name) ? this.large.record(name) : null));
    const values = await this.read(names, (i) => recordings[i] !== null);
    const errors = await this.write(keys, values);
    for (const [i, recording] of recordings.entries())
      if (recording !== null && errors[i] === null) recording.offset = (values[i] as DumpedValue).offset;
  }
}

/**
 * Copies libraries of functions. They are stored with the data, but have no key that a feed could report.
 * Returns why a server has refused one; else ''.
 */
export async function copyFunctions(from: Side, to: Side): Promise<string> {
  const wanted = await librariesOf(from.servers[0].client);
  if (wanted === null) return '';
  const problems = await allEnded(
    to.servers.map(async ({ client }) => {
      const present = (await librariesOf(client)) ?? new Map<string, Buffer>();
      const outcomes = await client.send([
        ...lacking(present, wanted).map(([name]) => ['FUNCTION', 'DELETE', name]),
        ...lacking(wanted, present).map(([, code]) => ['FUNCTION', 'LOAD', code]),
      ]);
      const error = outcomes.find((outcome) => outcome instanceof Error);
      return error === undefined ? '' : `${client.member.id} refuses a function: ${error.message}`;
    }),
  );
  return problems.find(Boolean) ?? '';
}

function lacking(libraries: Map<string, Buffer>, others: Map<string, Buffer>): [string, Buffer][] {
  return [...libraries].filter(([name, code]) => others.get(name)?.equals(code) !== true);
}

/** Returns the code of each library by its name; null if the server does not offer functions. */
async function librariesOf(client: ServerClient): Promise<Map<string, Buffer> | null> {
  const [list] = await client.send([['FUNCTION', 'LIST', 'WITHCODE']]);
  if (list instanceof Error && !/^(?:ERR|NOPERM) /.test(list.message)) throw client.failure(list.message);
  if (!Array.isArray(list)) return null;
  const libraries = new Map<string, Buffer>();
  for (const fields of list.filter((each) => Array.isArray(each))) {
    const [name, code] = ['library_name', 'library_code'].map(
      (field) => fields[fields.findIndex((each, i) => i % 2 === 0 && String(each) === field) + 1],
    );
    if (Buffer.isBuffer(code)) libraries.set(String(name), code);
  }
  return libraries;
}
