/**
 * SilentChanges: notices the commands that a feed does not report, such as FLUSHALL and SWAPDB.
 *
 * It compares the numbers of their calls in INFO commandstats. A server that has no such statistics gets a *canary* in
 * each database instead: a marker that stays, and that is gone after a flush, a swap or a restart without data.
 */
import { sum } from '../../../base';
import { infoCounts } from '../../../parts/metrics';
import type { ServerClient } from '../servers/server-client';
import type { FeedSite } from './change-feed';
import { MARKER_LIFE_MS, type Markers } from './markers';

export const FLUSHES = ['flushall', 'flushdb', 'swapdb', 'sflush', 'config|resetstat'];

/** Returns how often each command was called, by its name in lower case. It is empty if the server does not tell. */
export async function callsAt(client: ServerClient): Promise<Map<string, number>> {
  const fields = [...(await client.info('commandstats'))].filter(([name]) => name.startsWith('cmdstat_'));
  return new Map(
    fields.map(([name, text]) => [name.slice('cmdstat_'.length).toLowerCase(), infoCounts(text).get('calls') ?? 0]),
  );
}

export class SilentChanges {
  private calls: Map<string, number> | null = null;
  private readonly canaries = new Map<number, string>();

  /** @param markers null to do without canaries */
  constructor(
    private readonly site: FeedSite,
    private readonly commands: readonly string[],
    private readonly markers: Markers | null,
  ) {}

  /** How often the commands with such names had been called at the last check; null if the server does not tell. */
  callsOf(names: RegExp): number | null {
    if (this.calls === null || this.calls.size === 0) return null;
    return sum([...this.calls], ([name, count]) => (names.test(name) ? count : 0));
  }

  async check(): Promise<void> {
    const { markers, site } = this;
    const calls = await callsAt(site.client);
    const before = this.calls ?? calls;
    this.calls = calls;
    const called = this.commands.find((name) => (calls.get(name) ?? 0) !== (before.get(name) ?? 0));
    if (called !== undefined) site.missed(called.toUpperCase().replace('|', ' '));
    if (calls.size > 0 || markers === null) return;
    for (const database of site.databases) await this.renewCanary(database, markers);
  }

  close(): void {
    for (const [database, key] of this.canaries) this.site.client.deleteAtClose(database, key);
  }

  private async renewCanary(database: number, markers: Markers): Promise<void> {
    const { canaries, site } = this;
    const present = canaries.get(database);
    if (present !== undefined) {
      const [renewed] = await site.client.send([['PEXPIRE', present, MARKER_LIFE_MS]], database);
      if (renewed === 1) return;
      canaries.delete(database);
      site.missed(`database ${database} may have been flushed or swapped`);
    }
    for (const key of markers.newKeys(1)) {
      const [written] = await site.client.send([['SET', key, 1, 'PX', MARKER_LIFE_MS]], database);
      if (!(written instanceof Error)) canaries.set(database, key);
    }
  }
}
