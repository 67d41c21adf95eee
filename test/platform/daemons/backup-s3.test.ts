/**
 * Backups in a real S3 server.
 */
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { adminSettings } from '../../../src/platform/admin';
import { S3Destination } from '../../../src/operations/backup/destinations/s3';
import { textsOf, type S3Client } from '../../../src/operations/backup/destinations/s3-client';
import { destinationOf } from '../../../src/operations/backup/destinations/settings';
import { MIB, realWorld } from '../../../src/base';
import { until } from '../../harness/until';
import { clientOf } from './application';
import { hasMinio, startMinio, type Minio } from './minio';
import { Testbed } from './testbed';

const { signal } = new AbortController();
const SMALL = '--replicas 0 --configs 1 --proxies 1 --balancers 0 --yes';
let minio: Minio;

beforeAll(async () => void (hasMinio && (minio = await startMinio())));
afterAll(() => minio?.stop());

function open(more = {}) {
  return destinationOf({ world: realWorld(), settings: { ...adminSettings().values, ...minio.settings, ...more } });
}

async function startPlatform(): Promise<Testbed> {
  const adminArgs = Object.entries(minio.settings).flatMap(([name, value]) => [`--${name}`, value]);
  const testbed = await Testbed.start({ hostsPerZone: 1, adminArgs });
  onTestFinished(() => testbed.stop());
  return testbed;
}

async function connect(testbed: Testbed, cluster: string) {
  const client = clientOf(await testbed.cachectl(`clusters url ${cluster}`)).on('error', () => undefined);
  onTestFinished(() => client.disconnect());
  return client;
}

