/**
 * Keeps the projects at one server apart. The clients of `openRedis` choose their own keys, so each project needs a database.
 *
 * The first project *claims* the database of its URL with one key, and any other is refused there. So the data that an application
 * has at a server stay where they are. A cluster is asked to keep a newly claimed database in one group, so that all commands
 * work as at one Redis. If the values of `openCache` are spread over it already, a free database *stands in*. Both
 * databases then have a claim, so that the project finds its keys again when one of them is flushed.
 */
import { CacheError, ignore, realClock, realTimers, sleep } from '../../base';
import type { Client } from '../../net';

const KEY = 'slotcache:project';
/** In the claims of both databases, this byte and the number of the stand-in follow the project. No project has it. */
const STANDS_IN = 0xff;
const SPARE_DATABASES = Array.from({ length: 15 }, (_, i) => i + 1);
/** Only the cache of a project counts. Without one, its keys look like those of an application with hash tags, such as `{user:1}`. */
const KEY_OF_CACHE = /^\{[^/:]+\/[\w.-]{1,64}:.*(\}$|slotcache-)/s;
const SCAN_COUNT = 1000;
/** A search for keys of applications ends after this time, as if it had found one. */
const SCAN_MS_MAX = 5000;
const WHOLE = { pollMs: 50, msMax: 8000 };

export interface Claim {
  readonly database: number;
  /** Makes the claim again, in case its key was flushed or evicted. */
  renew(client: Client): Promise<void>;
}

export interface Claimant {
  readonly project: string;
  readonly user: string;
  readonly database: number;
  /** Whether another database may stand in. */
  readonly mayMove: boolean;
  readonly warn: (message: string) => void;
}

/** The client must have selected the database. @throws CacheError BAD_SETTING if another project has it (rejects) */
export async function claimDatabase(client: Client, claimant: Claimant): Promise<Claim> {
  const { database, mayMove, project, user } = claimant;
  const own = Buffer.from(project);
  // A user whose keys are limited shares its database with other teams, and usually has the keys that begin with its name.
  const key = (await readClaim(client, KEY)) === undefined ? `${user}:${KEY}` : KEY;
  const owner = await readClaim(client, key);
  if (owner === undefined) return { database, renew: () => Promise.resolve() };
  let value: Buffer = own;
  let obstacle: string | null = null;
  if (key === KEY && owner === null) {
    const spares = mayMove ? await readSpares(client, database) : [];
    const former = spares.find((spare) => spare.owner?.equals(standInOf(own, spare.database)));
    obstacle = former === undefined ? await whyNotWhole(client) : null;
    // The first keys of a new project would be spread for good, so it waits.
    if (obstacle === 'moving' && (await hasOnlyCaches(client)))
      throw new CacheError('CONNECT_FAILED', 'a new project gets its database when the cluster has moved its slots');
    const free = spares.filter(({ isEmpty }) => isEmpty).map((spare) => spare.database);
    const mayStandIn = obstacle === 'spread' && free.length > 0 && (await hasOnlyCaches(client));
    value = former?.owner ?? (mayStandIn ? await takeSpare(client, own, free) : null) ?? own;
  }
  if (value !== own || obstacle === 'spread') await client.command('SELECT', database);
  // Another program of the project may have been quicker.
  value = (await take(client, key, value)) ?? value;
  refuseOther(value, own, database);
  const chosen = value.includes(STANDS_IN) ? Number(String(value.subarray(own.length + 1))) : database;
  if (obstacle !== null && chosen === database) claimant.warn(adviceOn(database, obstacle));
  const renew = async (later: Client): Promise<void> => {
    for (const number of new Set([database, chosen])) {
      if (chosen !== database) await later.command('SELECT', number);
      refuseOther(await take(later, key, value), own, number);
    }
  };
  await renew(client);
  return { database: chosen, renew };
}

function standInOf(project: Buffer, database: number): Buffer {
  return Buffer.concat([project, Buffer.of(STANDS_IN), Buffer.from(String(database))]);
}

