/**
 * The certificates of a managed cluster: what clients make of them, when they are renewed, and how they reach the nodes.
 */
import { spawnSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { connect, createServer, type TLSSocket } from 'node:tls';
import { describe, expect, onTestFinished, test } from 'vitest';
import { checked } from '../../../src/platform/admin/api/inputs';
import { certificateHandlers } from '../../../src/platform/admin/certificates/handlers';
import {
  nodeTlsOf,
  withDueCertificates,
  withNewAuthority,
  withoutFormerAuthorities,
  type TlsCluster,
} from '../../../src/platform/admin/certificates/issuing';
import { Renewal } from '../../../src/platform/admin/certificates/renewal';
import { certifying, droppedNames, requireSameTls } from '../../../src/platform/admin/certificates/spec';
import { certificateOf, type Certificate } from '../../../src/net/x509';
import { accessOf, applicationAccessOf, connectWith } from '../../../src/platform/admin/clusters/access';
import { CLUSTERS, type ClusterRecord, type ClusterSpec } from '../../../src/platform/admin/clusters/records';
import { DEFAULT_SPEC, differencesOf, SPEC, specOf } from '../../../src/platform/admin/clusters/spec';
import type { Platform } from '../../../src/platform/admin/platform';
import { Store } from '../../../src/platform/admin/store';
import type { AgentCommand } from '../../../src/platform/agent';
import { DAY_MS, Random, realWorld, Settings } from '../../../src/base';
import { SimulatedDisk } from '../../../src/testing/disk';
import { externalTls, tlsSettings } from '../../../src/net';
import { makeFolder } from '../../harness/folder';
import { hasOpenssl } from '../../net/authority';
import { VirtualTime } from '../../sim/virtual-time';
import { handle } from './handlers';
import { handshake } from './handshake';

const NOW_MS = Date.now();
const specWith = (fields: object, base: Omit<ClusterSpec, 'name'> = DEFAULT_SPEC): ClusterSpec =>
  specOf(base, checked(SPEC, { name: 'shop', ...fields }));
const TLS_SPEC = specWith({ tls: 'yes', 'dns-name': 'shop.test:6380', 'tls-names': '*.Shop.test, 10.0.0.9' });

function clusterAt(nowMs: number): TlsCluster {
  const nodes = ['balancer', 'proxy', 'server'].map((kind, i) => ({
    id: kind,
    kind,
    host: `a${i + 1}`,
    address: `127.0.0.${i + 1}`,
  }));
  return withDueCertificates(
    { spec: TLS_SPEC, nodes, createdAtMs: nowMs } as unknown as ClusterRecord,
    nowMs,
  ) as TlsCluster;
}

async function serve({ certificates }: TlsCluster) {
  const { certificate: cert, key } = nodeTlsOf(certificates);
  const server = createServer({ cert, key, requestCert: true, rejectUnauthorized: false }, (socket) =>
    socket.on('error', () => undefined),
  );
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { server, address: { host: '127.0.0.1', port: (server.address() as AddressInfo).port } };
}

async function verdict(served: TlsCluster, trusted: TlsCluster, servername = ''): Promise<string | undefined> {
  return handshake({ ...(await serve(served)).address, ca: trusted.certificates.authority.pem, servername });
}

function fileOf(text: string): string {
  const folder = makeFolder();
  writeFileSync(join(folder, 'file.pem'), text);
  return join(folder, 'file.pem');
}

describe('a client', () => {
  const first = clusterAt(NOW_MS);
  const second = withNewAuthority(first, NOW_MS);
  const third = withNewAuthority(second, NOW_MS);

  test('accepts the address of a load balancer and the given names, and nothing else', async () => {
    for (const name of ['', 'shop.test', 'eu.shop.test']) expect(await verdict(first, first, name)).toBe('accepted');
    expect(await verdict(first, first, 'other.test')).toBe('ERR_TLS_CERT_ALTNAME_INVALID');
    expect(await verdict(clusterAt(NOW_MS), first)).toBe('UNABLE_TO_VERIFY_LEAF_SIGNATURE');
  });

  test('may trust any authority until that is retired', async () => {
    for (const trusted of [first, second, third]) expect(await verdict(third, trusted)).toBe('accepted');
    const retired = withoutFormerAuthorities(third, NOW_MS);
    expect(await verdict(retired, third)).toBe('accepted');
    expect(await verdict(retired, second)).toBe('UNABLE_TO_VERIFY_LEAF_SIGNATURE');
  });

  test.skipIf(!hasOpenssl)('with the strict checks of OpenSSL accepts the chain', () => {
    const chain = fileOf(nodeTlsOf(third.certificates).certificate);
    const checks = ['-x509_strict', '-purpose', 'sslserver', '-verify_ip', '10.0.0.9', '-untrusted', chain];
    const authority = fileOf(first.certificates.authority.pem);
    const { stderr, stdout } = spawnSync('openssl', ['verify', ...checks, '-CAfile', authority, chain], {
      encoding: 'utf8',
    });
    expect(stderr + stdout).toBe(`${chain}: OK\n`);
  });
});

test('the admin refuses another cluster, and as an application also an address that is not named', async () => {
  const full = clusterAt(NOW_MS);
  const cluster = withDueCertificates({ ...full, nodes: [] }, NOW_MS) as TlsCluster;
  const node = { ...full.nodes[0], port: (await serve(cluster)).address.port };
  const { timers } = new VirtualTime();
  await expect(connectWith(timers, accessOf(clusterAt(NOW_MS), node))).rejects.toThrow('unable to verify');
  await expect(connectWith(timers, applicationAccessOf(cluster, node))).rejects.toThrow('does not match');
});

test('a proxy does not offer its certificate to the Redis of an import, which would refuse it', async () => {
  const source = clusterAt(NOW_MS);
  const { address, server } = await serve(source);
  const { key, pem } = clusterAt(NOW_MS).certificates.nodes;
  const settings = new Settings(tlsSettings());
  settings.assign({ 'tls-cert-file': fileOf(pem), 'tls-key-file': fileOf(key) });
  const { secureContext } = externalTls(settings.values, source.certificates.authority.pem, 'shop.test', true);
  const client = connect({ ...address, secureContext });
  onTestFinished(() => void client.destroy());
  const [socket] = (await once(server, 'secureConnection')) as [TLSSocket];
  expect(socket.getPeerX509Certificate()).toBeUndefined();
});

test('over the years, also beyond 2049, nothing comes near its end but a former authority', () => {
  const startMs = Date.UTC(2040, 0);
  let cluster = clusterAt(startMs);
  const daysWithFormer: number[] = [];
  for (let day = 0; day < 4000; day += 5) {
    const nowMs = startMs + day * DAY_MS;
    cluster = withDueCertificates(cluster, nowMs) as TlsCluster;
    const { authority, former, nodes } = cluster.certificates;
    expect(nodes.expiresAtMs - nowMs).toBeGreaterThan(270 * DAY_MS);
    expect(authority.expiresAtMs).toBeGreaterThanOrEqual(nodes.expiresAtMs);
    expect(withDueCertificates(cluster, nowMs)).toBe(cluster);
    if (former.length > 0) daysWithFormer.push(day);
  }
  expect([daysWithFormer[0], daysWithFormer.at(-1)]).toEqual([3290, 3645]);
});

test('a clock in the past changes nothing, and what a clock in the future has issued is replaced', () => {
  const cluster = clusterAt(NOW_MS);
  expect(withDueCertificates(cluster, 0)).toBe(cluster);
  const early = withDueCertificates(cluster, NOW_MS + 400 * DAY_MS);
  expect(withDueCertificates(early, NOW_MS).certificates?.issuedAtMs).toBe(NOW_MS);
});

/** An admin whose agents give a certificate to their nodes at once, unless their host is lost. */
function startRenewal() {
  const time = new VirtualTime(NOW_MS);
  const store = new Store(new SimulatedDisk(new Random(1)), '.', () => {});
  const first = clusterAt(NOW_MS);
  store.commit(CLUSTERS.put('shop', first));
  const loaded = new Map<string, Certificate>();
  const lost = new Set<string>();
  const agents = {
    livenessOf: (host: string) => (lost.has(host) ? 'lost' : 'ready'),
    stateOf: () => 'running',
    send: async (_: string, { node, tls }: AgentCommand<'certify'>) =>
      loaded.set(node, certificateOf(new X509Certificate(tls.certificate))),
  };
  const world = realWorld({ clock: time.clock, timers: time.timers, log: () => undefined });
  const platform = { world, store, agents, stopping: new AbortController().signal } as unknown as Platform;
  const renewal = new Renewal(
    platform,
    { untilSettled: async () => {} },
    async (_, { id }) => loaded.get(id) ?? first.certificates.nodes,
  );
  renewal.start();
  const cluster = () => store.get(CLUSTERS, 'shop') as TlsCluster;
  const post = (verb: 'renew' | 'retire', input = {}) =>
    handle(certificateHandlers(platform, renewal), `POST /clusters/{cluster}/certificates/${verb}`, input, {
      cluster,
      params: {},
    });
  const settle = async () => {
    for (let i = 0; i < 3; i++) {
      time.run(1000);
      await setImmediate();
    }
    const daysLeft = [...renewal.samples()].map(([, seconds]) =>
      Math.round((1000 * Number(seconds) - time.clock.wallMs()) / DAY_MS),
    );
    return { states: renewal.statesOf(cluster()).map(({ state }) => state), daysLeft };
  };
  return { time, lost, post, settle };
}

test('a due certificate is delivered, and the metric follows the node that was away', async () => {
  const { lost, settle, time } = startRenewal();
  lost.add('a3');
  time.freeze(100 * DAY_MS);
  expect(await settle()).toEqual({ states: ['current', 'outdated'], daysLeft: [265, 3550] });
  lost.clear();
  expect(await settle()).toEqual({ states: ['current', 'current'], daysLeft: [365, 3550] });
});

test('a former authority counts until it is retired, which waits for all nodes', async () => {
  const { post, settle, time } = startRenewal();
  time.freeze(50 * DAY_MS);
  for (let i = 0; i < 3; i++) expect(JSON.stringify(post('renew', { authority: true }))).not.toContain('KEY');
  expect(() => post('renew', { authority: true })).toThrow('3 former authorities');
  expect(() => post('retire')).toThrow('proxy lacks the new certificate');
  expect((await settle()).daysLeft).toEqual([365, 3600]);
  expect(post('retire').former).toEqual([]);
  expect((await settle()).daysLeft).toEqual([365, 3650]);
});

describe('a spec', () => {
  test.each(['a.test:6379', '*', '*.test', 'a..b', '-a.b', '10.0.0', 'é.test', 'a\0.b', 7, [['a']]])(
    'refuses the name %j',
    (name) => expect(() => specWith({ tls: true, 'tls-names': [name] })).toThrow(/^tls-names/),
  );

  test('keeps TLS as it was created', () => {
    const plain = specWith({});
    expect(differencesOf(plain, specWith({ tls: 'no' }, plain))).toEqual([]);
    expect(() => specWith({ 'tls-names': 'a.test' })).toThrow('needs tls');
    expect(() => requireSameTls(plain, TLS_SPEC)).toThrow('cannot be changed');
    expect(() => requireSameTls(TLS_SPEC, specWith({ tls: 'no' }, TLS_SPEC))).toThrow('cannot be changed');
  });

  test('needs a step for other names or a new load balancer, and warns of a name that goes', () => {
    const renamed = specWith({ 'dns-name': 'store.test' }, TLS_SPEC);
    expect(certifying(TLS_SPEC, renamed, [])).toHaveLength(1);
    expect(certifying(TLS_SPEC, TLS_SPEC, [{ kind: 'balancer' }])).toHaveLength(1);
    expect(certifying(TLS_SPEC, TLS_SPEC, [{ kind: 'server' }])).toEqual([]);
    expect(droppedNames(TLS_SPEC, renamed)).toEqual([expect.stringContaining('connect to shop.test')]);
  });
});
