/**
 * The watchdog thread of real processes, beside config servers that know no command.
 */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { readFileSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { createServer as createTlsServer } from 'node:tls';
import { promisify } from 'node:util';
import { afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import { makeFolder } from '../harness/folder';
import { freePort } from '../harness/ports';
import { Authority, hasOpenssl } from '../net/authority';
import { build, connectTo, endAll, ROOT, startServer } from '../harness/daemon';

beforeAll(build);
afterEach(endAll);

/** `reports` has all the text of each connection that has sent NODE BUSY. */
async function configServer(create: (accept: (socket: Socket) => void) => Server = createServer) {
  const reports = new Map<Socket, string>();
  const server = create((socket) => {
    let text = '';
    socket.on('error', () => undefined);
    socket.on('data', (bytes) => {
      text += String(bytes);
      if (text.includes('NODE BUSY')) reports.set(socket, text);
      socket.write('-ERR unknown command\r\n');
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, text: () => [...reports.values()].join() };
}

/** The directory of a node that has been in a group. */
function memberDirectory(): string {
  const dir = makeFolder();
  writeFileSync(`${dir}/slotcache-node.json`, JSON.stringify({ v: 1, cluster: '', group: 1, node: 'a'.repeat(40) }));
  return dir;
}

async function managedServer(...addresses: string[]) {
  const port = freePort();
  const files = ['--dir', memberDirectory(), '--appendonly', 'yes'];
  const daemon = await startServer(port, ...files, '--enable-debug-command', 'yes', '--config-servers', ...addresses);
  return { daemon, client: await connectTo(port) };
}

test.skipIf(!hasOpenssl)('a long command is reported to every config server, by the present settings', async () => {
  const configs = [await configServer(), await configServer()];
  const { client } = await managedServer(...configs.map(({ address }) => address));
  await client.command('DEBUG', 'SLEEP', 2);
  for (const { text } of configs) expect(text()).toMatch(/^(NODE BUSY \w{40} \d+\r\n){2}/);

  const folder = makeFolder();
  const authority = new Authority(folder, 'authority');
  const { cert, key } = authority.issue('node');
  const files = { cert: readFileSync(cert), key: readFileSync(key), ca: readFileSync(authority.cert) };
  const secure = await configServer((accept) => createTlsServer({ ...files, requestCert: true }, accept));
  await client.command('CONFIG', 'SET', 'tls-cert-file', cert, 'tls-key-file', key, 'tls-ca-cert-file', authority.cert);
  await client.command(
    'CONFIG',
    'SET',
    'tls-config',
    'yes',
    'config-password',
    'a b',
    'config-servers',
    secure.address,
  );
  await client.command('DEBUG', 'SLEEP', 2);
  expect(secure.text()).toContain('\r\na b\r\nNODE BUSY');
});

test('nothing is reported after a pause of the process, or with report-busy no', async () => {
  const config = await configServer();
  const { client, daemon } = await managedServer(config.address);
  for (const signal of ['SIGSTOP', 'SIGCONT'] as const) {
    await sleep(1000);
    daemon.child.kill(signal);
  }
  await sleep(300);
  await client.command('CONFIG', 'SET', 'report-busy', 'no');
  await client.command('DEBUG', 'SLEEP', 1);
  expect(config.text()).toBe('');
});

test('a node in no group reports nothing', async () => {
  const config = await configServer();
  const port = freePort();
  await startServer(port, '--enable-debug-command', 'yes', '--config-servers', config.address);
  await (await connectTo(port)).command('DEBUG', 'SLEEP', 2);
  expect(config.text()).toBe('');
});

test.each(['import', 'require'])('a node in a program has a watchdog, and the program ends (%s)', async (load) => {
  const config = await configServer();
  const settings = { 'config-servers': [config.address], dir: memberDirectory(), appendonly: true };
  const program = `(async () => {
    const server = await (await ${load}('slotcache')).startServer(${JSON.stringify(settings)});
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2000);
    await server.stop();
  })()`;
  await promisify(execFile)(process.execPath, ['-e', program], { cwd: ROOT });
  expect(config.text()).toContain('NODE BUSY');
});
