/**
 * A real S3 server on loopback, with one bucket. `minio` must be on the PATH.
 */
import { spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { S3Client } from '../../../src/operations/backup/destinations/s3-client';
import { realWorld } from '../../../src/base';
import { Child } from '../../harness/child';
import { makeFolder } from '../../harness/folder';
import { freePort } from '../../harness/ports';
import { until } from '../../harness/until';

export const hasMinio = spawnSync('which', ['minio']).status === 0;

export type Minio = Awaited<ReturnType<typeof startMinio>>;

export async function startMinio() {
  const home = makeFolder();
  const endpoint = new URL(`http://127.0.0.1:${freePort()}`);
  const keys = { accessKey: 'tester', secretKey: `+/${randomUUID()}` };
  const child = new Child(['minio', 'server', '--address', endpoint.host, join(home, 'data')], {
    env: {
      PATH: process.env['PATH'],
      HOME: home,
      MINIO_UPDATE: 'off',
      MINIO_BROWSER: 'off',
      MINIO_ROOT_USER: keys.accessKey,
      MINIO_ROOT_PASSWORD: keys.secretKey,
    },
  });
  const stop = () => child.end();
  const client = new S3Client(realWorld(), {
    endpoint,
    name: 'vault',
    region: 'us-east-1',
    ca: undefined,
    isInHost: false,
    keys: () => ({ ...keys, sessionToken: '' }),
  });
  const create = () =>
    client
      .send({ method: 'PUT' }, new AbortController().signal)
      .catch((error: Error) => error.message.includes('AlreadyOwned'));
  await until('a bucket', create).catch((error) => stop().then(() => Promise.reject(error)));
  const settings = {
    'backup-destination': 's3://vault/site=1/cache',
    'backup-s3-endpoint': endpoint.origin,
    'backup-s3-access-key': keys.accessKey,
    'backup-s3-secret-key': keys.secretKey,
  };
  return { client, settings, stop };
}