describe.skipIf(!hasMinio)('the destination (needs minio)', () => {
  test.each([0, 5, 8 * MIB, 16 * MIB + 1])('a file of %i bytes', async (size) => {
    const bytes = randomBytes(size);
    const saved = await open().write('sizes/file', [bytes.subarray(0, 3), bytes.subarray(3)], signal);
    expect(saved).toEqual({ bytes: size, sha256: createHash('sha256').update(bytes).digest('hex') });
    expect((await buffer(open().read('sizes/file', signal))).equals(bytes)).toBe(true);
  });

  test('lists have all pages, and a removal spares names that begin alike', async () => {
    const send: S3Client['send'] = (sent) =>
      minio.client.send(
        sent.query?.['list-type'] ? { ...sent, query: { ...sent.query, 'max-keys': '2' } } : sent,
        signal,
      );
    const place = new S3Destination({ send } as S3Client, '', 'paged');
    for (const path of ['a/1', 'a/2', 'a/3', 'ab/1', "c & d's", 'e']) await place.write(`list/${path}`, [], signal);
    expect(await place.list('list', signal)).toEqual(['a', 'ab', "c & d's", 'e']);
    await place.write('list/a/2', [Buffer.from('two')], signal);
    expect(await place.listFiles('list', (entry) => entry === 'a', signal)).toEqual(
      [0, 3, 0].map((bytes, i) => ({ entry: 'a', path: `list/a/${i + 1}`, bytes })),
    );
    for (const path of ['a', 'e', 'none']) await place.remove(`list/${path}`, signal);
    expect(await place.list('list', signal)).toEqual(['ab', "c & d's"]);
  });

  test.each([16 * MIB, 25 * MIB, 33 * MIB])('a file of %i bytes goes on in further objects', async (size) => {
    const lost = new Set<string>();
    const send: S3Client['send'] = async (sent) => {
      const answer = await minio.client.send(sent, signal);
      if (sent.method !== 'POST' || sent.query?.uploadId === undefined) return answer;
      lost.add(sent.key!);
      throw new Error('the reply is lost');
    };
    const place = new S3Destination({ send } as S3Client, '', 'small objects', 16 * MIB);
    const bytes = randomBytes(size);
    await place.write('long/file', [bytes], signal);
    expect([...lost]).toEqual([...(size > 16 * MIB ? ['long/file.continued-0001'] : []), 'long/file']);
    expect((await buffer(place.read('long/file', signal))).equals(bytes)).toBe(true);
    expect(await place.list('long', signal)).toEqual(['file']);
    expect(await place.listFiles('long', () => true, signal)).toEqual([
      { entry: 'file', path: 'long/file', bytes: size },
    ]);
    await place.remove('long/file', signal);
    const { body } = await minio.client.send({ method: 'GET', query: { 'list-type': '2', prefix: 'long/' } }, signal);
    expect(textsOf(body, 'Key')).toEqual([]);
  });

  test('a failed upload leaves neither a file nor parts, and refusals have their reason', async () => {
    function* cut() {
      yield Buffer.alloc(9 * MIB);
      throw new Error('cut');
    }
    await expect(open().write('cut/file', cut(), signal)).rejects.toThrow('cut');
    const { body } = await minio.client.send(
      { method: 'GET', query: { uploads: '', prefix: 'site=1/cache/cut/file' } },
      signal,
    );
    expect(textsOf(body, 'UploadId')).toEqual([]);
    await expect(buffer(open().read('cut/file', signal))).rejects.toThrow('NoSuchKey');
    await expect(open({ 'backup-s3-secret-key': 'wrong' }).list('a', signal)).rejects.toThrow('SignatureDoesNotMatch');
    await expect(open({ 'backup-destination': 's3://other' }).list('a', signal)).rejects.toThrow('NoSuchBucket');
  });

  test('each request is repeated after a cut connection or status 503', async () => {
    let count = 0;
    const flaky = createServer((message, response) => {
      const { headers, method, url } = message;
      count++;
      if (count % 4 === 1) message.socket.destroy();
      else if (count % 4 === 3) response.writeHead(503).end();
      else
        message.pipe(
          request(minio.settings['backup-s3-endpoint'] + url, { headers, method }, (answer) =>
            answer.pipe(response.writeHead(answer.statusCode!, answer.headers)),
          ),
        );
    });
    await once(flaky.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void flaky.close());
    const place = open({ 'backup-s3-endpoint': `http://127.0.0.1:${(flaky.address() as AddressInfo).port}` });
    const bytes = randomBytes(9 * MIB);
    await place.write('flaky/file', [bytes], signal);
    expect((await buffer(place.read('flaky/file', signal))).equals(bytes)).toBe(true);
  });

  test('a file of more than 5 GiB', async () => {
    const saved = await open().write('huge/file', Array<Buffer>(5200).fill(randomBytes(MIB + 1)), signal);
    const hash = createHash('sha256');
    for await (const piece of open().read('huge/file', signal)) hash.update(piece);
    expect(saved).toEqual({ bytes: 5200 * (MIB + 1), sha256: hash.digest('hex') });
  });
});

