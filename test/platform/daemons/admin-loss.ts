/**
 * The loss of the admin's directory in a testbed, and what an operator does afterwards.
 */
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { HostIdentity } from '../../../src/platform/agent';
import { until } from '../../harness/until';
import type { Testbed } from './testbed';

/** It is beside the admin's directory. */
export const DESTINATION_ARGS = ['--backup-destination', '../destination'];

/** Kills the admin, and starts one with an empty directory. Resolves with its setup token. */
export async function loseAdmin(testbed: Testbed): Promise<string> {
  await testbed.kill('admin');
  rmSync(join(testbed.directory, 'admin'), { recursive: true, maxRetries: 3 });
  mkdirSync(join(testbed.directory, 'destination'), { recursive: true });
  const { adminArgs = [] } = testbed.options;
  testbed.launch('admin', ['cache-admin.js', '--port', new URL(testbed.url).port, ...adminArgs, ...DESTINATION_ARGS]);
  await testbed.call('GET /setup');
  return readFileSync(join(testbed.directory, 'admin', 'setup-token'), 'utf8').trim();
}

export async function setUp(testbed: Testbed, token: string): Promise<void> {
  ({ token: testbed.token } = await testbed.call('POST /setup', { token, name: 'admin', password: testbed.password }));
}

/** Restarts the agent of a host with a new token. */
export async function rejoin(testbed: Testbed, { business, name, zone }: HostIdentity): Promise<void> {
  const { token } = await testbed.call('POST /hosts', { name, zone, business });
  const { spawnargs } = testbed.children.get(name)!;
  const args = spawnargs.slice(spawnargs.indexOf('--admin'));
  args[args.indexOf('--join-token') + 1] = token;
  await testbed.kill(name);
  testbed.launch(name, ['cache-agent.js', ...args]);
  await until(`${name} joins`, async () => (await testbed.call('GET /hosts/{host}', { host: name })).state === 'ready');
}

/** Copies state.log. The returned function kills the admin, and leaves that copy for its next start. */
export function copyState(testbed: Testbed): () => Promise<void> {
  const path = join(testbed.directory, 'admin', 'state.log');
  const state = readFileSync(path);
  return async () => {
    writeFileSync(`${path}.old`, state);
    const killed = testbed.kill('admin');
    renameSync(`${path}.old`, path);
    await killed;
  };
}

export async function untilAllPoll(testbed: Testbed): Promise<void> {
  await until('all hosts poll', async () => (await testbed.call('GET /hosts')).every(({ version }) => version !== ''));
}

export async function untilManaged(testbed: Testbed, name: string): Promise<void> {
  await untilAllPoll(testbed);
  await until(`${name} is adopted`, async () =>
    (await testbed.call('GET /clusters')).some(({ spec }) => spec.name === name),
  );
}

/** What an adoption must leave as it is. */
export async function fingerprintOf(testbed: Testbed, cluster: string) {
  const { nodes, spec } = await testbed.cluster(cluster);
  const urls = await testbed.call('GET /clusters/{cluster}/urls', { cluster });
  // A replaced load balancer may go at any time.
  const staying = nodes.filter(({ retiredAtMs }) => retiredAtMs === undefined);
  return { spec, urls, processes: staying.map(({ id, pid }) => `${id} ${pid}`).sort() };
}
