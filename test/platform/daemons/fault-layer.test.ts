/**
 * The setting `fault-file`, with real processes.
 */
import { renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeAll, beforeEach, expect, test } from 'vitest';
import { build, connectTo, Daemon, endAll, startServer } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';
import { freePort } from '../../harness/ports';
import { Authority, hasOpenssl } from '../../net/authority';

const CUT = { unreachable: ['127.0.0.1'] };
let folder: string;

beforeAll(build);
beforeEach(() => void (folder = makeFolder()));
afterEach(endAll);

function setFault(fault: object | string, durationMs = 60_000): void {
  const text = typeof fault === 'string' ? fault : JSON.stringify({ untilMs: Date.now() + durationMs, ...fault });
  writeFileSync(join(folder, 'next'), text);
  renameSync(join(folder, 'next'), join(folder, 'fault.json'));
}

const endFault = (): void => rmSync(join(folder, 'fault.json'));
const faultFlags = (): string[] => ['--dir', folder, '--fault-file', 'fault.json'];

async function ask(port: number, ...words: string[]): Promise<unknown> {
  const client = await connectTo(port);
  return client.command(...words).finally(() => client.close());
}

async function startPair(way: string): Promise<{ master: number; replica: number; daemon: Daemon }> {
  const [master, secure, replica] = [freePort(), freePort(), freePort()];
  let [masterFlags, flags] = [[] as string[], ['--transport', way, '--replicaof', '127.0.0.1', `${master}`]];
  if (way === 'tls') {
    const authority = new Authority(folder, 'authority');
    const { cert, key } = authority.issue('node');
    const files = ['--tls-cert-file', cert, '--tls-key-file', key, '--tls-ca-cert-file', authority.cert];
    masterFlags = [...files, '--tls-port', `${secure}`];
    flags = [...files, '--tls-replication', 'yes', '--replicaof', '127.0.0.1', `${secure}`];
  }
  await startServer(master, '--repl-diskless-sync-delay', '0', ...masterFlags);
  const daemon = await startServer(replica, ...faultFlags(), ...flags);
  await ask(master, 'SET', 'key', 'before');
  await expect.poll(() => ask(replica, 'GET', 'key')).toBe('before');
  // A replica has the keys of its snapshot a moment before it counts as connected.
  await expect.poll(() => ask(replica, 'INFO', 'replication')).toContain('master_link_status:up');
  return { master, replica, daemon };
}

test.each(['auto', 'node', ...(hasOpenssl ? ['tls'] : [])])('replication goes silent and recovers: %s', async (way) => {
  const { master, replica, daemon } = await startPair(way);
  setFault(CUT);
  await daemon.says(/fault of a drill begins: cannot reach/);
  await ask(master, 'SET', 'key', 'during');
  await sleep(500);
  expect(await ask(replica, 'GET', 'key')).toBe('before');
  expect(await ask(replica, 'INFO', 'replication')).toContain('master_link_status:up');
  endFault();
  await daemon.says(/fault of a drill ends/);
  await expect.poll(() => ask(replica, 'GET', 'key')).toBe('during');
});

test('neither side sees a close or a refusal', async () => {
  const { master, replica, daemon } = await startPair('auto');
  setFault(CUT);
  await daemon.says(/fault of a drill begins/);
  // The replica closes its link, and connects to a port on which nothing listens.
  await ask(replica, 'REPLICAOF', '127.0.0.1', `${freePort()}`);
  await sleep(1500);
  expect(await ask(master, 'INFO', 'replication')).toContain('connected_slaves:1');
  expect(daemon.stdout).not.toMatch(/refused/i);
  endFault();
  await expect.poll(() => ask(master, 'INFO', 'replication')).toContain('connected_slaves:0');
  await expect.poll(() => daemon.stdout).toMatch(/refused/i);
});

test('the workers of a proxy lose their servers, until the time of the fault is over', async () => {
  const [server, port] = [freePort(), freePort()];
  await startServer(server);
  const flags = ['--port', `${port}`, '--workers', '2', '--group', `1 127.0.0.1:${server}`, ...faultFlags()];
  const proxy = new Daemon('dist/bin/cache-proxy.js', flags);
  await proxy.says(/Ready to accept connections/);
  expect(await ask(port, 'SET', 'key', 'before')).toBe('OK');
  setFault(CUT, 4000);
  // The supervisor and both workers.
  await proxy.says(/(fault of a drill begins[^]*){3}/);
  const writes = [1, 2, 3, 4].map(() => ask(port, 'SET', 'key', 'during').catch(() => null));
  await sleep(500);
  expect(await ask(server, 'GET', 'key')).toBe('before');
  await Promise.all(writes);
  await expect.poll(() => ask(port, 'SET', 'key', 'after')).toBe('OK');
});

test('a full disk fails the writes to files, and a damaged file is no fault', async () => {
  const port = freePort();
  const daemon = await startServer(port, ...faultFlags());
  for (const text of ['{"untilMs": 9e15, "isDiskFull": tr', 'null', '{"untilMs": "9e15", "isDiskFull": true}']) {
    setFault(text);
    await sleep(200);
    expect(await ask(port, 'SAVE')).toBe('OK');
  }
  expect(daemon.stdout).not.toContain('fault of a drill');
  setFault({ isDiskFull: true });
  await daemon.says(/fault of a drill begins: the disk is full/);
  await expect(ask(port, 'SAVE')).rejects.toThrow('ERR');
  await daemon.says(/No space left on device/);
  endFault();
  await daemon.says(/fault of a drill ends/);
  expect(await ask(port, 'SAVE')).toBe('OK');
  await expect(ask(port, 'CONFIG', 'SET', 'fault-file', 'other')).rejects.toThrow('immutable');
});
