/** Groups of cache-servers under a config server, so that leases and the owners of slots are checked as in production. */
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connectTo } from './config-trio';
import { BenchError, freePort, type Program, ServerProcess } from './processes';
import { daemon } from './programs';

const HOST = '127.0.0.1';
const READY_MS_MAX = 20_000;

interface ManagedGroups {
  readonly config: ServerProcess;
  readonly servers: readonly ServerProcess[];
  /** A further server and a proxy for these groups, which the caller starts. */
  readonly serverProgram: Program;
  readonly proxyProgram: Program;
}

/**
 * @param root a built checkout
 * @param memberships the group of each server; the first server of a group is its master
 * @param adapt changes how the servers are started
 */
export async function startGroups(
  root: string,
  memberships: readonly number[],
  adapt = (server: Program) => server,
): Promise<ManagedGroups> {
  const programOf = (name: string, ...flags: string[]): Program => ({
    ...daemon(name, '--port', '--bind', HOST, ...flags),
    script: resolve(root, `dist/bin/${name}.js`),
  });
  const config = await ServerProcess.start(
    programOf('cache-config', '--id', '1', '--peers', `1@${HOST}:${await freePort()}`),
  );
  const follows = ['--config-servers', `${HOST}:${config.port}`];
  const server = adapt(programOf('cache-server', '--save', '', '--repl-diskless-sync-delay', '0', ...follows));
  const servers = await Promise.all(memberships.map(() => ServerProcess.start(server)));
  const groups = new Set(memberships);
  for (const group of groups) await insist(config, 'GROUP', 'CREATE', group);
  for (const [i, group] of memberships.entries()) await insist(config, 'GROUP', 'ADD', group, HOST, servers[i].port);
  await insist(config, 'SLOTS', 'SPREAD', ...groups);
  return { config, servers, serverProgram: server, proxyProgram: programOf('cache-proxy', ...follows) };
}

/** Repeats a command until the process is ready for it. @throws BenchError */
export async function insist({ name, port }: ServerProcess, ...words: (string | number)[]): Promise<void> {
  const client = await connectTo(port);
  const endMs = performance.now() + READY_MS_MAX;
  for (;;) {
    const [reply] = await client.pipeline([words]);
    if (!(reply instanceof Error)) return client.close();
    if (performance.now() > endMs) throw new BenchError(`${name}: ${reply.message}`);
    await sleep(50);
  }
}
