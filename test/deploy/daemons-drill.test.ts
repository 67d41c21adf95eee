/**
 * What a container platform expects of each daemon: it follows a mounted Secret with certificates, and logs only JSON.
 */
import { once } from 'node:events';
import { copyFileSync, mkdtempSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { pathToFileURL } from 'node:url';
import { afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import { AdminClient, AdminRefusal } from '../../src/platform/agent/admin-client';
import { build, connectTo, Daemon, endAll, ROOT, runServer } from '../harness/daemon';
import { makeFolder } from '../harness/folder';
import { freePort } from '../harness/ports';
import { insist, until } from '../harness/until';
import { Authority, hasOpenssl } from '../net/authority';

beforeAll(build, 120_000);
afterEach(endAll);

/** Replaces all files at once by one link, as the kubelet does. */
function mount(folder: string, files: Record<string, string>): void {
  const version = mkdtempSync(join(folder, '..version'));
  for (const [name, path] of Object.entries(files)) copyFileSync(path, join(version, name));
  symlinkSync(version, join(folder, '..next'));
  renameSync(join(folder, '..next'), join(folder, '..data'));
}

function messagesOf({ stdout, stderr }: Pick<Daemon, 'stdout' | 'stderr'>): string[] {
  return (stdout + stderr)
    .trimEnd()
    .split('\n')
    .map((line) => (JSON.parse(line) as { message: string }).message);
}

async function handshake(port: number, files: Record<string, string>): Promise<void> {
  const [ca, cert, key] = ['ca', 'cert', 'key'].map((name) => readFileSync(files[name]));
  const socket = connect({ host: '127.0.0.1', port, ca, cert, key, checkServerIdentity: () => undefined });
  await once(socket, 'secureConnect');
  socket.destroy();
}

async function startDaemons(folder: string) {
  const free = new Set<number>();
  while (free.size < 6) free.add(freePort());
  const [config, server, proxy, admin, plainServer, plainProxy] = free;
  const pair = `--tls-cert-file ${folder}/cert --tls-key-file ${folder}/key --log-format json`;
  const listener = `${pair} --bind 127.0.0.1 --tls-auto-reload-interval 1`;
  const node = `${listener} --tls-ca-cert-file ${folder}/ca`;
  const follower = `${node} --config-servers 127.0.0.1:${config} --tls-config yes`;
  const daemons = Object.entries({
    config: `${node} --port 0 --tls-port ${config} --tls-servers yes --groups 1`,
    server: `${follower} --port ${plainServer} --tls-port ${server} --tls-replication yes --group 1`,
    proxy: `${follower} --port ${plainProxy} --tls-port ${proxy} --tls-servers yes --workers 2`,
    admin: `${listener} --port ${admin}`,
  }).map(([name, flags]) => new Daemon(`dist/bin/cache-${name}.js`, flags.split(' ')));
  await Promise.all(daemons.map((daemon) => daemon.says(/Ready to accept/)));
  return { daemons, ports: [config, server, proxy, proxy, admin], admin, plainServer, plainProxy };
}

test.skipIf(!hasOpenssl)(
  'listeners and links survive half a pair, and follow a new authority',
  { timeout: 240_000 },
  async () => {
    const folder = makeFolder();
    const [first, second] = ['first', 'second'].map((name) => {
      const authority = new Authority(makeFolder(), name);
      return { ca: authority.cert, ...authority.issue('localhost') };
    });
    for (const name of Object.keys(first)) symlinkSync(join('..data', name), join(folder, name));
    mount(folder, first);
    const { daemons, ports, admin, plainServer, plainProxy } = await startDaemons(folder);
    const [server, proxy] = [await connectTo(plainServer), await connectTo(plainProxy)];
    const agent = await AdminClient.open(`https://localhost:${admin}`, join(folder, 'ca'));
    onTestFinished(() => [server, proxy, agent].forEach((client) => void client.close()));
    const expectService = async (files: typeof first): Promise<void> => {
      for (const port of ports) await insist('a handshake', () => handshake(port, files).then(() => true));
      await server.command('CLIENT', 'KILL', 'TYPE', 'normal');
      await insist('a write', async () => String(await proxy.command('SET', 'key', 'value')) === 'OK');
      await until(async () => (await agent.post('/none', null, {}).catch((error) => error)) instanceof AdminRefusal);
    };
    await expectService(first);

    mount(folder, { ...first, cert: second.cert });
    await Promise.all(daemons.map((daemon) => daemon.says(/TLS reload failed/)));
    await expectService(first);

    mount(folder, second);
    // Each worker of the proxy reports it.
    await daemons[2].says(/reloaded successfully.*reloaded successfully/s);
    await expectService(second);
    await endAll();
    for (const daemon of daemons) expect(messagesOf(daemon)).toContainEqual(expect.stringContaining('is starting'));
  },
);

test('a bad setting, a warning of Node and a crash are JSON too', async () => {
  const refused = await runServer(['--maxmemory', 'much', '--log-format', 'json']);
  expect(messagesOf(refused)).toEqual([expect.stringContaining('must be a memory value')]);

  const script = join(makeFolder(), 'crash.mjs');
  writeFileSync(
    script,
    `await import('${pathToFileURL(join(ROOT, 'dist/bin/cache-server.js')).href}');
    process.emitWarning('careful');
    setImmediate(() => Promise.reject(new Error('broken')));`,
  );
  const daemon = new Daemon(script, ['--bind', '127.0.0.1', '--port', String(freePort()), '--log-format', 'json']);
  expect((await daemon.ended).code).toBe(1);
  expect(messagesOf(daemon).join('\n')).toMatch(/Warning: careful.*crashed: Error: broken/s);
});
