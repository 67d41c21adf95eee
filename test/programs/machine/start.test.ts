/**
 * What `slotcache node` checks before it starts anything.
 */
import { X509Certificate } from 'node:crypto';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { parseCommandLine, realFiles } from '../../../src/base';
import { admit, foundingOf } from '../../../src/programs/machine/admission';
import { Cards, type Card } from '../../../src/programs/machine/cards';
import {
  applicationPasswordOf,
  crossSigned,
  fingerprintOf,
  internalPasswordOf,
  readKey,
  tlsOf,
} from '../../../src/programs/machine/credentials';
import { directSettingsOf } from '../../../src/programs/machine/lines';
import { writeRecord, type MachineRecord } from '../../../src/programs/machine/record';
import { readOptions } from '../../../src/programs/machine/settings';
import { examineSite, type Site } from '../../../src/programs/machine/site';
import { awaitService } from '../../../src/programs/machine/systemd';
import { freePort } from '../../harness/ports';

const SECRET = 'a secret that is long enough';
const PEERS = ['127.0.0.1', '127.0.0.2', '127.0.0.3'];
const folder = mkdtempSync(join(tmpdir(), 'slotcache-machine-'));
afterAll(() => rmSync(folder, { recursive: true }));

function fileWith(content: string | Buffer): string {
  const path = join(mkdtempSync(join(folder, 'file-')), 'secret');
  writeFileSync(path, content);
  return path;
}

const secretFile = fileWith(SECRET);
const KEY = readKey(secretFile);
const OTHER_KEY = 'ab'.repeat(32);
const RECORD: MachineRecord = {
  host: PEERS[0],
  peers: PEERS,
  port: 6380,
  keys: { used: KEY, other: null },
  cluster: 'one',
  configs: [],
};

async function siteOf(
  flags = '',
  record: MachineRecord | null = null,
  dir = mkdtempSync(join(folder, 'dir-')),
): Promise<Site> {
  if (record !== null) writeRecord(realFiles, dir, record);
  const peers = flags.startsWith('--peers') ? '' : `--peers ${String(PEERS)}`;
  const line = `${peers} --host ${PEERS[0]} --memory-limit 4gb ${flags}`.trim().split(' ');
  return examineSite(readOptions(parseCommandLine(['--dir', dir, '--secret-file', secretFile, ...line])));
}

function cardOf(site: Site, host: string, more: Partial<Card> = {}): Card {
  const fingerprints = [fingerprintOf(KEY)];
  const card = {
    host,
    zone: host,
    peers: PEERS,
    founding: foundingOf(site),
    cluster: '',
    configs: [],
    generation: 0,
    overruled: [],
    holdsOut: false,
    wallMs: 0,
    crossCertificates: [],
    dataBytes: 1,
    groups: [],
  };
  return { ...card, uses: fingerprints, accepts: fingerprints, ...more };
}

test.each([
  [`--peers ${PEERS[0]},${PEERS[1]}`, 'two machines have no majority'],
  ['--replicas 3', '3 replicas need 4 machines'],
  [`--peers ${PEERS[0]} --replicas 2`, '2 replicas need 3 machines'],
])('%s is refused only for a new cluster', async (flags, cause) => {
  const site = await siteOf(flags);
  expect(() => admit(site, [], [])).toThrow(cause);
  expect(admit(site, [cardOf(site, PEERS[1], { cluster: 'one' })], [])).toMatchObject({ cluster: 'one', peers: PEERS });
});

test('a machine joins by two peers', async () => {
  const site = await siteOf(`--peers ${PEERS[1]},${PEERS[2]}`);
  expect(admit(site, [], [])).toContain('finds no cluster yet');
  expect(admit(site, [cardOf(site, PEERS[2], { cluster: 'one' })], [])).toMatchObject({ cluster: 'one', peers: PEERS });
});

