/**
 * The settings that choose the destination. Keys for S3 come only from here, never from the environment or a service.
 */
import { resolve } from 'node:path';
import { CacheError, decodeText, readSettingsBytes, secret, systemReason, text } from '../../../../base';
import type { Platform } from '../../platform';
import type { Destination } from './destination';
import { DirectoryDestination } from './directory';
import { S3Destination } from './s3';
import { S3Client } from './s3-client';

const S3_URL = /^s3:\/\/([a-z\d][a-z\d.-]{1,62})((?:\/[\w=-][\w.=-]*)*)\/?$/;

export const DESTINATION_SETTINGS = {
  'backup-destination': text('', {
    immutable: true,
    does: 'Where backups are kept: a directory that exists, or `s3://bucket/prefix`. By default `dir`.',
  }),
  'backup-s3-endpoint': text('', { immutable: true, does: 'URL of the S3 server, without the bucket.' }),
  'backup-s3-region': text('us-east-1', { immutable: true, does: 'Region of the bucket.' }),
  'backup-s3-access-key': secret({ immutable: true, does: 'Id of the key for S3.' }),
  'backup-s3-secret-key': secret({ immutable: true, does: 'Secret of the key for S3.' }),
  'backup-s3-ca-cert-file': text('', {
    immutable: true,
    does: 'File of the authorities that the S3 server is checked with, PEM. By default those of Node.',
  }),
} as const;

/** Contacts nothing. Errors do not repeat a URL, which may have a password. @throws CacheError BAD_SETTING */
export function destinationOf({ settings, world }: Pick<Platform, 'settings' | 'world'>): Destination {
  const given = settings['backup-destination'];
  if (!/^\w{2,}:/.test(given)) return new DirectoryDestination(world.files, resolve(settings.dir, given));
  const [, name, folder] = S3_URL.exec(given) ?? refuse('backup-destination must be a directory or s3://bucket/prefix');
  const endpoint = settings['backup-s3-endpoint'];
  if (!/^https?:\/\/[^@/?#]+\/?$/.test(endpoint) || !URL.canParse(endpoint))
    refuse('backup-s3-endpoint must be an http or https URL without user, password and path');
  const required = (setting: `backup-s3-${'region' | 'access-key' | 'secret-key'}`): string =>
    settings[setting] || refuse(`a destination in S3 needs ${setting}`);
  const caFile = settings['backup-s3-ca-cert-file'];
  const client = new S3Client(world, {
    endpoint: new URL(endpoint),
    name,
    region: required('backup-s3-region'),
    accessKey: required('backup-s3-access-key'),
    secretKey: required('backup-s3-secret-key'),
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
