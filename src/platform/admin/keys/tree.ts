/**
 * Reads one level of the tree of keys: the keys under a prefix, grouped by their next `:`.
 *
 * No server has an index of prefixes, so each level is a scan of its own, of which one request does a bounded part. The page
 * adds the parts up, and the admin keeps nothing between two requests.
 */
import type { Clock } from '../../../base';
import type { Client } from '../../../net';
import type { KeyLevel } from './answers';
import { NAME_BYTES_MAX, nameOf, nameText } from './names';
import { LARGE_STEP, SEARCH_MS_MAX, STEPS_MAX } from './search';

/** A request ends with the step that has found so many keys, or at the limits of a search. */
const KEYS_WANTED = 10_000;
/** An answer names so many prefixes, and so many keys. */
const LISTED_MAX = 500;

export interface WantedLevel {
  readonly database: number;
  readonly prefix?: string | undefined;
  readonly cursor?: string | undefined;
}

export async function readLevel(client: Client, clock: Clock, wanted: WantedLevel): Promise<KeyLevel> {
  const prefix = nameOf(wanted.prefix ?? '').toString('latin1');
  const glob = Buffer.from(`${prefix.replace(/[\\*?[\]]/g, '\\$&')}*`, 'latin1');
  const untilMs = clock.monotonicMs() + SEARCH_MS_MAX;
  await client.command('SELECT', wanted.database);
  const databaseKeys = Number(await client.command('DBSIZE'));
  const counts = new Map<string, number>();
  const keys: string[] = [];
  let cursor = wanted.cursor ?? '0';
  let found = 0;
  for (let steps = 1; databaseKeys > 0; steps++) {
    const reply = await client.command('SCAN', cursor, 'MATCH', glob, 'COUNT', LARGE_STEP);
    const [next, names] = reply as [Buffer, Buffer[]];
    for (const name of names) {
      // A longer prefix could not be sent back to open it.
      const end = name.subarray(0, NAME_BYTES_MAX).indexOf(':', prefix.length) + 1;
      const branch = name.toString('latin1', 0, end);
      if (end > 0) counts.set(branch, (counts.get(branch) ?? 0) + 1);
      else if (keys.length < LISTED_MAX) keys.push(nameText(name));
    }
    found += names.length;
    cursor = String(next);
    if (cursor === '0' || found >= KEYS_WANTED || steps >= STEPS_MAX || clock.monotonicMs() >= untilMs) break;
  }
  const prefixes = [...counts]
    .sort(([, a], [, b]) => b - a)
    .slice(0, LISTED_MAX)
    .map(([bytes, count]) => ({ prefix: nameText(Buffer.from(bytes, 'latin1')), count }));
  const isOver = cursor === '0' || databaseKeys === 0;
  return {
    prefixes,
    keys,
    found,
    databaseKeys,
    lacksPrefixes: counts.size > LISTED_MAX,
    cursor: isOver ? null : cursor,
  };
}
