/**
 * Authorities and certificates for tests, created by openssl in a separate folder when a test needs them.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Settings } from '../../src/base';
import { tlsSettings } from '../../src/net';
import { serverTls, type ServerTls } from '../../src/net/tls-context';
import { makeFolder } from '../harness/folder';

/** Elliptic curves, because RSA keys would take a second each. */
const NEW_KEY = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256'];

export const hasOpenssl = spawnSync('openssl', ['version']).status === 0;

/** Paths of a certificate and its key. */
export interface Issued {
  readonly cert: string;
  readonly key: string;
}

export class Authority {
  /** Path of its own certificate. */
  readonly cert: string;
  private readonly key: string;

  constructor(
    private readonly folder: string,
    readonly name: string,
    signer: string[] = [],
  ) {
    this.cert = join(folder, `${name}.crt`);
    this.key = join(folder, `${name}.key`);
    openssl(
      'req',
      '-x509',
      ...NEW_KEY,
      '-nodes',
      '-subj',
      `/CN=${name}`,
      '-keyout',
      this.key,
      '-out',
      this.cert,
      ...signer,
    );
  }

  /** An authority whose certificate this one signs. */
  intermediate(name: string): Authority {
    return new Authority(this.folder, name, ['-CA', this.cert, '-CAkey', this.key]);
  }

  /** Creates a certificate in files with this name. The key is encrypted if a password is given. */
  issue(name: string, password = '', days = 2, extensions = ''): Issued {
    const at = (extension: string): string => join(this.folder, `${name}.${extension}`);
    const secrecy = password === '' ? ['-nodes'] : ['-passout', `pass:${password}`];
    openssl('req', ...NEW_KEY, ...secrecy, '-subj', `/CN=${name}`, '-keyout', at('key'), '-out', at('csr'));
    const signer = ['-CA', this.cert, '-CAkey', this.key, '-CAcreateserial'];
    if (extensions !== '') {
      writeFileSync(at('ext'), extensions);
      signer.push('-extfile', at('ext'));
    }
    openssl('x509', '-req', '-in', at('csr'), ...signer, '-days', String(days), '-out', at('crt'));
    return { cert: at('crt'), key: at('key') };
  }
}

/** The context of a server for clients that check no certificate and have none. */
export function anyServerTls(): ServerTls {
  const folder = makeFolder();
  const { cert, key } = new Authority(folder, 'authority').issue('server');
  const settings = new Settings(tlsSettings());
  settings.assign({ 'tls-cert-file': cert, 'tls-key-file': key, 'tls-auth-clients': 'no' });
  return serverTls(settings.values);
}

/** The file name by which OpenSSL finds an authority in a directory. */
export function hashedName(cert: string): string {
  return `${openssl('x509', '-in', cert, '-noout', '-hash').trim()}.0`;
}

/** Writes Diffie-Hellman parameters of a known group, because generating new ones takes long. */
export function makeParameters(path: string): void {
  openssl('genpkey', '-genparam', '-algorithm', 'DH', '-pkeyopt', 'group:ffdhe2048', '-out', path);
}

/** The certificate and key for a client of node:tls. */
export function pemOf({ cert, key }: Issued): { cert: Buffer; key: Buffer } {
  return { cert: readFileSync(cert), key: readFileSync(key) };
}

function openssl(...args: string[]): string {
  return execFileSync('openssl', args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] });
}
