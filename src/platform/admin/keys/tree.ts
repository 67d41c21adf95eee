/**
 * Reads one level of the tree of keys: the keys under a prefix, grouped by their next `:`.
 *
 * No server has an index of prefixes, so each level is a scan of its own, of which one request does a bounded part. The page
 * adds the parts up, and the admin keeps nothing between two requests. Each key is measured, because a sample would miss the
 * one key that fills the memory.
 */
import { MIB, type Clock } from '../../../base';
import type { Client } from '../../../net';
import type { KeyLevel } from './answers';
import { NAME_BYTES_MAX, nameOf, nameText } from './names';
import { LARGE_STEP, SEARCH_MS_MAX, STEPS_MAX } from './search';

/** A request ends with the step that reaches one of these two, or at the limits of a search. */
const KEYS_WANTED = 25_000;
const NAMES_BYTES_WANTED = 2 * MIB;

export interface WantedLevel {
  readonly database: number;
  readonly prefix?: string | undefined;
  /** Only names count that have this text, and not merely within the prefix. */
  readonly filter?: string | undefined;
  readonly cursor?: string | undefined;
}

export async function readLevel(client: Client, clock: Clock, wanted: WantedLevel): Promise<KeyLevel> {
  const [prefix, filter] = [wanted.prefix, wanted.filter].map((text = '') => nameOf(text).toString('latin1'));
  const quoted = (text: string): string => text.replace(/[\\*?[\]]/g, '\\$&');
  const glob = Buffer.from(filter === '' ? `${quoted(prefix)}*` : `*${quoted(filter)}*`, 'latin1');
  const isWanted = (name: string): boolean =>
    name.startsWith(prefix) && name.includes(filter, prefix.length - filter.length + 1);
  const untilMs = clock.monotonicMs() + SEARCH_MS_MAX;
  await client.command('SELECT', wanted.database);
  const databaseKeys = Number(await client.command('DBSIZE'));
  const prefixes = new Map<string, { prefix: string; count: number; bytes: number }>();
  const keys: string[] = [];
  const keyBytes: number[] = [];
  let cursor = wanted.cursor ?? '0';
  let found = 0;
  let namesBytes = 0;
  for (let steps = 1; databaseKeys > 0; steps++) {
    const reply = await client.command('SCAN', cursor, 'MATCH', glob, 'COUNT', LARGE_STEP);
    const [next, matching] = reply as [Buffer, Buffer[]];
    const names = matching.filter((name) => isWanted(name.toString('latin1')));
    const sizes = await client.pipeline(names.map((name) => ['MEMORY', 'USAGE', name]));
    for (const [i, name] of names.entries()) {
      // The source of an import may refuse that command.
      const bytes = Number(sizes[i]) || 0;
      // A longer prefix could not be sent back to open it.
      const end = name.subarray(0, NAME_BYTES_MAX).indexOf(':', prefix.length) + 1;
      namesBytes += name.length;
      if (end === 0) {
        keys.push(nameText(name));
        keyBytes.push(bytes);
        continue;
      }
      const id = name.toString('latin1', 0, end);
      const branch = prefixes.get(id) ?? { prefix: nameText(name.subarray(0, end)), count: 0, bytes: 0 };
      branch.count++;
      branch.bytes += bytes;
      prefixes.set(id, branch);
    }
    found += names.length;
    cursor = String(next);
    const hasEnough = found >= KEYS_WANTED || namesBytes >= NAMES_BYTES_WANTED;
    if (cursor === '0' || hasEnough || steps >= STEPS_MAX || clock.monotonicMs() >= untilMs) break;
  }
  const isOver = cursor === '0' || databaseKeys === 0;
  return { prefixes: [...prefixes.values()], keys, keyBytes, found, databaseKeys, cursor: isOver ? null : cursor };
}
