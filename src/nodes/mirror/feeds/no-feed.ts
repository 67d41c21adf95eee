/**
 * NoFeed: stands in for a feed, in a plain copy and at a secondary that offers none.
 *
 * It cannot name the keys that change. But the counters of INFO can show that none has changed, and only then may a
 * switch go without comparing all keys. At a secondary it notices the loss of all keys. It writes nothing at a primary,
 * which may have been made read-only for the move.
 */
import { commands, FLAG_BLOCKING, FLAG_WRITE } from '../../../commands';
import type { InfoFields } from '../servers/server-client';
import type { ChangeFeed, FeedSite } from './change-feed';
import { Markers, MARKERS_FOR_ALL_SHARDS } from './markers';
import { callsAt, FLUSHES, SilentChanges } from './silent-changes';

const CHANGES = 'rdb_changes_since_last_save';
const COUNTERS = [CHANGES, 'rdb_last_save_time', 'run_id', 'evicted_keys'];

export class NoFeed implements ChangeFeed {
  readonly name = 'none';
  isConnected = false;
  private readonly markers: Markers;
  private silent: SilentChanges | null = null;
  /** The counters when the sides were equal, or a comparison began; null if the server has none that can be trusted. */
  private counters: string | null = null;
  private runId: string | undefined;

  constructor(private readonly site: FeedSite) {
    this.markers = new Markers(site);
  }

  async open(info: InfoFields): Promise<void> {
    const { site } = this;
    if (site.wantsChanges) this.close();
    else await this.watchCopy();
    if (this.isConnected && this.runId === info.get('run_id')) return;
    this.counters = (await this.countsAllShards()) ? await this.readCounters() : null;
    this.runId = info.get('run_id');
    site.missed('it is used without a feed');
    this.isConnected = true;
  }

  async sync(): Promise<void> {
    if (!this.site.wantsChanges) await this.watchCopy();
  }

  close(): void {
    this.silent?.close();
    this.silent = null;
  }

  /** Returns whether any key has changed since the last call; null if the server does not tell. */
  async takeWrites(): Promise<boolean | null> {
    const before = this.counters;
    if (before === null) return null;
    this.counters = await this.readCounters();
    return this.counters !== before;
  }

  private watchCopy(): Promise<void> {
    this.silent ??= new SilentChanges(this.site, FLUSHES, this.markers);
    return this.silent.check();
  }

  /** A cloud's proxy may answer INFO with the numbers of one shard, or with constants. */
  private async countsAllShards(): Promise<boolean> {
    const { client } = this.site;
    const before = await client.info();
    if (!before.has(CHANGES)) return false;
    const reads = this.markers.newKeys(MARKERS_FOR_ALL_SHARDS).map((key) => ['GET', key]);
    const misses = (await client.send(reads, 0)).filter((outcome) => outcome === null).length;
    const after = await client.info();
    return Number(after.get('keyspace_misses')) - Number(before.get('keyspace_misses')) >= misses;
  }

  private async readCounters(): Promise<string> {
    const { client } = this.site;
    const info = await client.info();
    // An idle worker calls a blocking command again and again, and changes nothing.
    const writes = [...(await callsAt(client))].filter(
      ([name, calls]) =>
        calls > 0 && ((commands.byName(name)?.flags ?? 0) & (FLAG_WRITE | FLAG_BLOCKING)) === FLAG_WRITE,
    );
    return JSON.stringify([COUNTERS.map((name) => info.get(name)), writes.map(String).sort()]);
  }
}
