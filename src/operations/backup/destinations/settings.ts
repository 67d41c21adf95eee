/**
 * The settings that choose the destination. Keys for S3 come only from here, never from the environment or a service.
 */
import { existsSync } from 'node:fs';
import { isIP } from 'node:net';
import { resolve } from 'node:path';
import {
  CacheError,
  decodeText,
  oneOf,
  readSecretFile,
  readSettingsBytes,
  secret,
  systemReason,
  text,
  type Settings,
  type withSecretFiles,
  type World,
} from '../../../base';
import type { Destination } from './destination';
import { DirectoryDestination } from './directory';
import { S3Destination } from './s3';
import { S3Client } from './s3-client';

const S3_URL = /^s3:\/\/([a-z\d][a-z\d.-]{1,62})((?:\/[\w=-][\w.=-]*)*)\/?$/;
/** These services refuse a bucket in the path. */
const WITH_BUCKET_IN_HOST = /\.(?:aliyuncs|myqcloud)\.com$/;

const partOfKey = (does: string) => ({ ...secret({ immutable: true, does }), timeOfReading: 'for each request' });

export const DESTINATION_SETTINGS = {
  'backup-destination': text('', {
    immutable: true,
    does: 'Where backups are kept: a directory that exists, or `s3://bucket/prefix`. By default `dir`.',
  }),
  'backup-s3-endpoint': text('', { immutable: true, does: 'URL of the S3 server, without the bucket.' }),
  'backup-s3-addressing': oneOf('auto', ['auto', 'path', 'host'], {
    immutable: true,
    does: 'Where a URL has the bucket. auto: in the host name for Alibaba OSS and Tencent COS, else in the path.',
  }),
  'backup-s3-region': text('us-east-1', { immutable: true, does: 'Region of the bucket.' }),
  'backup-s3-access-key': partOfKey('Id of the key for S3.'),
  'backup-s3-secret-key': partOfKey('Secret of the key for S3.'),
  'backup-s3-session-token': partOfKey('Token of a temporary key.'),
  'backup-s3-ca-cert-file': text('', {
    immutable: true,
    does: 'File of the authorities that the S3 server is checked with, PEM. By default those of Node.',
  }),
} as const;

/** Paths are relative to `dir`. */
export type DestinationSettings = Settings<
  ReturnType<typeof withSecretFiles<typeof DESTINATION_SETTINGS>>
>['values'] & { readonly dir: string };

/** Contacts nothing. Errors do not repeat a URL, which may have a password. @throws CacheError BAD_SETTING */
export function destinationOf({ settings, world }: { settings: DestinationSettings; world: World }): Destination {
  const given = settings['backup-destination'];
  if (!/^\w{2,}:/.test(given)) return new DirectoryDestination(world.files, resolve(settings.dir, given));
  const [, name, folder] = S3_URL.exec(given) ?? refuse('backup-destination must be a directory or s3://bucket/prefix');
  const endpoint = settings['backup-s3-endpoint'];
  if (!/^https?:\/\/[^@/?#]+\/?$/.test(endpoint) || !URL.canParse(endpoint))
    refuse('backup-s3-endpoint must be an http or https URL without user, password and path');
  for (const setting of ['backup-s3-region', 'backup-s3-access-key', 'backup-s3-secret-key'] as const)
    if (settings[setting] === '') refuse(`a destination in S3 needs ${setting}`);
  const current = (setting: `backup-s3-${'access-key' | 'secret-key' | 'session-token'}`): string => {
    const path = resolve(settings.dir, settings[`${setting}-file`]);
    // Some remove the file of a secret after the start.
    return settings[`${setting}-file`] !== '' && existsSync(path)
      ? readSecretFile(path, `${setting}-file`)
      : settings[setting];
  };
  const { hostname } = new URL(endpoint);
  const addressing = settings['backup-s3-addressing'];
  if (addressing === 'host' && isIP(hostname.replace(/[[\]]/g, '')) !== 0)
    refuse("'backup-s3-addressing host' needs an endpoint with a host name");
  const caFile = settings['backup-s3-ca-cert-file'];
  const client = new S3Client(world, {
    endpoint: new URL(endpoint),
    name,
    isInHost: addressing === 'auto' ? WITH_BUCKET_IN_HOST.test(hostname) : addressing === 'host',
    region: settings['backup-s3-region'],
    keys: () => ({
      accessKey: current('backup-s3-access-key'),
      secretKey: current('backup-s3-secret-key'),
      sessionToken: current('backup-s3-session-token'),
    }),
    ca: caFile === '' ? undefined : readAuthorities(caFile),
  });
  return new S3Destination(client, `${folder}/`.slice(1), `s3://${name}${folder}`);
}

function readAuthorities(path: string): string {
  try {
    return decodeText(readSettingsBytes(path));
  } catch (error) {
    return refuse(`cannot read backup-s3-ca-cert-file '${path}': ${systemReason(error)}`);
  }
}

function refuse(message: string): never {
  throw new CacheError('BAD_SETTING', message);
}
