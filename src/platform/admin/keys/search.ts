/**
 * Finds keys by name or pattern. One request does a bounded part of the search, in steps so small that other clients do not
 * notice them. Its cursor is `<database>-<cursor of SCAN>`, so the admin keeps nothing between two requests.
 */
import { CacheError, type Clock } from '../../../base';
import type { Client } from '../../../net';
import type { FoundKeys, KeyFacts } from './answers';
import { globOf, nameOf, nameText } from './names';

/** A request ends with the step that reaches one of these three. */
const KEYS_WANTED = 100;
export const STEPS_MAX = 1000;
export const SEARCH_MS_MAX = 2000;
/** The keys that a step looks at after one that has found nothing. */
export const LARGE_STEP = 1000;
/** How a proxy says that the source of an import lacks a database. */
const NO_DATABASE = /has no database|only database 0/;

export interface Search {
  readonly pattern: string;
  readonly databaseCount: number;
  /** By default all databases are searched. */
  readonly database?: number | undefined;
  readonly cursor?: string | undefined;
}

export async function findKeys(client: Client, clock: Clock, search: Search): Promise<FoundKeys> {
  const glob = globOf(search.pattern);
  // A name such as `list[1]` does not match itself as a pattern.
  const named = search.cursor === undefined ? await lookUp(client, search) : [];
  if (glob === null) return { keys: named, cursor: null };
  const { cursor, keys } = await scan(client, clock, glob, search);
  const distinct = new Map([...named, ...keys].map((each) => [`${each.database} ${each.key}`, each]));
  return { keys: [...distinct.values()], cursor };
}

async function lookUp(client: Client, search: Search): Promise<KeyFacts[]> {
  const keys: KeyFacts[] = [];
  for await (const database of selectEach(client, search, 0))
    keys.push(...(await readFacts(client, database, [nameOf(search.pattern)])));
  return keys;
}

async function scan(client: Client, clock: Clock, glob: Buffer, search: Search): Promise<FoundKeys> {
  const [firstDatabase, firstCursor] = (search.cursor ?? '0-0').split('-');
  const untilMs = clock.monotonicMs() + SEARCH_MS_MAX;
  const keys: KeyFacts[] = [];
  let steps = 0;
  for await (const database of selectEach(client, search, Number(firstDatabase))) {
    let cursor = database === Number(firstDatabase) ? firstCursor : '0';
    let count = KEYS_WANTED;
    do {
      const isLate = steps > 0 && clock.monotonicMs() >= untilMs;
      if (keys.length >= KEYS_WANTED || steps >= STEPS_MAX || isLate) return { keys, cursor: `${database}-${cursor}` };
      steps++;
      if (cursor === '0' && (await client.command('DBSIZE')) === 0) break;
      const [next, names] = (await client.command('SCAN', cursor, 'MATCH', glob, 'COUNT', count)) as [Buffer, Buffer[]];
      keys.push(...(await readFacts(client, database, names)));
      cursor = String(next);
      count = names.length === 0 ? LARGE_STEP : KEYS_WANTED;
    } while (cursor !== '0');
  }
  return { keys, cursor: null };
}

/** Selects the databases of the search one after another, and yields their numbers. */
async function* selectEach(client: Client, search: Search, first: number): AsyncIterable<number> {
  const { database: only, databaseCount } = search;
  for (let database = only ?? first; database <= (only ?? databaseCount - 1); database++) {
    await client.command('SELECT', database);
    // The proxy accepts SELECT by itself, so only a command with a key shows whether the database exists.
    const [reply] = await client.pipeline([['MEMORY', 'USAGE', nameOf(search.pattern)]]);
    if (reply instanceof CacheError && NO_DATABASE.test(reply.message)) return;
    yield database;
  }
}

/** Leaves out the keys that do not exist. The database must be selected. None of these commands marks a key as used. */
export async function readFacts(client: Client, database: number, names: readonly Buffer[]): Promise<KeyFacts[]> {
  const reading = names.map(async (name) => {
    const type = String(await client.command('TYPE', name));
    if (type === 'none') return [];
    const [ttlMs, bytes] = await Promise.all([
      client.command('PTTL', name).then(Number),
      client.command('MEMORY', 'USAGE', name).then(Number, () => null),
    ]);
    if (ttlMs === -2) return [];
    return [{ key: nameText(name), database, type, ttlMs: ttlMs < 0 ? null : ttlMs, bytes }];
  });
  return (await Promise.all(reading)).flat();
}
