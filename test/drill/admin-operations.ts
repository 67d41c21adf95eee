/**
 * Administrative commands that run beside a load until the connection is closed: rewrites, saves, the
 * append-only file switched off and on again, and flushes of another database.
 *
 * While the append-only file is off, new writes need not survive. After the rewrite that switches it on again,
 * all must. If only saves keep data (`rdb`), the writes acknowledged before a successful save must survive.
 */
import { CacheError, type Random } from '../../src/base';
import type { Client } from '../../src/net';
import { sleep, until } from '../harness/until';
import type { Load } from './load';

export type Persistence = 'append-only' | 'rdb';

const PAUSE_MS_MAX = 250;
const OTHER_DATABASE = 9;

type AdminOperation = (client: Client, load: Load) => Promise<void>;

const APPEND_ONLY_OPERATIONS: readonly AdminOperation[] = [rewrite, rewrite, save, switchOffAndOn, flushOther];
const RDB_OPERATIONS: readonly AdminOperation[] = [save, save, saveAtOnce, flushOther];

/** Runs random administrative commands until the server closes the connection. */
export async function runAdminOperations(
  client: Client,
  load: Load,
  random: Random,
  persistence: Persistence,
): Promise<void> {
  const operations = persistence === 'rdb' ? RDB_OPERATIONS : APPEND_ONLY_OPERATIONS;
  try {
    for (;;) {
      await sleep(random.below(PAUSE_MS_MAX));
      await unlessRefused(operations[random.below(operations.length)](client, load));
    }
  } catch (error) {
    if (!(error instanceof CacheError) || error.code !== 'CLOSED') throw error;
  }
}

async function rewrite(client: Client): Promise<void> {
  await client.command('BGREWRITEAOF');
}

async function save(client: Client, load: Load): Promise<void> {
  const keep = load.mark();
  await client.command('BGSAVE');
  const fields = await infoWhen(client, ({ rdb_bgsave_in_progress }) => rdb_bgsave_in_progress === '0');
  if (fields.aof_enabled === '0' && fields.rdb_last_bgsave_status === 'ok') keep();
}

async function saveAtOnce(client: Client, load: Load): Promise<void> {
  const keep = load.mark();
  await client.command('SAVE');
  keep();
}

async function switchOffAndOn(client: Client, load: Load): Promise<void> {
  load.promiseNoMore();
  await client.command('CONFIG', 'SET', 'appendonly', 'no');
  const { aof_rewrites: before } = await infoOf(client);
  await client.command('CONFIG', 'SET', 'appendonly', 'yes');
  await infoWhen(
    client,
    (info) =>
      info.aof_enabled === '1' &&
      Number(info.aof_rewrites) > Number(before) &&
      info.aof_rewrite_in_progress === '0' &&
      info.aof_last_bgrewrite_status === 'ok',
  );
  load.promiseAll();
}

async function flushOther(client: Client): Promise<void> {
  await client.command('SELECT', OTHER_DATABASE);
  await Promise.all(Array.from({ length: 100 }, (_, i) => client.command('SET', `other:${i}`, i)));
  await client.command('FLUSHDB');
}

/** Returns the fields of INFO persistence. */
export async function infoOf(client: Client): Promise<Readonly<Record<string, string>>> {
  const text = String(await client.command('INFO', 'persistence'));
  return Object.fromEntries([...text.matchAll(/^(\w+):(.*)\r$/gm)].map(([, name, value]) => [name, value]));
}

function infoWhen(client: Client, isTrue: (info: Readonly<Record<string, string>>) => boolean) {
  return until(() => infoOf(client).then((info) => isTrue(info) && info));
}

/** Accepts error replies such as "Background save already in progress". */
async function unlessRefused(operation: Promise<void>): Promise<void> {
  try {
    await operation;
  } catch (error) {
    if (!(error instanceof CacheError) || error.code !== 'REPLY') throw error;
  }
}