/** Resolves with the claim that it has made, or with null. */
async function takeSpare(client: Client, project: Buffer, free: readonly number[]): Promise<Buffer | null> {
  for (const database of free) {
    const value = standInOf(project, database);
    await client.command('SELECT', database);
    if ((await whyNotWhole(client)) === null && (await take(client, KEY, value))?.equals(value)) return value;
  }
  return null;
}

/** Resolves with undefined if the server does not tell this user. */
async function readClaim(client: Client, key: string): Promise<Buffer | null | undefined> {
  const [reply] = await client.pipeline([['GET', key]]);
  if (!(reply instanceof CacheError)) return reply as Buffer | null;
  if (/^(NOPERM|DENIED|ERR|WRONGTYPE) /.test(reply.message)) return undefined;
  throw reply.message.startsWith('NOAUTH') ? reply : new CacheError('CONNECT_FAILED', reply.message, { cause: reply });
}

/** Resolves with the owner. That is null if the server takes no write, as when it is full. */
async function take(client: Client, key: string, value: Buffer): Promise<Buffer | null> {
  const owner = await readClaim(client, key);
  if (owner !== null) return owner ?? null;
  await client.command('SET', key, value, 'NX').catch(ignore);
  return (await readClaim(client, key)) ?? null;
}

function refuseOther(owner: Buffer | null, own: Buffer, database: number): void {
  const name = owner?.includes(STANDS_IN) === true ? owner.subarray(0, owner.indexOf(STANDS_IN)) : owner;
  if (name === null || name.equals(own)) return;
  const next = owner!.includes(STANDS_IN)
    ? Math.max(database, Number(String(owner!.subarray(name.length + 1))))
    : database;
  const [other, project] = [name, own].map((each) => JSON.stringify(String(each)));
  throw new CacheError(
    'BAD_SETTING',
    `database ${database} of this server belongs to the project ${other}. Give ${project} another one, as with SLOTCACHE_DATABASE=${next + 1}. ` +
      `Programs that share their keys must give the same project. After a project has got a new name, delete the key ${KEY}`,
  );
}

/** The claim of a database is read after its size, so that one which another program makes meanwhile is not taken for foreign keys. */
async function readSpares(client: Client, selected: number) {
  const questions = SPARE_DATABASES.flatMap((database) => [['SELECT', database], ['DBSIZE'], ['GET', KEY]]);
  const replies = await client.pipeline([...questions, ['SELECT', selected]]);
  return SPARE_DATABASES.flatMap((database, i) => {
    const [selection, size, owner] = replies.slice(3 * i, 3 * i + 3);
    if (selection instanceof CacheError) return [];
    return { database, owner: Buffer.isBuffer(owner) ? owner : null, isEmpty: size === 0 };
  });
}

/** Resolves with null if the keys of the selected database stay together, or if nobody can be asked for that. */
async function whyNotWhole(client: Client): Promise<string | null> {
  for (const endMs = realClock.monotonicMs() + WHOLE.msMax; ; await sleep(realTimers, WHOLE.pollMs)) {
    const state = String(await client.command('SLOTCACHE', 'WHOLE', KEY).catch(() => 'OK'));
    if (state === 'OK') return null;
    if (state !== 'changing') return state;
    if (realClock.monotonicMs() > endMs)
      return "the config servers do not answer. Later, make it whole with 'slotcache databases set'";
  }
}

async function hasOnlyCaches(client: Client): Promise<boolean> {
  const endMs = realClock.monotonicMs() + SCAN_MS_MAX;
  let cursor = '0';
  do {
    const [next, keys] = (await client.command('SCAN', cursor, 'COUNT', SCAN_COUNT)) as [Buffer, Buffer[]];
    if (realClock.monotonicMs() > endMs || !keys.every((key) => KEY_OF_CACHE.test(String(key)))) return false;
    cursor = String(next);
  } while (cursor !== '0');
  return true;
}

function adviceOn(database: number, obstacle: string): string {
  const effect = `Database ${database} is not kept in one group, so commands and scripts with keys of several slots may fail`;
  return obstacle === 'spread' || obstacle === 'moving'
    ? `${effect}: it has keys in several groups. If they are not this application's, name an empty database in SLOTCACHE_DATABASE`
    : `${effect}: ${obstacle}`;
}