test('a machine does not start while most others are older than 0.6.0', async () => {
  const site = await siteOf('');
  const admitBeside = (...others: Partial<Card>[]) => {
    const cards = others.map((more, i) => cardOf(site, PEERS[i + 1], more));
    return () => admit(site, cards, []);
  };
  expect(admitBeside({ version: '0.5.0' }, { version: '0.4.0' })).toThrow('upgrade the cluster to 0.6.0 first');
  expect(admitBeside({ version: '0.5.0' }, { version: '0.6.0' })).not.toThrow();
  expect(admitBeside({}, {})).not.toThrow();
});

test('the version of a machine that does not tell it is that of its proxy', async () => {
  const card = cardOf(await siteOf(), '127.0.0.1');
  const port = freePort();
  const [served, asking] = ['127.0.0.1', 'b'].map((host) => new Cards(host, port, { used: KEY, other: null }));
  onTestFinished(() => [served, asking].forEach((cards) => cards.close()));
  let askProxy = async (words: string[]): Promise<string> =>
    words[1] === 'slotcache' ? '# Slotcache\r\nslotcache_version:0.5.0\r\n' : '';
  await served.serve(
    '127.0.0.1',
    () => card,
    (words) => askProxy(words),
  );
  const told = { ...card, version: '0.7.0' };
  expect(await asking.withVersions([card, told])).toEqual([{ ...card, version: '0.5.0' }, told]);
  askProxy = () => Promise.reject(new Error('the proxy is down'));
  expect(await asking.withVersions([card])).toEqual([card]);
});

test('all versions derive the same credentials from a secret', () => {
  const { authorities, certificate } = tlsOf({ used: KEY, other: null }, ['a']);
  const authority = new X509Certificate(authorities);
  expect(new X509Certificate(certificate).verify(authority.publicKey)).toBe(true);
  expect([
    fingerprintOf(KEY),
    internalPasswordOf(KEY),
    applicationPasswordOf(KEY),
    authority.publicKey.export({ format: 'jwk' }).x,
  ]).toMatchInlineSnapshot(`
    [
      "537d76667009fac5",
      "5b717c06cf8b7a45ad6fdf2ef05749b7f3996d0adc1f7e44c21622c73721ca01",
      "e5a07051d6ea90c8027af94a7cae43bd",
      "VvGKUnRY6EJwBxmnAQ0fNF9nb9-qZUilVGhmNOCJsDY",
    ]
  `);
});

test('a secret is the same however its file was saved', () => {
  const saved = [`${SECRET}\r\n`, `\uFEFF${SECRET}\n\n`, Buffer.from(`\uFEFF${SECRET}\r\n`, 'utf16le')];
  expect(saved.map((content) => readKey(fileWith(content)))).toEqual([KEY, KEY, KEY]);
  expect(() => readKey(fileWith('short\n'))).toThrow('fewer than 16 characters');
});

test('the order and the case of the peers do not matter, and a setting of a daemon may be one word', () => {
  const flags = [
    '--peers',
    'C',
    'a,B',
    '--secret-file',
    'f',
    '--server',
    'save 900 1',
    '--proxy=workers=2',
    '--server',
    'HZ',
    '20',
  ];
  expect(readOptions(parseCommandLine(flags))).toMatchObject({
    peers: ['a', 'b', 'c'],
    lines: {
      server: [
        ['save', '900 1'],
        ['hz', '20'],
      ],
      proxy: [['workers', '2']],
      config: [],
    },
  });
});

