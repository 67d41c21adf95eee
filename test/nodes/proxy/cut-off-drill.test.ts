/**
 * Proxies that are cut off from the config servers or from a master, with real data nodes.
 */
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { realWorld } from '../../../src/base';
import { connect, type Connection } from '../../../src/net';
import { ProxyNode, proxySettings } from '../../../src/nodes/proxy';
import { LEASE_LAPSED } from '../../../src/nodes/server/error-replies';
import { makeFolder } from '../../harness/folder';
import { freePort } from '../../harness/ports';
import { startStage } from '../mirror/stage';
import { TextClient } from '../../net/text-client';
import { infoOf } from '../server/replicas';
import { startPeers, viewOver, type Settings } from './over-tcp';

function temporaryPath(): string {
  const folder = makeFolder();
  return join(folder, 'file');
}

async function startWithIds(given: Parameters<typeof startStage>[0] = {}) {
  const stage = await startStage(given);
  const { backends } = stage.proxies[0].node;
  await expect.poll(() => backends.masters.every(({ node }) => node !== undefined)).toBe(true);
  return stage;
}

async function startProxy(given: Settings, dial?: ProxyNode['dial']) {
  const [settings, port] = [proxySettings(), freePort()];
  settings.assign({ port, bind: '127.0.0.1', ...given });
  const node = new ProxyNode(realWorld(), settings, dial);
  await node.start();
  onTestFinished(() => node.stop());
  return { node, client: new TextClient(port) };
}

test.each(['managed', 'fixed'])('a delayed write does not overwrite a later one in a %s group', async (kind) => {
  const view = kind === 'fixed' ? viewOver([await startPeers(1)]) : (await startWithIds()).proxies[0].node.router.view;
  let deliver = (): unknown => undefined;
  let isClosed = false;
  const { client, node } = await startProxy({ 'server-timeout': '1000' }, (address, handler, opened) => {
    let isDelayed = false;
    const delaying = (real: Connection): unknown => ({
      unsentBytes: 0,
      destroy: () => isDelayed || real.destroy(),
      write(bytes: Uint8Array) {
        const copy = Buffer.from(bytes);
        isDelayed ||= copy.includes('older');
        if (isDelayed) deliver = () => real.write(Buffer.concat([copy, Buffer.from('QUIT\r\n')]));
        else real.write(copy);
        return true;
      },
    });
    const events = { received: handler.received.bind(handler), closed: () => (isClosed ||= isDelayed) };
    connect(address, events, (real) => opened(delaying(real) as Connection));
  });
  node.acceptView(view);
  await client.ask('SET k older', 'UNKNOWNOUTCOME');
  await expect.poll(() => node.backends.owners(2).some(({ isAway }) => isAway)).toBe(false);
  await client.ask('SET k newer', 'OK');
  deliver();
  await expect.poll(() => isClosed).toBe(true);
  expect(await client.ask('GET k', 'er')).toBe('newer');
});

test('a proxy serves by its stored view, until a dual write begins that it does not know', async () => {
  const { begin, configPort, servers } = await startWithIds();
  const file = { 'view-file': temporaryPath() };
  const first = await startProxy({ ...file, 'config-servers': `127.0.0.1:${configPort}` });
  await expect.poll(() => existsSync(file['view-file'])).toBe(true);
  await first.node.stop();
  const { client, node } = await startProxy({ ...file, 'config-servers': `127.0.0.1:${freePort()}` });
  await client.ask('SET k v; DEL k; BLPOP queue 0', '+OK :1');
  await expect.poll(() => Promise.all(servers.map((each) => infoOf(each, 'blocked_clients')))).toContain('1');
  node.settings.assign({ 'hold-timeout': 200 });
  await begin('from', (await startPeers(1))[0]);
  await client.until('view of this proxy is too old');
  for (const command of ['SET k v', 'GET k', 'FLUSHALL']) await client.ask(command, 'view of this proxy is too old');
});

test('a script whose lease ends after its first write gets no refusal, which a proxy would repeat', async () => {
  const [server] = await startPeers(1);
  const { node } = server;
  const wait = 'for i = 1, 5e7 do end';
  const reply = server.say('EVAL', `redis.call('incr', 'n') ${wait} return redis.call('incr', 'n')`, '0');
  await expect.poll(() => node.suspension.isActive, { interval: 1 }).toBe(true);
  node.states.leaseRefusal = LEASE_LAPSED;
  node.replication.updateStates();
  expect(await reply).toBe(2);
  await expect(server.say('INCR', 'n')).rejects.toThrow(LEASE_LAPSED);
});

test('a mirror works without a spool, and copies what is queued before it stops', async () => {
  const dir = temporaryPath();
  writeFileSync(dir, '');
  const [[external], { begin, mirror, proxies }] = [await startPeers(1), await startStage({ mirror: { dir } })];
  await begin('to', external);
  await external.say('CLIENT', 'PAUSE', '1000', 'WRITE');
  await proxies[0].say('SET', 'k', 'v');
  await expect.poll(() => mirror.mirror!.copier.oldestMs).toBeLessThan(Infinity);
  await mirror.stop();
  expect(await external.say('GET', 'k')).toBe('v');
});
