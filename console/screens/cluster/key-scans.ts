/**
 * The scan of one level of the tree of keys, which adds up the parts that the API sends.
 */
import { useEffect, useRef, useState } from 'preact/hooks';
import type { KeyLevel } from '../../../src/platform/admin';
import { api } from '../../../src/platform/api';
import { request, token } from '../../core/api';
import { nowMs } from '../../core/time';
import { useSending } from '../../dialogs/sending';
import { SEARCH_MS } from '../../parts/paging';

/** The prefix of the root is ''. So is the filter if there is none. */
export type Place = Readonly<{ cluster: string; database: number; prefix: string; filter: string }>;
export type Entry = Readonly<{ name: string; isPrefix: boolean; count: number; bytes: number }>;
export type Scan = Pick<KeyLevel, 'cursor' | 'databaseKeys' | 'found'> &
  Readonly<{ entries: ReadonlyMap<string, Entry>; atMs: number }>;

/** A scan pauses when it has found so many more keys. */
const KEYS_AT_ONCE = 250_000;
const KEPT_SCANS_MAX = 20;
const KEPT_MS = 10 * 60_000;

export const keptScans = new Map<string, Scan>();
// The next account must not see what the last one has scanned.
token.subscribe(() => keptScans.clear());

export function useScan(place: Place) {
  const { cluster, database, filter, prefix } = place;
  const id = JSON.stringify([cluster, database, prefix, filter]);
  const kept = keptScans.get(id);
  const [scan, setScan] = useState(kept !== undefined && nowMs() - kept.atMs < KEPT_MS ? kept : null);
  const { isBusy, refusal, run } = useSending();
  const isShown = useRef(true);
  const proceed = async (): Promise<void> => {
    const untilMs = Date.now() + SEARCH_MS;
    const foundMax = (scan?.found ?? 0) + KEYS_AT_ONCE;
    const wanted = { cluster, database, prefix: prefix || undefined, filter: filter || undefined };
    let now = scan;
    do {
      const cursor = now?.cursor ?? undefined;
      now = merged(now, await request(api('POST /clusters/{cluster}/keys/tree', { ...wanted, cursor })));
      if (!isShown.current) return;
      setScan(now);
    } while (now.cursor !== null && now.found < foundMax && Date.now() < untilMs);
    keptScans.delete(id);
    keptScans.set(id, now);
    if (keptScans.size > KEPT_SCANS_MAX) keptScans.delete([...keptScans.keys()][0]);
  };
  useEffect(() => {
    if (scan === null) run(proceed);
    return () => void (isShown.current = false);
  }, []);
  return { scan, isBusy, refusal, further: () => run(proceed) };
}

/** Adds the next part of a scan. */
function merged(before: Scan | null, { cursor, databaseKeys, found, keyBytes, keys, prefixes }: KeyLevel): Scan {
  const entries = new Map(before?.entries);
  for (const { bytes, count, prefix: name } of prefixes) {
    const known = entries.get(`prefix ${name}`) ?? { count: 0, bytes: 0 };
    entries.set(`prefix ${name}`, { name, isPrefix: true, count: known.count + count, bytes: known.bytes + bytes });
  }
  for (const [i, name] of keys.entries())
    entries.set(`key ${name}`, { name, isPrefix: false, count: 1, bytes: keyBytes[i] });
  return { entries, cursor, databaseKeys, found: (before?.found ?? 0) + found, atMs: before?.atMs ?? nowMs() };
}
