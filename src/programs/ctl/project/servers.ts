/**
 * The local servers of one project, for the verbs with `--project`: that of `openRedis`, and one for each cache.
 */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { realTimers, shownWord, sleep, systemFile } from '../../../base';
import { LocalFolder, rootOf } from '../../../cache/local-folder';
import { NAME_FILE } from '../../../cache/local-server';
import { checkProject } from '../../../cache/options';
import { LocalDestination } from '../../../cache/redis/local-destination';
import { keepingAlive } from '../../../cache/remote';
import type { Client } from '../../../net';
import { logIn } from '../../../operations/login';
import { bytesText, countText } from '../../../parts/documents';
import { infoField, keyCountOf } from '../../../parts/metrics';
import { EXIT, Failure } from '../failure';
import { textOf } from '../present';
import { valuesOf, type VerbContext, type VerbOptions } from '../verb';

interface Found {
  /** It is null for the server of `openRedis`. */
  readonly cache: string | null;
  readonly folder: LocalFolder;
}

/** The verbs for one server want an address, although they connect to the socket. */
export const LOCAL_ADDRESS = 'localhost:1';
const STOP = { pollMs: 50, msMax: 30_000 };
/** An application starts its server again within this time. */
const RESTART_MS = 1500;

/** Returns what lets a verb for a single server reach the local one. That of `openRedis` is started if it has ended. */
export async function atProject(context: VerbContext, options: VerbOptions): Promise<[VerbContext, VerbOptions]> {
  const { cache, project } = valuesOf(options);
  if (project === undefined) {
    if (cache !== undefined) throw new Failure(EXIT.usage, '--cache needs --project');
    return [context, options];
  }
  if (options.standalone !== undefined) throw new Failure(EXIT.usage, 'give either --project or --standalone');
  const all = serversOf(project);
  const found =
    all.find((each) => each.cache === (cache ?? null)) ??
    (cache === undefined && all.length === 1 ? all[0] : undefined);
  const caches = all.flatMap((each) => each.cache ?? []).join(', ') || 'none';
  if (found === undefined) {
    const lack =
      cache === undefined ? 'has only caches, so choose one with --cache' : `has no cache ${shownWord(cache)}`;
    throw new Failure(EXIT.refused, `the project ${lack}. Those that run are: ${caches}`);
  }
  if (found.cache === null) await startRedisOf(project, context.say);
  const login = { servers: [], password: '', socket: found.folder.socket };
  // The first argument is a pattern, which means the keys as the application names them.
  const args = context.args.map((word, i) => (i === 0 && found.cache !== null ? `{${found.cache}:${word}}` : word));
  return [
    { ...context, args, login },
    { ...options, standalone: LOCAL_ADDRESS },
  ];
}

/** Keeps the server of `openRedis` running while this process does. Resolves with its socket. */
export async function startRedisOf(project: string, say?: (line: string) => void): Promise<string> {
  const found = serversOf(project).find(({ cache }) => cache === null);
  if (found === undefined) throw new Failure(EXIT.refused, `the project ${shownWord(project)} has no local Redis`);
  if ((await atServer(found.folder, (client) => client.command('PING'))) === null) say?.('starting the local server');
  // A server that was stopped ends again soon after this verb.
  await keepingAlive(new LocalDestination({ url: undefined, project, private: false, test: null, lingerMs: 1 }).open());
  return found.folder.socket;
}

export async function showProject({ show }: Pick<VerbContext, 'show'>, project: string): Promise<void> {
  const rows = await Promise.all(
    serversOf(project).map(async ({ cache, folder }) => {
      const info = await atServer(folder, async (client) => String(await client.command('INFO')));
      const number = (name: string): number | null => (info === null ? null : Number(infoField(info, name)));
      return {
        server: cache === null ? 'redis' : `cache ${cache}`,
        state: info === null ? 'stopped' : 'running',
        keys: info === null ? null : keyCountOf(info),
        'used-bytes': number('used_memory_dataset'),
        'max-bytes': number('maxmemory'),
        // This verb is one of them.
        clients: info === null ? null : number('connected_clients')! - 1,
        pid: number('process_id'),
        socket: folder.socket,
        folder: folder.path,
      };
    }),
  );
  const table = rows.map(({ clients, folder, keys, server, state, 'max-bytes': max, 'used-bytes': used }) => ({
    server,
    state,
    keys: keys === null ? null : countText(keys),
    memory: used === null ? null : `${bytesText(used)} of ${bytesText(max!)}`,
    clients,
    folder,
  }));
  show({ project, servers: rows }, textOf(table));
}

