/**
 * Health and alerts: a receiver in Slack's form hears of a paused failover, and the probe tells a full cache from one that
 * refuses writes.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { until } from '../../../harness/until';
import { clientOf } from '../application';
import type { Stage } from './stage';

const SMALL = '--groups 1 --replicas 0 --configs 1 --proxies 1 --balancers 0 --maxmemory 16mb';

/** Like Slack, it refuses a message without `text`. */
async function startChat(): Promise<{ url: string; lineWith: (pattern: RegExp) => Promise<string> }> {
  const lines: string[] = [];
  const server = createServer((request, response) => {
    void json(request).then((body) => {
      const { text } = body as { text?: string };
      const status = request.headers.authorization !== 'Bearer hush-token' ? 403 : text === undefined ? 400 : 200;
      if (status === 200) lines.push(...text!.split('\n'));
      response.writeHead(status).end();
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/hush-path`,
    lineWith: (pattern) => until(String(pattern), () => lines.find((line) => pattern.test(line))),
  };
}

export function alertsChapter(stage: Stage): void {
  test('a receiver is set and tested, and hears of a paused failover', () => playReceiver(stage));
  test('the probe leaves no trace, accepts a full cache, and notices refused writes', () => playProbe(stage));
}

async function playReceiver({ testbed, visitor }: Stage): Promise<void> {
  const chat = await startChat();
  await visitor.go('alerts');
  await visitor.sees('Nobody is told');
  await visitor.press('Set receiver');
  await visitor.sees('It replaces a receiver');
  await visitor.fill({ Name: 'chat', Format: 'slack', URL: chat.url, Business: 'shared' });
  await visitor.fill({ Authorization: 'Bearer', Credentials: 'hush-token' });
  await visitor.inspect('set-receiver');
  await visitor.press('Set receiver');
  await visitor.sees('All alerts of shared');
  await visitor.press('Test');
  await visitor.sees('The message says');
  await visitor.press('Send test message');
  await chat.lineWith(/admin tests the receiver chat/);

  await testbed.cachectl('--cluster shop failover pause');
  expect(await chat.lineWith(/WARNING.*paused in shop/)).toContain(`<${testbed.url}/#/clusters/shop|Open>`);
  await visitor.sees('Automatic failover is paused in shop');
  await visitor.sees('Accepted');
  await visitor.inspect('alerts');
  await seeConcern(visitor, 'all groups have automatic failover paused');
  await visitor.inspect('overview-paused');
  await testbed.cachectl('--cluster shop failover resume');
  await chat.lineWith(/RESOLVED.*paused in shop/);

  const shown = [await testbed.cachectl('receivers list'), await testbed.call('GET /audit'), testbed.logOf('admin')];
  expect(JSON.stringify(shown)).not.toContain('hush-');
  await testbed.cachectl('receivers delete chat');
  await untilProbed(testbed, 'shop', 4);
}

async function playProbe(stage: Stage): Promise<void> {
  const { testbed, visitor } = stage;
  await testbed.cachectl(`clusters create pages ${SMALL} --setting maxmemory-policy=volatile-lru --yes`);
  const health = () => testbed.call('GET /clusters/{cluster}/health', { cluster: 'pages' });
  await untilProbed(testbed, 'pages', 1);
  await until('no requests', async () => (await health()).now.requests === 0);
  const client = clientOf(await stage.url('pages'));
  onTestFinished(() => client.disconnect());
  expect(await client.dbsize()).toBe(0);

  const value = randomBytes(200_000);
  for (let i = 0; i < 100; i++) await client.set(`page:${i}`, value, 'EX', 3600);
  await until('a full cache', async () => (await health()).now.usedBytes! > 15e6);
  expect((await health()).lost.filter(({ title }) => /^Memory|Evictions|small/.test(title))).toEqual([]);

  // This policy cannot evict keys without a time to live.
  let count = 0;
  await until('a failing probe', async () => {
    for (let i = 0; i < 10; i++) await client.set(`lasting:${count++}`, value).catch(() => undefined);
    return (await health()).lost.some(({ detail }) => detail.includes('OOM'));
  });
  await seeConcern(visitor, 'pages is not prepared for a failure');
  await visitor.go('clusters/pages');
  await visitor.sees(/client cannot write through pages-proxy-1: OOM/);
  client.disconnect();
  await testbed.cachectl('clusters delete pages --no-backup --yes');
}

/** On a busy or full machine, alerts of the hosts may fill the first rows. */
async function seeConcern(visitor: Stage['visitor'], text: string): Promise<void> {
  await visitor.go('overview');
  await until(text, async () => {
    const more = visitor.page.getByRole('button', { name: /^Show all/ });
    await more.evaluateAll((buttons) => buttons.forEach((button) => button.click()));
    return (await visitor.page.locator('.attention').getByText(text).count()) > 0;
  });
}

async function untilProbed(testbed: Stage['testbed'], cluster: string, nodeCount: number): Promise<void> {
  const success = new RegExp(`^slotcache_admin_probe_success\\{cluster="${cluster}".* 1$`, 'gm');
  await until('the probe', async () => (await testbed.call('GET /metrics')).match(success)?.length === nodeCount);
}
