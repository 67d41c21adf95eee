/**
 * `slotcache upload`: copies the local Redis of a project to the server that the environment names.
 *
 * It connects as the application would, so the keys arrive in the project's own database, which is claimed and whole by then.
 */
import { realTimers } from '../../../base';
import { checkedPlaceOf } from '../../../cache/options';
import { RemoteDestination } from '../../../cache/redis/remote-destination';
import { keepingAlive } from '../../../cache/remote';
import type { Client } from '../../../net';
import { logIn } from '../../../operations/login';
import { countText, printable } from '../../../parts/documents';
import { EXIT, Failure } from '../failure';
import type { LocalContext, VerbOptions } from '../verb';
import { tlsOptionsOf } from './options';
import { startRedisOf } from './servers';

const SCAN_COUNT = 200;

export async function upload(context: LocalContext, options: VerbOptions): Promise<void> {
  const project = String(options.project);
  const place = await checkedPlaceOf({ project, private: false }, '');
  if (place.url === undefined)
    throw new Failure(
      EXIT.usage,
      "no server is named. Set SLOTCACHE_URL, or the variables that 'slotcache url --sentinel' prints",
    );
  const path = await startRedisOf(project);
  const source = await logIn(
    realTimers,
    { host: '', port: 0, path, name: path, password: '' },
    { protocol: 2, binary: true },
  );
  await refuseUnlessReady(source);
  // An application would be refused at REDIS_URL because of its local data, but here they are meant to go there.
  const destination = new RemoteDestination(place.url, {
    ...place,
    variable: 'the URL',
    tls: tlsOptionsOf(context.login),
  });
  const copied = await keepingAlive(
    destination.use(async (target) => {
      if (options.replace !== true) await refuseCommonKeys(source, target);
      const libraries = (await source.command('FUNCTION', 'LIST')) as unknown[];
      if (libraries.length > 0) {
        const dump = (await source.command('FUNCTION', 'DUMP')) as Buffer;
        await target.command('FUNCTION', 'RESTORE', dump, options.replace === true ? 'REPLACE' : 'APPEND');
      }
      return copyKeys(source, target).catch((error: Error) => {
        throw new Failure(
          EXIT.refused,
          `not all keys were copied: ${error.message}. To go on, repeat this with --replace`,
        );
      });
    }),
  );
  const { database } = destination;
  context.show({ copied, database }, `copied ${countText(copied)} keys to database ${database}; the local ones stay`);
}

async function refuseUnlessReady(source: Client): Promise<void> {
  const info = String(await source.command('INFO'));
  // This verb has two connections.
  if (Number(/^connected_clients:(\d+)/m.exec(info)![1]) > 2)
    throw new Failure(
      EXIT.refused,
      'a program still uses the local server, and its later writes would be missing. End it first',
    );
  const other = /^db([1-9]\d*):/m.exec(info)?.[1];
  if (other !== undefined)
    throw new Failure(
      EXIT.refused,
      `the local database ${other} has keys too, but a project has only one at a server. To move all databases, give the folder 'data' of the local server to 'slotcache backups restore FOLDER'`,
    );
}

async function refuseCommonKeys(source: Client, target: Client): Promise<void> {
  for await (const keys of keysOf(source)) {
    const exist = await Promise.all(keys.map((key) => target.command('EXISTS', key)));
    const key = keys[exist.indexOf(1)];
    if (exist.includes(1))
      throw new Failure(
        EXIT.refused,
        `the server has ${printable(String(key))} already, so nothing was copied. With --replace, the local keys win`,
      );
  }
}

async function copyKeys(source: Client, target: Client): Promise<number> {
  let count = 0;
  for await (const keys of keysOf(source)) {
    const copying = keys.map(async (key) => {
      // The time that is left does not depend on the clocks of the two machines.
      const [ttlMs, dump] = await Promise.all([source.command('PTTL', key), source.command('DUMP', key)]);
      if (dump === null || ttlMs === 0 || ttlMs === -2) return;
      await target.command('RESTORE', key, Math.max(0, Number(ttlMs)), dump as Buffer, 'REPLACE');
      count++;
    });
    await Promise.all(copying);
  }
  return count;
}

async function* keysOf(client: Client): AsyncIterable<Buffer[]> {
  let cursor = '0';
  do {
    const [next, keys] = (await client.command('SCAN', cursor, 'COUNT', SCAN_COUNT)) as [Buffer, Buffer[]];
    yield keys;
    cursor = String(next);
  } while (cursor !== '0');
}
