/**
 * Tests that servers without a node id are used only under a lease, and that their replies wait for the next one
 * (promises F1 and F2).
 */
import { expect, test } from 'vitest';
import { VERSION } from '../../../src/base';
import { LOWER, FakeCluster, withFailpoint, type FakeGroup } from './fake-cluster';

/** Unlike a read, it is not sent again. */
const WRITE = `INCR ${LOWER}\r\n`;
const GET = `GET ${LOWER}\r\n`;
const NO_LEASE =
  '-CLUSTERDOWN the proxy has no lease of the config servers (config server config:6390: it does not answer)\r\n';
const LAPSED =
  '-UNKNOWNOUTCOME the lease of the proxy lapsed before server a:6379 answered; whether the command was carried out is unknown\r\n';

test('the proxy registers, renews ten times a second, and deregisters', async () => {
  const cluster = new FakeCluster({ zone: 'east' });
  const { config, proxy } = cluster;
  expect(config.heard).toContain(`PROXY REGISTER ${proxy.runId} proxy:6380 ZONE east`);
  const before = config.heard.length;
  cluster.pass(1000);
  expect(config.heard.slice(before)).toEqual(
    Array.from({ length: 10 }, () => `LEASE RENEW PROXY ${proxy.runId} -1 CAPA version=${VERSION}`),
  );
  const stopped = proxy.stop();
  cluster.pass(10);
  await stopped;
  expect(config.heard.at(-1)).toBe('PROXY DEREGISTER proxy:6380');
});

test('commands wait for the first lease', () => {
  const cluster = new FakeCluster();
  cluster.config.renewal = '*3\r\n:0\r\n:1\r\n+not yet\r\n';
  cluster.pass(1000);
  cluster.push({ epoch: 1, master: 'a' });
  const client = cluster.client();
  expect(cluster.ask(client, GET, 200)).toBe('');
  expect(cluster.time.log.map(([, line]) => line)).toContain('The config servers grant no lease: not yet');
  cluster.config.renewal = '*2\r\n:800\r\n:1\r\n';
  cluster.pass(200);
  expect(client.text).toBe('+a\r\n');
});

test('shortly before the lease ends commands are parked; a new lease resumes them, or they are refused after a time', () => {
  const cluster = new FakeCluster();
  cluster.push({ epoch: 1, master: 'a' });
  const client = cluster.client();
  expect(cluster.ask(client, GET)).toBe('+a\r\n');
  cluster.config.state = 'silent';
  cluster.pass(740);
  expect(cluster.ask(client, GET)).toBe('');
  cluster.pass(500);
  expect(cluster.a.commands.length).toBe(1);
  cluster.config.state = 'up';
  cluster.pass(600);
  expect(client.text).toBe('+a\r\n+a\r\n');

  cluster.config.state = 'silent';
  cluster.pass(900);
  expect(cluster.ask(client, GET, 4900)).toBe('');
  expect(cluster.ask(client, 'PING\r\n', 200)).toBe(`${NO_LEASE}+PONG\r\n`);
  expect(cluster.ask(client, GET)).toBe(NO_LEASE);
  cluster.config.state = 'up';
  cluster.pass(600);
  expect(cluster.ask(client, GET)).toBe('+a\r\n');
});

test('a reply that comes after the lease has ended waits for the next one', () => {
  const cluster = new FakeCluster();
  cluster.push({ epoch: 1, master: 'a' });
  const client = cluster.client();
  cluster.ask(client, GET);
  cluster.a.isHeld = true;
  cluster.ask(client, WRITE);
  cluster.config.state = 'silent';
  cluster.pass(1200);
  cluster.a.release();
  cluster.pass(10_000);
  expect(client.text).toBe('+a\r\n');
  cluster.config.state = 'up';
  cluster.pass(600);
  expect(client.text).toBe('+a\r\n+a\r\n');
  expect(cluster.ask(client, GET)).toBe('+a\r\n');
});

test('a connection attempt that a lapse interrupted is repeated with the next lease', () => {
  const cluster = new FakeCluster({ 'hold-timeout': 1000 });
  cluster.a.state = 'gone';
  cluster.push({ epoch: 1, master: 'a' });
  const client = cluster.client();
  cluster.config.state = 'silent';
  cluster.pass(600);
  expect(cluster.ask(client, GET, 1200)).toBe(NO_LEASE);
  cluster.a.state = 'up';
  cluster.config.state = 'up';
  cluster.pass(600);
  expect(cluster.ask(client, GET)).toBe('+a\r\n');
});

/** Returns what a client gets if the process is stopped around the reading of a reply, and then gets this view. */
function freeze(when: 'before' | 'after', next: FakeGroup): string {
  const cluster = new FakeCluster({}, 'redis');
  cluster.push({ epoch: 1, master: 'a' });
  const client = cluster.client();
  cluster.ask(client, GET);
  cluster.a.isHeld = true;
  cluster.ask(client, WRITE);
  cluster.a.release();
  cluster.config.renewal = '*3\r\n:0\r\n:1\r\n+not yet\r\n';
  cluster.time.timers.after(when === 'before' ? 0 : 1, () => cluster.time.freeze(2500));
  cluster.pass(20);
  cluster.pass(20);
  cluster.push(next);
  cluster.config.renewal = '*2\r\n:800\r\n:1\r\n';
  cluster.pass(200);
  return `${client.text.slice(4)}${client.isClosed ? 'closed' : ''}`;
}

test.each([
  ['before', LAPSED],
  ['after', 'closed'],
] as const)('a process that was stopped %s reading a reply passes it on if the keys have stayed', (when, loss) => {
  expect(freeze(when, { epoch: 1, master: 'a' })).toBe('+a\r\n');
  expect(freeze(when, { epoch: 2, master: 'b' })).toBe(loss);
  expect(freeze(when, { epoch: 1, master: 'a', lastSlot: 0 })).toBe(loss);
  withFailpoint('lapse-destroys-replies', () => expect(freeze(when, { epoch: 1, master: 'a' })).toBe(loss));
  withFailpoint('proxy-ignores-lapsed-lease', () => expect(freeze(when, { epoch: 2, master: 'b' })).toBe('+a\r\n'));
});

test('INFO shows the lease', () => {
  const cluster = new FakeCluster();
  expect(cluster.ask(cluster.client(), 'INFO slotcache\r\n')).toMatch(
    /slotcache_lease_ms:[78]\d\d\r\nslotcache_held_sessions:0\r/,
  );
});

test('a proxy registers with an address on which it listens', () => {
  const { config, proxy } = new FakeCluster({ announce: '', port: 6380, bind: '127.0.0.1 10.0.0.7' });
  expect(config.heard).toContain(`PROXY REGISTER ${proxy.runId} 10.0.0.7:6380`);
});
