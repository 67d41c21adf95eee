/** Scenarios of the chart's options: TLS, a single node, modes of databases, and backups. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import type { PeerCertificate } from 'node:tls';
import { Cluster, Redis } from 'ioredis';
import { makeFolder } from '../../../harness/folder';
import { insist } from '../../../harness/until';
import { Authority, pemOf } from '../../../net/authority';
import { upTo } from '../../../harness/cluster';
import type { Scenario } from '../kubernetes';
import { outputOf } from '../sandbox/programs';
import { checkConsole } from './console';
import { PATIENCE_MS, Release } from './release';
import { reshape } from './scaling';
import { underWrites } from '../../writer';

const IN_PROXY = 'deploy/cache-slotcache-proxy -- slotcache';

export const tls: Scenario = async (kubernetes) => {
  const release = new Release(kubernetes);
  const authority = new Authority(makeFolder(), 'authority');
  const ca = readFileSync(authority.cert, 'utf8');
  const storeCertificate = async (): Promise<string> => {
    const { cert, key } = pemOf(authority.issue(release.hostOf()));
    const stringData = { 'ca.crt': ca, 'tls.crt': String(cert), 'tls.key': String(key) };
    const secret = { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'tls' }, stringData };
    await kubernetes.kubectl(['apply', '-f', '-'], JSON.stringify(secret));
    return new X509Certificate(cert).fingerprint;
  };
  const renew = async (): Promise<void> => {
    const renewed = await storeCertificate();
    let seen = '';
    const checkServerIdentity = (_: string, { fingerprint }: PeerCertificate): undefined => void (seen = fingerprint);
    const isRenewed = async (): Promise<boolean> => {
      await setTimeout(1000);
      await release.call(['PING'], { tls: { ...(release.tls as object), checkServerIdentity } });
      return seen === renewed;
    };
    await insist('the proxy presents the new certificate', isRenewed, PATIENCE_MS);
  };
  await storeCertificate();
  await release.install({ groups: 1, proxies: 1, tls: { enabled: true, existingSecret: 'tls', authClients: true } });
  release.tls = { ca, servername: release.hostOf(), ...pemOf(authority.issue('application')) };
  return underWrites(release, async (writer) => {
    await assert.rejects(release.call(['PING'], { tls: undefined, maxRetriesPerRequest: 0 }));
    await assert.rejects(release.call(['PING'], { tls: { ca }, maxRetriesPerRequest: 0 }));
    await writer.step('1 group to 2', () => reshape(release, 2, 1));
    await writer.step('dump and restore', () =>
      copy(release, `${IN_PROXY} backups create`, `${IN_PROXY} backups restore --replace`),
    );
    await writer.step('the console', () => checkConsole(release));
    await writer.step('renewed certificate', renew);
    await writer.step('rollout restart', () => release.restart());
  });
};

export const standalone: Scenario = async (kubernetes) => {
  const release = new Release(kubernetes);
  const text = '$(POD_NAME)$$';
  const auth = { password: `a "b' #$(POD_NAME) {{c}} %2F/@:ü` };
  await release.install({ standalone: true, auth, settings: { 'availability-zone': text } });
  assert.equal((await kubernetes.pods()).length, 1);
  assert.deepEqual(await release.call(['CONFIG', 'GET', 'availability-zone'], auth), ['availability-zone', text]);
  const report = await underWrites(release, async (writer) => {
    await writer.step('rollout restart', () => release.restart(), { errors: true });
    await assert.rejects(release.upgrade({ standalone: false }), /standalone cannot change/);
  });
  await release.upgrade({ auth: { password: 'another' } });
  assert.equal(await release.call(['PING'], { password: 'another' }), 'PONG');
  return report;
};

export const databases: Scenario = async (kubernetes) => {
  const release = new Release(kubernetes);
  await release.install({ replicas: 0, auth: { enabled: false }, databases: { 1: 'whole', 2: 'whole' } });
  const takeJob = (db: number) => release.call(['LMOVE', 'waiting', 'running', 'LEFT', 'RIGHT'], { db });
  return underWrites(release, async (writer) => {
    await assert.rejects(takeJob(3), /CROSSSLOT/);
    const values = { databases: { 3: 'whole' }, clusterSettings: { 'lag-limit-bytes': 10_000_000 } };
    await writer.step('a further mode and a setting', () => release.upgrade(values));
    assert.match(String(await release.ask(`${release.fullname}-config-0`, 'SETTINGS')), /lag-limit-bytes,10000000/);
    for (const db of [1, 2, 3]) await release.call(['RPUSH', 'waiting', 'job'], { db });
    const refused = () => assert.rejects(release.upgrade({ databases: { 0: 'whole' } }), /pre-upgrade/);
    await writer.step('a mode that the keys do not allow', refused);
    await writer.step('dump and restore', () =>
      copy(release, `${IN_PROXY} backups create`, `${IN_PROXY} backups restore --replace`),
    );
    await writer.step('2 groups to 1', () => reshape(release, 1, 0));
    for (const db of [1, 2, 3]) assert.equal(await takeJob(db), 'job');
  });
};

export const clusterClients: Scenario = async (kubernetes) => {
  const release = new Release(kubernetes);
  const notes = await release.install({ clusterClients: true, groups: 1, proxies: 1 });
  const host = /\S+-group-1-0\.\S+\.svc/.exec(notes)![0];
  const client = new Cluster([{ host, port: 6379 }], { redisOptions: { password: await release.secret('password') } });
  const count = async (expected: number): Promise<void> => {
    for (const number of upTo(100)) assert.equal(await client.incr(`direct:${number}`), expected);
  };
  return underWrites(release, async (writer) => {
    await count(1);
    await assert.rejects(release.upgrade({ clusterClients: false }), /clusterClients cannot change/);
    await writer.step('1 group to 2', () => reshape(release, 2, 1));
    await count(2);
    await writer.step('2 groups to 1', () => reshape(release, 1, 1));
    await count(3);
  }).finally(() => client.disconnect());
};

export const directClients: Scenario = async (kubernetes) => {
  const release = new Release(kubernetes);
  const notes = await release.install({ directClients: true, groups: 1 });
  const [, host, port, name] = /(\S+-sentinel\S+):(\d+)\s+(\S+)/.exec(notes)!;
  const password = await release.secret('password');
  const sentinels = [{ host, port: Number(port) }];
  const options = { sentinels, name, password, sentinelPassword: password, socketTimeout: 4000 };
  const [master, replica] = (['master', 'slave'] as const).map((role) =>
    new Redis({ ...options, role }).on('error', () => undefined),
  );
  const count = async (expected: number, masterPort: number): Promise<void> => {
    await insist('the client has followed', () => master.ping().then(() => master.stream.remotePort === masterPort));
    for (const number of upTo(100)) assert.equal(await master.incr(`direct:${number}`), expected);
    await insist('a replica has the write', async () => (await replica.get('direct:1')) === String(expected));
  };
  return underWrites(release, async (writer) => {
    await count(1, 6383);
    await writer.step('1 group to 2', () => reshape(release, 2, 1));
    await count(2, 6379);
    await writer.step('2 groups to 1', () => reshape(release, 1, 1));
    await count(3, 6383);
  }).finally(() => [master, replica].forEach((client) => client.disconnect()));
};

export const backup: Scenario = async (kubernetes) => {
  const cluster = new Release(kubernetes);
  const single = new Release(kubernetes, 'single');
  await cluster.install({ replicas: 0 });
  await single.install({ standalone: true });
  const inSingle = (verb: string) => `${single.fullname}-server-0 -- slotcache ${verb} --standalone localhost:6379`;
  const keys = upTo(1000).map((number) => `key:${number}`);
  await cluster.call(['MSET', ...keys.flatMap((key) => [key, key])]);
  await copy(cluster, `${IN_PROXY} backups create`, inSingle('backups restore'));
  await cluster.call(['DEL', ...keys]);
  await copy(cluster, inSingle('backups create'), `${IN_PROXY} backups restore`);
  assert.deepEqual(await cluster.call(['MGET', ...keys]), keys);
  return { figures: `${keys.length} keys went from a cluster to a single node and back`, failures: [] };
};

/** Runs the two commands of the guide. */
function copy({ kubernetes }: Release, dump: string, restore: string): Promise<string> {
  const exec = `kubectl -n ${kubernetes.namespace} exec`;
  const line = `${exec} ${dump} >cache.dump && ${exec} -i ${restore} <cache.dump`;
  return outputOf(['sh', '-c', line], { cwd: makeFolder() });
}
