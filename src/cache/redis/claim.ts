/**
 * Keeps the projects at one server apart. The clients of `openRedis` choose their own keys, so each project needs a database.
 *
 * The first project *claims* the database of its URL with one key, and any other is refused there. So the data that an application
 * has at a server stay where they are. A cluster is asked to keep a newly claimed database in one group, so that all commands
 * work as at one Redis. If the values of `openCache` are spread over it already, the project takes a free database instead.
 */
import { CacheError, ignore, realClock, realTimers, sleep } from '../../base';
import type { Client } from '../../net';

const KEY = 'slotcache:project';
/** It follows the project in the claim of a database that stands in for database 0. No project has this byte. */
const STANDS_IN = Buffer.of(0xff);
const SPARE_DATABASES = Array.from({ length: 15 }, (_, i) => i + 1);
const KEY_OF_CACHE = /^\{(?:[^/:]+\/)?[\w.-]{1,64}:/;
const SCAN_COUNT = 1000;
/** A search for keys of applications ends after this time, as if it had found one. */
const SCAN_MS_MAX = 5000;
const WHOLE = { pollMs: 50, msMax: 8000 };

export interface Claim {
  readonly database: number;
  /** Makes the claim again, in case its key was flushed or evicted. The client must have selected the database. */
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
  const standIn = Buffer.concat([own, STANDS_IN]);
  // A user whose keys are limited shares its database with other teams, and usually has the keys that begin with its name.
  const key = (await readClaim(client, KEY)) === undefined ? `${user}:${KEY}` : KEY;
  const owner = await readClaim(client, key);
  if (owner === undefined) return { database, renew: () => Promise.resolve() };
  const claimOf = (number: number, value: Buffer): Claim => ({
    database: number,
    renew: async (later) => refuseOther(await take(later, key, value), own, number),
  });
  if (key === KEY && owner?.equals(own) !== true) {
    const spares = mayMove ? await readSpares(client, database) : [];
    const former = spares.find((spare) => spare.owner?.equals(standIn));
    if (former !== undefined) return claimOf(former.database, standIn);
    const obstacle = owner === null ? await whyNotWhole(client) : null;
    const free = spares.filter(({ isEmpty }) => isEmpty);
    if (obstacle === 'spread' && free.length > 0 && (await hasOnlyCaches(client))) {
      for (const spare of free) {
        await client.command('SELECT', spare.database);
        if ((await whyNotWhole(client)) === null && (await take(client, key, standIn))?.equals(standIn))
          return claimOf(spare.database, standIn);
      }
      await client.command('SELECT', database);
    }
    if (obstacle !== null) claimant.warn(adviceOn(database, obstacle));
  }
  const claim = claimOf(database, own);
  await claim.renew(client);
  return claim;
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
  const name = owner?.at(-1) === STANDS_IN[0] ? owner.subarray(0, -1) : owner;
  if (name === null || name.equals(own)) return;
  const [other, project] = [name, own].map((each) => JSON.stringify(String(each)));
  throw new CacheError(
    'BAD_SETTING',
    `database ${database} of this server belongs to the project ${other}. Give ${project} another one, as with SLOTCACHE_DATABASE=${database + 1}. ` +
      `Programs that share their keys must give the same project. After a project has got a new name, delete the key ${KEY}`,
  );
}

/** A server without these databases answers each question from the one that was selected, so a failed SELECT is looked for. */
async function readSpares(client: Client, selected: number) {
  const questions = SPARE_DATABASES.flatMap((database) => [['SELECT', database], ['GET', KEY], ['DBSIZE']]);
  const replies = await client.pipeline([...questions, ['SELECT', selected]]);
  return SPARE_DATABASES.flatMap((database, i) => {
    const [selection, owner, size] = replies.slice(3 * i, 3 * i + 3);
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
  return obstacle === 'spread'
    ? `${effect}: it has keys in several groups. If they are not this application's, name an empty database in SLOTCACHE_DATABASE`
    : `${effect}: ${obstacle}`;
}
