/**
 * The metrics port of each daemon.
 */
import { afterEach, beforeAll, expect, test } from 'vitest';
import { readExposition } from '../../src/platform/admin/alerts/exposition';
import { METRICS } from '../../src/parts/prometheus/catalogue';
import { isTriedNode } from '../../src/programs/daemon/node-flags';
import { build, connectTo, Daemon, endAll } from '../harness/daemon';
import { freePort } from '../harness/ports';
import { HAS_ADDON } from '../net/transports';

beforeAll(build);
afterEach(endAll);

async function start(name: string, ...args: string[]) {
  const [port, metricsPort] = [freePort(), freePort()];
  const daemon = new Daemon(`dist/bin/cache-${name}.js`, [
    '--port',
    `${port}`,
    '--metrics-port',
    `${metricsPort}`,
    ...args,
  ]);
  await daemon.says(/Ready to accept connections/);
  const get = (path: string) => fetch(`http://127.0.0.1:${metricsPort}${path}`);
  const status = async (path: string) => (await get(path)).status;
  await expect.poll(() => status('/live')).toBe(200);
  return {
    port,
    status,
    client: await connectTo(port),
    metrics: async () => checked(await (await get('/metrics')).text()),
  };
}

/** Each sample must have the labels that the catalogue gives it. Those of the instance are described in words. */
function checked(text: string): string {
  const readings = readExposition(text, {}, (name) => !/^(process_|nodejs_|redis_instance_info)/.test(name))!;
  expect(readings.filter(({ name, labels }) => Object.keys(labels).join(' ') !== METRICS.get(name)?.labels)).toEqual(
    [],
  );
  return text;
}

test('a data node and its proxy count and time a command', async () => {
  const server = await start('server');
  const proxy = await start('proxy', '--group', `1 127.0.0.1:${server.port}`);
  await proxy.client.command('SET', 'a', '1');
  const ofServer = await server.metrics();
  expect(ofServer).toContain('redis_commands_total{cmd="set"} 1\n');
  expect(ofServer).toContain('redis_db_keys{db="db0"} 1\n');
  expect(ofServer).toContain('nodejs_eventloop_lag_max_seconds');
  const ofProxy = await proxy.metrics();
  expect(ofProxy).toContain('slotcache_proxy_commands_total{cmd="set",result="ok"} 1\n');
  expect(ofProxy).toContain('slotcache_proxy_command_duration_seconds_count{class="write"} 1\n');
  expect(ofProxy).toMatch(/slotcache_proxy_command_latency_seconds{quantile="1"} \d\.\d/);
  expect([await server.status('/ready'), await proxy.status('/ready'), await server.status('/x')]).toEqual([
    200, 200, 404,
  ]);
});

test('a replica without its master is not ready', async () => {
  const replica = await start('server', '--replicaof', '127.0.0.1', `${freePort()}`);
  expect(await replica.status('/ready')).toBe(503);
  expect(await replica.metrics()).toMatch(/redis_master_link_up{.*} 0\n/);
});

test('a config server is ready when it has a leader', async () => {
  const config = await start('config');
  await expect.poll(() => config.status('/ready')).toBe(200);
  expect(await config.metrics()).toContain('slotcache_config_is_leader 1\n');
});

test.runIf(HAS_ADDON && isTriedNode())(
  'a growing keyspace does not make V8 collect its whole heap again and again',
  async () => {
    const { client, metrics } = await start('server', '--save', '');
    for (let i = 0; i < 1000; i++) await client.command('SETRANGE', `key:${i}`, 500_000, 'x');
    const [, collections = 0] = /gc_duration_seconds_count{kind="major"} (\d+)/.exec(await metrics()) ?? [];
    expect(Number(collections)).toBeLessThan(4);
  },
);
