/**
 * The monitoring tools of Redis and Valkey against a cache-server.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { Child } from '../harness/child';
import { build, connectTo, endAll, hasProgram, startServer } from '../harness/daemon';
import { freePort } from '../harness/ports';

const EXPORTER = 'prometheus-redis-exporter';
const PEERS = process.env['SLOTCACHE_PEERS'];
const VALKEY_CLI =
  PEERS &&
  readdirSync(PEERS)
    .map((name) => join(PEERS, name, 'bin/valkey-cli'))
    .find(existsSync);
/** What the panels of Grafana's dashboard 763 query. */
const DASHBOARD_METRICS = `blocked_clients commands_duration_seconds_total commands_total connected_clients db_keys
  db_keys_expiring evicted_keys_total expired_keys_total keyspace_hits_total keyspace_misses_total memory_max_bytes
  memory_used_bytes net_input_bytes_total net_output_bytes_total up uptime_in_seconds`.split(/\s+/);

const [port, metricsPort] = [freePort(), freePort()];
const scrape = async (at: number) => (await fetch(`http://127.0.0.1:${at}/metrics`)).text();
const missingIn = (text: string) =>
  DASHBOARD_METRICS.filter((name) => !new RegExp(`^redis_${name}[ {]`, 'm').test(text));

beforeAll(async () => {
  build();
  await startServer(port, '--maxmemory-policy', 'allkeys-lfu', '--metrics-port', `${metricsPort}`);
  await (await connectTo(port)).command('SET', 'big', 'x'.repeat(1000));
});
afterAll(endAll);

for (const cli of ['redis-cli', VALKEY_CLI || 'valkey-cli']) {
  describe.skipIf(!hasProgram(cli))(cli, () => {
    test.each([
      ['--bigkeys', /Biggest string found .*big.* has 1000 bytes/],
      ['--memkeys', /Biggest string found .*big.* has 1\d{3} bytes/],
      ['--hotkeys', /hot key found with counter: \d+\s+keyname: .*big/],
      ['--latency', /^\d+ \d+ [\d.]+ \d+/],
    ])('%s', (option, expected) => {
      expect(String(execFileSync(cli, ['-p', `${port}`, option]))).toMatch(expected);
    });

    test('--stat', async () => {
      const stat = new Child(['stdbuf', '-oL', cli, '-p', `${port}`, '--stat']);
      onTestFinished(() => stat.end());
      await expect.poll(() => stat.stdout).toMatch(/^1 +[\d.]+M +\d+ +0 +\d+/m);
    });
  });
}

test('the metrics port has what dashboard 763 needs', async () => {
  await expect.poll(async () => missingIn(await scrape(metricsPort))).toEqual([]);
});

test.skipIf(!hasProgram(EXPORTER))('so has redis_exporter, which logs no error', async () => {
  const at = freePort();
  const exporter = new Child([
    EXPORTER,
    `-redis.addr=127.0.0.1:${port}`,
    `-web.listen-address=127.0.0.1:${at}`,
    '-export-client-list',
    '-check-keys=b*',
  ]);
  onTestFinished(() => exporter.end());
  await expect.poll(() => scrape(at)).toContain('redis_exporter_last_scrape_error{err=""} 0');
  expect(missingIn(await scrape(at))).toEqual([]);
  expect(exporter.log).not.toContain('level=error');
});
