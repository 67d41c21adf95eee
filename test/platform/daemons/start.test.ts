/**
 * `slotcache --platform` as a new user runs it, and cache-admin under TLS.
 */
import { execFile, execFileSync, spawn } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync } from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { promisify } from 'node:util';
import { Redis } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { makeFolder } from '../../harness/folder';
import { until } from '../../harness/until';
import { hasOpenssl } from '../../net/authority';
import { rounds } from '../../rounds';

function start(program: string, ...args: string[]) {
  const child = spawn(process.execPath, [`dist/bin/${program}.js`, ...args]);
  onTestFinished(() => void child.kill('SIGKILL'));
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
  return { child, says: (pattern: RegExp) => until(String(pattern), () => pattern.exec(output)) };
}

function cachectl(env: object, line: string, input = ''): Promise<string> {
  const running = promisify(execFile)(process.execPath, ['dist/bin/cachectl.js', ...line.split(' ')], {
    env: { ...process.env, ...env },
  });
  running.child.stdin!.end(input);
  return running.then(({ stdout }) => stdout.trim());
}

test.each(rounds<NodeJS.Signals[]>(['SIGINT'], ['SIGINT', 'SIGKILL']))(
  'what it prints works, and %s leaves nothing',
  async (signal) => {
    const { child, says } = start('slotcache', '--platform');
    const [output, directory] = await says(/^.*Logs: (\S+)\. Ctrl-C/s);
    const client = new Redis(/redis:\S+/.exec(output)![0]);
    expect(await client.set('greeting', 'hello').finally(() => client.disconnect())).toBe('OK');
    const env = Object.fromEntries(output.match(/CACHECTL_\S+/g)!.map((pair) => pair.split('='))) as object;
    const [, url, name, password] = /The console: (\S+) \(name: (\S+), password: (\S+)\)/.exec(output)!;
    expect(await (await fetch(url)).text()).toContain('main.js');
    expect(
      (await fetch(`${url}/api/v1/login`, { method: 'POST', body: JSON.stringify({ name, password }) })).status,
    ).toBe(200);
    const lines = output.match(/(?<=npx slotcache ).*/g)!;
    expect(lines).toHaveLength(3);
    if (signal === 'SIGINT') for (const line of lines) await cachectl(env, `${line} --yes`);
    const { nodes } = JSON.parse(await cachectl(env, 'clusters show demo --json')) as { nodes: { pid: number }[] };
    child.kill(signal);
    expect((await once(child, 'exit'))[0]).toBe(signal === 'SIGINT' ? 0 : null);
    await until('the directory is removed', () => !existsSync(directory));
    await until('the nodes have ended', () => nodes.every(({ pid }) => !existsSync(`/proc/${pid}/cwd`)));
  },
);

test.skipIf(!hasOpenssl)('agents and cachectl speak HTTPS with an admin that they trust', async () => {
  const folder = makeFolder();
  const [cert, key] = [join(folder, 'admin.crt'), join(folder, 'admin.key')];
  const request =
    'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=admin -addext subjectAltName=IP:127.0.0.1';
  execFileSync('openssl', [...request.split(' '), '-keyout', key, '-out', cert], { stdio: 'ignore' });
  const admin = start('cache-admin', '--dir', folder, '--port', '0', '--tls-cert-file', cert, '--tls-key-file', key);
  const url = `https://${(await admin.says(/connections tcp (\S+)/))[1]}`;
  const env = { CACHECTL_ADMIN: url, CACHECTL_TOKEN: '' };
  await expect(cachectl(env, 'hosts')).rejects.toThrow('self-signed certificate');
  const setup = `setup alice ${join(folder, 'setup-token')} --cacert ${cert}`;
  env.CACHECTL_TOKEN = await cachectl(env, setup, 'a long password\r\n');
  expect(await cachectl(env, `login alice --cacert ${cert}`, 'a long password')).toMatch(/^[0-9a-f]{64}$/);
  const ca = readFileSync(cert, 'utf8');
  const headers = { authorization: `Bearer ${env.CACHECTL_TOKEN}` };
  const [metrics] = (await once(get(`${url}/api/v1/metrics`, { ca, headers }), 'response')) as [Readable];
  const expiry = Date.parse(new X509Certificate(ca).validTo) / 1000;
  expect(String(Buffer.concat(await metrics.toArray()))).toContain(`timestamp_seconds{certificate="admin"} ${expiry}`);
  const token = await cachectl(env, `hosts add h a --cacert ${cert}`);
  const agent = (): ReturnType<typeof start> =>
    start(
      'cache-agent',
      '--dir',
      mkdtempSync(join(folder, 'agent-')),
      '--port',
      '0',
      '--admin',
      url,
      '--tls-ca-cert-file',
      cert,
      '--join-token',
      token,
    );
  await agent().says(/Joined as host h in zone a/);
  await agent().says(/refuses the join: the join token is unknown, used or expired/);
  expect(readFileSync(join(folder, 'state.log'), 'utf8')).not.toContain(token);
});