test.each([
  ['--peers a,b,A', 'named twice'],
  ['--peers a:6390,b,c', 'without a port'],
  ['--peers a --peers b', 'given twice'],
  ['--proxy tls-port 6381 --proxy tls-cert-file /no/such/file', 'cannot be read'],
  ['--proxy tls-port 6381 --proxy tls-cert-file cert.pem', 'absolute path'],
  ['--proxy tls-port 6381', 'tls-cert-file'],
  ['--proxy port 0', 'needs --proxy tls-port'],
  ['--memory-limit 500mb', 'need 576mb of memory'],
  ['--groups 20', 'of memory, but have 4gb'],
  ['--maxmemory 1gb', 'write --server maxmemory'],
  ['--server maxmemory-polic x', 'Did you mean --maxmemory-policy'],
  ['--server masterauth x', 'sets that itself'],
  ['--server slaveof a 1', 'sets that itself'],
  ['--config tls-port 1', 'sets that itself'],
  ['--proxy admin-user no', 'sets that itself'],
  ['--proxy workers', 'takes a setting of that daemon and its value'],
])('%s is refused', async (flags, cause) => {
  const dir = mkdtempSync(join(folder, 'dir-'));
  await expect(siteOf(flags, null, dir)).rejects.toThrow(cause);
  expect(readdirSync(dir)).toEqual([]);
});

test('the directory of another cluster, machine or program is refused', async () => {
  await expect(siteOf('', { ...RECORD, cluster: '', peers: ['a', 'b', 'c'] })).rejects.toThrow(
    'a cluster with --peers a,b,c',
  );
  await expect(siteOf('', { ...RECORD, host: PEERS[1] })).rejects.toThrow('belongs to the machine 127.0.0.2');
  await expect(siteOf('--port 7380', RECORD)).rejects.toThrow('a cluster with --port 6380');
  const dir = mkdtempSync(join(folder, 'dir-'));
  writeFileSync(join(dir, 'dump.rdb'), '');
  await expect(siteOf('', null, dir)).rejects.toThrow("has 'dump.rdb' of another program");
  const site = await siteOf('', RECORD);
  expect(() => admit(site, [cardOf(site, PEERS[1], { cluster: 'two' })], [])).toThrow('is in the cluster two');
});

test('a new machine waits for all peers, and gives up only if most contradict it', async () => {
  const site = await siteOf();
  const [, b, c] = PEERS.map((host) => cardOf(site, host));
  const foreign = { host: c.host, isForeign: true, reason: 'has another secret' };
  expect(admit(site, [b], [foreign])).toBe('A new cluster waits for all its peers; 127.0.0.3 has another secret');
  expect(() => admit(site, [], [foreign])).toThrow('127.0.0.3 has another secret');
  expect(() => admit(site, [{ ...b, founding: '--groups 2' }], [])).toThrow('has --groups 2');
  expect(admit(site, [b, c], [])).toMatchObject({
    cluster: '',
    configs: PEERS.map((host, i) => ({ host, id: i + 1 })),
  });
  expect(admit(site, [{ ...b, cluster: 'one', founding: '--groups 2' }], [])).toMatchObject({ cluster: 'one' });
});

test('a machine with a new secret starts with its former one, unless the others have left that', async () => {
  const site = await siteOf('', { ...RECORD, keys: { used: OTHER_KEY, other: null } });
  const accepting = (...keys: string[]): Card[] => [
    cardOf(site, PEERS[1], { cluster: 'one', accepts: keys.map(fingerprintOf) }),
  ];
  expect(admit(site, accepting(OTHER_KEY), [])).toMatchObject({ keys: { used: OTHER_KEY } });
  expect(admit(site, accepting(OTHER_KEY, KEY), [])).toMatchObject({ keys: { used: OTHER_KEY } });
  expect(admit(site, accepting(KEY), [])).toMatchObject({ keys: { used: KEY, other: null } });
});

test('install waits for the card, and shows the log of a service that has ended', async () => {
  const usual = await siteOf();
  const site = { ...usual, ports: { ...usual.ports, card: freePort() } };
  const pids = ['7', '7', '7', '0'];
  const systemd = (program: string, ...words: string[]): string => {
    if (program === 'journalctl') return 'the cause';
    return words.includes('MainPID') ? (pids.shift() ?? '8') : 'one run';
  };
  await expect(awaitService(site, systemd)).rejects.toThrow(/has ended at its start.*\nthe cause/);
  const cards = new Cards('outer-name', site.ports.card, { used: KEY, other: null });
  onTestFinished(() => cards.close());
  await cards.serve(
    site.localAddress,
    () => cardOf(site, 'outer-name'),
    async () => null,
  );
  await awaitService(site, systemd);
});