describe.skipIf(!hasMinio)('the platform (needs minio)', () => {
  test('a new admin finds the backup of a full cache, restores it and shrinks it', async () => {
    const lost = await startPlatform();
    await lost.cachectl(`clusters create full --when-full evict --maxmemory 16mb ${SMALL}`);
    const writer = await connect(lost, 'full');
    for (let i = 0; i < 100; i++)
      await writer.mset(Array.from({ length: 100 }, (_, j) => [`${i}:${j}`, randomBytes(4000)]).flat());
    const keys = await writer.dbsize();
    expect(keys).toBeLessThan(10_000);
    await lost.cachectl('clusters backups create full');
    await lost.stop();

    const testbed = await startPlatform();
    const { id } = await until('the backup', async () => (await testbed.call('GET /backups')).at(0));
    const warned = { exitCode: 0, err: expect.stringContaining('keys may be evicted') };
    await testbed.cachectl(`clusters backups restore ${id} again --yes`);
    const reader = await connect(testbed, 'again');
    expect(await reader.dbsize()).toBeGreaterThan(0.9 * keys);
    expect(await testbed.attempt('clusters set again --groups 1 --yes')).toMatchObject(warned);
    expect(await reader.dbsize()).toBeGreaterThan(0.4 * keys);
    expect(await testbed.cachectl('--cluster again settings get')).toMatch(/move-may-evict:? +0/);
    expect(readdirSync(join(testbed.directory, 'admin', 'restores'))).toEqual([]);
    expect(testbed.logOf('admin')).not.toContain(minio.settings['backup-s3-secret-key']);
  });

  test('an imported backup is restored although a proxy, a master and the admin are killed', async () => {
    const testbed = await startPlatform();
    await testbed.cachectl(`clusters create lists --groups 1 ${SMALL}`);
    const writer = await connect(testbed, 'lists');
    const numbers = Array.from({ length: 20_000 }, (_, i) => String(i).padEnd(150, '.'));
    const names = Array.from({ length: 40 }, (_, i) => `list:${i}`);
    for (const name of names) await writer.rpush(name, ...numbers);
    await testbed.cachectl('clusters delete lists --yes');
    const file = join(testbed.directory, 'lists.backup');
    await testbed.cachectl(`clusters backups export ${(await testbed.call('GET /backups')).at(-1)!.id} ${file}`);
    const backup = (await testbed.cachectl(`clusters backups import ${file}`)).trim();
    const { id } = JSON.parse(
      await testbed.cachectl(`clusters backups restore ${backup} copy --yes --no-wait --json`),
    ) as {
      id: string;
    };
    const task = () => testbed.call('GET /tasks/{id}', { id });
    for (const [i, victim] of ['admin', 'proxy', 'server'].entries()) {
      await until('progress', async () => {
        const { endedAtMs, progress } = await task();
        return endedAtMs > 0 || Number.parseInt(progress) > 15 * (i + 1);
      });
      if (victim === 'admin') await testbed.kill('admin').then(() => testbed.launch('admin'));
      else
        process.kill(
          await until(
            'a pid',
            async () => (await testbed.cluster('copy')).nodes.find(({ kind }) => kind === victim)!.pid || null,
          ),
          'SIGKILL',
        );
    }
    await testbed.cachectl(`tasks wait ${id}`);
    const reader = await connect(testbed, 'copy');
    for (const name of names) expect(String(await reader.lrange(name, 0, -1)) === String(numbers), name).toBe(true);
  });
});

test('data that fit only compressed are not restored without compression, and keep their memory', async () => {
  const testbed = await Testbed.start({ hostsPerZone: 1 });
  onTestFinished(() => testbed.stop());
  const refusalOf = async (line: string) => {
    const { err, exitCode } = await testbed.attempt(line);
    expect(exitCode).toBe(1);
    return err;
  };
  await testbed.cachectl(`clusters create dense --groups 1 --when-full evict --maxmemory 16mb ${SMALL}`);
  await testbed.cachectl('--cluster dense settings set value-compression yes');
  const writer = await connect(testbed, 'dense');
  for (let i = 0; i < 100; i++)
    await writer.mset(Array.from({ length: 100 }, (_, j) => [`${i}:${j}`, `${j}`.padEnd(3000, 'some-text')]).flat());
  await testbed.cachectl('clusters backups create dense');
  const [{ id }] = await testbed.call('GET /backups');
  expect(await refusalOf(`clusters backups restore ${id} plain --setting value-compression=no --yes`)).toContain(
    '--setting value-compression=yes',
  );
  await testbed.cachectl(`clusters backups restore ${id} copy --yes`);
  expect(await (await connect(testbed, 'copy')).dbsize()).toBe(10_000);

  await testbed.cachectl('settings set value-compression no --cluster dense');
  const restore = `clusters restore dense ${id} --flush --yes`;
  await testbed.cachectl(/run 'slotcache (.+?)'/.exec(await refusalOf(restore))![1]);
  await testbed.cachectl(restore);
  expect(await refusalOf('settings set maxmemory 100kb --cluster dense')).toContain('would not fit');
  await testbed.cachectl('settings set move-may-evict 1 --cluster dense');
  expect(await writer.dbsize()).toBe(10_000);
}, 240_000);
