/**
 * What must hold after a rotation. The browser test and the crash matrix share it.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { clientOf } from './application';
import type { Testbed } from './testbed';

/** Logs in on a new connection. Resolves with OK, or with the code of the error. */
export async function loginAt(url: string): Promise<string> {
  const { host, password, protocol, username } = new URL(url);
  // The certificate does not name data nodes and config servers.
  const tls = protocol === 'rediss:' && { tls: { rejectUnauthorized: false } };
  const client = clientOf(`${protocol}//${host}`, { enableReadyCheck: false, protocol: 2, ...tls });
  return client
    .auth(username, decodeURIComponent(password))
    .catch((error: Error) => error.message.split(' ')[0])
    .finally(() => client.disconnect());
}

/** The one secret that the files of all nodes have. */
export async function secretOf(testbed: Testbed, cluster: string): Promise<string> {
  const nodes = (await testbed.cluster(cluster)).nodes.filter(({ kind }) => kind !== 'balancer');
  const files = nodes.map(({ host, id }) =>
    readFileSync(join(testbed.directory, host, 'nodes', id, 'node.conf'), 'utf8'),
  );
  const secrets = new Set(files.join('').match(/(?<=(?:-secret|-password|-alternate|masterauth) "?)\w{64}/g));
  expect(secrets.size).toBe(1);
  return [...secrets][0];
}

/** After `rotate`, all nodes accept only a new secret. None has restarted, or has refused another. */
export async function expectSecretRotated(
  testbed: Testbed,
  cluster: string,
  rotate: () => Promise<unknown>,
): Promise<void> {
  const { nodes, spec } = await testbed.cluster(cluster);
  const refusals = () =>
    nodes.map(({ host, id }) =>
      readFileSync(join(testbed.directory, host, 'nodes', id, 'node.log'), 'utf8').match(/WRONGPASS|proof is wrong/g),
    );
  const refusedBefore = refusals();
  const before = await secretOf(testbed, cluster);
  await rotate();
  const after = await secretOf(testbed, cluster);
  expect(refusals()).toEqual(refusedBefore);
  expect((await testbed.cluster(cluster)).nodes.map(({ pid }) => pid)).toEqual(nodes.map(({ pid }) => pid));
  for (const { address, id, port } of nodes.filter(({ kind }) => kind === 'config' || kind === 'server')) {
    const login = (secret: string) =>
      loginAt(`${spec.tls ? 'rediss' : 'redis'}://default:${secret}@${address}:${port}`);
    expect([await login(before), await login(after)], id).toEqual(['WRONGPASS', 'OK']);
  }
  const audit = readFileSync(join(testbed.directory, 'admin', 'audit.log'), 'utf8');
  const shown = audit + testbed.logOf('admin') + JSON.stringify(await testbed.call('GET /tasks'));
  expect([before, after].filter((secret) => shown.includes(secret))).toEqual([]);
}