test('a card is given only to a machine with the secret, and only under its own name', async () => {
  const card = cardOf(await siteOf(), '127.0.0.1');
  const port = freePort();
  const open = (host: string, used: string, other: string | null = null): Cards => {
    const cards = new Cards(host, port, { used, other }, [host, 'localhost']);
    onTestFinished(() => cards.close());
    return cards;
  };
  const served = open('127.0.0.1', KEY);
  await served.serve(
    '127.0.0.1',
    () => card,
    async () => null,
  );
  expect((await open('b', OTHER_KEY, KEY).read(['127.0.0.1'])).cards).toEqual([
    { ...card, run: expect.any(String), seesTwin: false },
  ]);
  const reasonFor = async (cards: Cards, host: string): Promise<string> => (await cards.read([host])).missing[0].reason;
  expect(await reasonFor(open('b', OTHER_KEY), '127.0.0.1')).toContain('another secret');
  expect(await reasonFor(open('b', KEY), 'localhost')).toContain('another name');
  const trusting = open('b', OTHER_KEY);
  trusting.tls = served.tls;
  expect(await reasonFor(trusting, '127.0.0.1')).toContain('another secret');

  // After two changes of the secret, a client that trusts any of the three authorities can connect.
  const last = 'cd'.repeat(32);
  served.useKeys({ used: last, other: null }, crossSigned(crossSigned([], KEY, OTHER_KEY), OTHER_KEY, last));
  for (const used of [KEY, OTHER_KEY, last]) {
    const client = Object.assign(open('b', last), { tls: tlsOf({ used, other: null }, ['b']) });
    expect((await client.read(['127.0.0.1'])).cards).toEqual([{ ...card, run: expect.any(String), seesTwin: false }]);
  }
  expect(await reasonFor(open('b', 'ef'.repeat(32)), '127.0.0.1')).toContain('another secret');
});

test('the certificate has each name and address that a cluster client may check', async () => {
  const flags =
    '--peers localhost,127.0.0.2,127.0.0.3 --host localhost --tls-names cache.test --server cluster-announce-ip 192.0.2.1';
  const certificate = new X509Certificate(tlsOf(RECORD.keys, (await siteOf(flags)).tlsNames).certificate);
  for (const name of ['localhost', 'cache.test']) expect(certificate.checkHost(name)).toBe(name);
  for (const address of [...PEERS, '192.0.2.1']) expect(certificate.checkIP(address)).toBe(address);
});

test('a short secret founds no cluster, but still opens one', async () => {
  const site = await siteOf('', RECORD);
  expect([site.weakness, admit(site, [], [])]).toEqual([expect.stringContaining('fewer than 32'), RECORD]);
  expect((await siteOf(`--secret-file ${fileWith('x'.repeat(32))}`)).weakness).toBeNull();
});

test('the data nodes open no direct port at which a client would escape what the proxy demands', () => {
  const ports = { 'direct-port': 6383, 'direct-tls-port': 6384 };
  const tls = ['tls-port 6381', 'tls-cert-file /c', 'tls-key-file /k'];
  const withProxy = (...lines: string[]) =>
    directSettingsOf(
      lines.map((line) => line.split(' ') as [string, string]),
      ports,
    );
  const files = { 'direct-tls-cert-file': '/c', 'direct-tls-key-file': '/k' };
  expect(withProxy(...tls, 'tls-auth-clients no')).toEqual({ ...ports, ...files });
  for (const line of ['tls-auth-clients yes', 'tls-protocols TLSv1.3'])
    expect(withProxy(...tls, line)).toEqual({ 'direct-port': 6383 });
  for (const line of ['middleware /m.js', 'aclfile /users']) expect(withProxy(...tls, line)).toEqual({});
});
