/**
 * Decides where the server of `openCache` and `openRedis` is, from the options, the environment and the signs of a test.
 *
 * Both mistakes lose data: a test that flushes the real server, and a real program whose server ends with it. So where the signs
 * disagree, nothing is opened.
 */
import { createHash, randomUUID } from 'node:crypto';
import { CacheError, demand, ignore, testBeds } from '../base';
import { isLoopback } from '../net';
import { parseUrl } from '../parts/external/connect';
import type { SharedCacheOptions } from './options';
import { keepingAlive, Remote } from './remote';
import { hintOfTest, testRunOf, type TestRun } from './test-runner';

export interface Place {
  /** It is undefined for a local server. */
  readonly url: string | undefined;
  /** The variable that has named the URL. */
  readonly variable?: string;
  readonly isOfTestKit?: boolean;
  readonly project: string | undefined;
  /** A private server begins empty, and follows fake timers. */
  readonly private: boolean;
  /** The test whose threads and processes share the private server. */
  readonly test: TestRun | null;
  readonly lingerMs: number;
}

type Given = Partial<SharedCacheOptions> & { readonly lingerMs: number };

const CHOICE =
  'Set SLOTCACHE_PRIVATE=no to use that server, or SLOTCACHE_PRIVATE=yes for an empty one that ends with the test';
/** The thread of a test stays connected. But if it opens nothing, its programs may run one after the other. */
const TEST_LINGER_MS = { own: 5000, child: 600_000 };
const KIT_MS_MAX = 3000;

/** A test runner loads this module anew for each test file, which then has its own private servers. */
let privateId: string | undefined;
let hasWarned = false;

/** @throws CacheError BAD_SETTING (rejects) */
export async function placeOf(given: Given): Promise<Place> {
  const { lingerMs, project } = given;
  const local: Place = { url: undefined, project, private: false, test: null, lingerMs };
  if (given.private === true)
    return { ...local, private: true, project: `${(privateId ??= randomUUID())} ${project}`, lingerMs: 1 };
  if (given.url) return { ...local, url: given.url };
  const named = given.url === false ? null : serverOfEnvironment();
  const usual = { ...local, ...named };
  const choice = given.private ?? choiceOfEnvironment();
  if (choice === false) return usual;
  const digest = named === null ? '' : createHash('sha256').update(named.url).digest('hex').slice(0, 16);
  const test = testRunOf(digest, choice === true);
  const sign = test === null ? hintOfTest() : 'this program runs under a test runner';
  if (sign === null) return usual;
  if (named !== null && choice === undefined) {
    if (await isOfTestKit(named.url, given.tls)) return { ...usual, isOfTestKit: true };
    const isSpared = test?.spared === digest && process.env['NODE_ENV'] !== 'production';
    demand(isSpared, `${named.variable} names a server, but ${sign}. ${CHOICE}`);
    if (test!.isOwn && !hasWarned)
      process.emitWarning(`This test does not use the server in ${named.variable}. ${CHOICE}`, 'SlotcacheWarning');
    hasWarned = true;
  }
  // This may be a staging system, which must keep its data, or an unknown runner, which must not touch those of development.
  if (test === null) return { ...local, project: project && `${project} (test)` };
  const testLingerMs = TEST_LINGER_MS[test.isOwn ? 'own' : 'child'];
  return { ...local, private: true, test, project: `${test.id} ${project}`, lingerMs: testLingerMs };
}

/** Returns null if the environment names no server. @throws CacheError BAD_SETTING */
export function serverOfEnvironment(): { url: string; variable: string } | null {
  const { CACHE_MASTER_NAME, CACHE_SENTINELS, REDIS_URL, SLOTCACHE_URL } = process.env;
  if (SLOTCACHE_URL) return SLOTCACHE_URL === 'local' ? null : checkedUrl('SLOTCACHE_URL', SLOTCACHE_URL);
  if (CACHE_SENTINELS || CACHE_MASTER_NAME) return { url: urlOfSentinels(), variable: 'CACHE_SENTINELS' };
  return REDIS_URL ? checkedUrl('REDIS_URL', REDIS_URL) : null;
}

function checkedUrl(variable: string, url: string) {
  try {
    parseUrl(url);
    return { url, variable };
  } catch (cause) {
    const remedy = variable === 'REDIS_URL' ? '. If it is meant for another program, set SLOTCACHE_URL=local' : '';
    throw new CacheError('BAD_SETTING', `${variable}: ${(cause as Error).message}${remedy}`, { cause });
  }
}

/** Takes the variables that `slotcache url --sentinel` prints. */
function urlOfSentinels(): string {
  const { CACHE_MASTER_NAME, CACHE_PASSWORD = '', CACHE_SENTINELS, CACHE_TLS, CACHE_USER = '' } = process.env;
  demand(
    /^[\w.:[\]-]+:\d+( *, *[\w.:[\]-]+:\d+)*$/.test(CACHE_SENTINELS?.trim() ?? '') && !!CACHE_MASTER_NAME,
    "set both CACHE_SENTINELS, such as a:6385,b:6385,c:6385, and CACHE_MASTER_NAME, as 'slotcache url --sentinel' prints them",
  );
  demand(!CACHE_TLS || ['yes', 'no'].includes(CACHE_TLS), 'CACHE_TLS must be yes or no');
  const scheme = CACHE_TLS === 'yes' ? 'rediss' : 'redis';
  // The database at the end keeps a name of digits from being taken for one.
  return `${scheme}+sentinel://${encodeURIComponent(CACHE_USER)}:${encodeURIComponent(CACHE_PASSWORD)}@${CACHE_SENTINELS}/${encodeURIComponent(CACHE_MASTER_NAME!)}/0`;
}

function choiceOfEnvironment(): boolean | undefined {
  const choice = process.env['SLOTCACHE_PRIVATE'];
  demand(!choice || ['yes', 'no'].includes(choice), 'SLOTCACHE_PRIVATE must be yes or no');
  return choice ? choice === 'yes' : undefined;
}

/** The kit listens only on this machine, so no other one is ever asked. */
async function isOfTestKit(url: string, tls: Given['tls']): Promise<boolean> {
  const remote = new Remote(url, { timeoutMs: KIT_MS_MAX, tls });
  const [address] = remote.sentinels;
  if (!isLoopback(address.host) && address.host !== 'localhost') return false;
  // A test may have told its own server to fail or to wait.
  if (testBeds().has(address.port)) return true;
  const info = remote.visit({ ...remote.server, address, database: 0 }, (client) => client.command('INFO', 'server'));
  return /^process_supervised:test-kit/m.test(String(await keepingAlive(info).catch(ignore)));
}