/** The data of `openRedis` stay, and those of the caches end with their servers. */
export async function stopProject({ show }: Pick<VerbContext, 'show'>, project: string): Promise<void> {
  const stopped: string[] = [];
  const used: Found[] = [];
  for (const found of serversOf(project)) {
    const info = await atServer(found.folder, async (client) => {
      const text = String(await client.command('INFO'));
      // The server answers only if it cannot save its data.
      await client
        .command('SHUTDOWN')
        .catch((error: Error & { code: string }) => error.code === 'REPLY' && Promise.reject(error));
      return text;
    });
    if (info === null) continue;
    await untilEnded(found.folder, infoField(info, 'run_id'));
    stopped.push(found.cache === null ? 'redis' : `cache ${found.cache}`);
    if (Number(infoField(info, 'connected_clients')) > 1) used.push(found);
  }
  show(
    { project, stopped },
    stopped.length === 0 ? 'no server of this project runs' : `stopped: ${stopped.join(', ')}`,
  );
  if (used.length === 0) return;
  await sleep(realTimers, RESTART_MS);
  const states = await Promise.all(used.map(({ folder }) => atServer(folder, (client) => client.command('PING'))));
  if (states.some((state) => state !== null))
    throw new Failure(
      EXIT.refused,
      'a program of this project still runs, and has started its server again. End it, and repeat this',
    );
}

function serversOf(project: string): Found[] {
  checkProject(project);
  const root = rootOf(false);
  const names = (existsSync(root) ? readdirSync(root) : []).map(
    // The folder of version 0.6.0 has only the beginning of the name.
    (leaf) => systemFile(join(root, leaf, NAME_FILE)) || leaf.replace(/-\w+$/, ''),
  );
  const all = [null, ...new Set(names.sort())].map((cache) => ({
    cache,
    folder: new LocalFolder(project, cache, cache === null),
  }));
  const found = all.filter(({ cache, folder }) => existsSync(join(folder.path, cache === null ? 'data' : 'socket')));
  for (const { folder } of found) folder.make();
  if (found.length > 0) return found;
  const places = [...new Set([rootOf(true), root])].join(' or ');
  throw new Failure(
    EXIT.refused,
    `the project ${shownWord(project)} has no local server in ${places}. Use the same name, user and SLOTCACHE_DIR as its programs`,
  );
}

/** Resolves with null if the server does not run. */
async function atServer<Result>(
  folder: LocalFolder,
  work: (client: Client) => Promise<Result>,
): Promise<Result | null> {
  const login = { host: 'localhost', port: 0, path: folder.socket, name: folder.socket, password: '' };
  const client = await logIn(realTimers, login, { protocol: 2 }).catch((error: Error & { code: string }) =>
    ['CONNECT_FAILED', 'CLOSED'].includes(error.code) ? null : Promise.reject(error),
  );
  return client && work(client).finally(() => client.close());
}

async function untilEnded(folder: LocalFolder, runId: string | null): Promise<void> {
  for (let waitedMs = 0; waitedMs < STOP.msMax; waitedMs += STOP.pollMs) {
    const info = await atServer(folder, (client) => client.command('INFO', 'server').then(String, () => null));
    if (info === null || infoField(info, 'run_id') !== runId) return;
    await sleep(realTimers, STOP.pollMs);
  }
  throw new Failure(EXIT.unfinished, `the server in ${folder.path} does not end; see its file log`);
}
