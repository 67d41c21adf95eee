/**
 * Writes X.509 certificates (RFC 5280) with keys on the curve P-256.
 *
 * node:crypto makes the keys and the signatures, and parses each result. It cannot write a certificate, so this file
 * has the few forms of DER that one needs. Nothing here reads DER.
 */
import { createHash, createPublicKey, generateKeyPairSync, randomBytes, sign, X509Certificate } from 'node:crypto';
import { isIPv4 } from 'node:net';

export interface Certificate {
  readonly pem: string;
  /** The SHA-256 of the certificate, as openssl prints it. */
  readonly fingerprint: string;
  readonly expiresAtMs: number;
}

export interface Party {
  /** The common name. */
  readonly subject: string;
  /** The private key as PEM. */
  readonly key: string;
}

export interface Terms {
  readonly fromMs: number;
  readonly untilMs: number;
  /** The DNS names and IPv4 addresses of a server; null for an authority. */
  readonly names: readonly string[] | null;
}

const TAG = {
  boolean: 0x01,
  integer: 0x02,
  bits: 0x03,
  octets: 0x04,
  oid: 0x06,
  utf8: 0x0c,
  utcTime: 0x17,
  generalizedTime: 0x18,
  sequence: 0x30,
  set: 0x31,
  keyIdentifier: 0x80,
  dnsName: 0x82,
  ipAddress: 0x87,
  version: 0xa0,
  extensions: 0xa3,
};
/** The object identifiers, already encoded. */
const OID = {
  commonName: '550403',
  ecdsaWithSha256: '2a8648ce3d040302',
  subjectKeyIdentifier: '551d0e',
  keyUsage: '551d0f',
  subjectAltName: '551d11',
  basicConstraints: '551d13',
  authorityKeyIdentifier: '551d23',
  extendedKeyUsage: '551d25',
  serverAuth: '2b06010505070301',
};
/** The first byte of a bit string is the number of unused bits at its end. */
const KEY_USAGE = { digitalSignature: [7, 0x80], keyCertSign: [2, 0x04] };
const VERSION_3 = [2];
const TRUE = [0xff];

export function newKey(): string {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  return privateKey.export({ type: 'pkcs8', format: 'pem' }) as string;
}

export function signCertificate(holder: Party, issuer: Party, { fromMs, names, untilMs }: Terms): Certificate {
  const algorithm = der('sequence', oid('ecdsaWithSha256'));
  const extensions = [
    extension('subjectKeyIdentifier', der('octets', keyIdOf(holder))),
    extension('authorityKeyIdentifier', der('sequence', der('keyIdentifier', keyIdOf(issuer)))),
    ...(names === null ? authorityExtensions() : serverExtensions(names)),
  ];
  const contents = der(
    'sequence',
    der('version', der('integer', VERSION_3)),
    // The first byte keeps the serial number positive and without a leading zero.
    der('integer', [1], randomBytes(16)),
    algorithm,
    nameOf(issuer),
    der('sequence', time(fromMs), time(untilMs)),
    nameOf(holder),
    publicKeyOf(holder),
    der('extensions', der('sequence', ...extensions)),
  );
  const signature = der('bits', [0], sign('sha256', contents, issuer.key));
  return certificateOf(new X509Certificate(der('sequence', contents, algorithm, signature)));
}

export function certificateOf(parsed: X509Certificate): Certificate {
  return { pem: parsed.toString(), fingerprint: parsed.fingerprint256, expiresAtMs: Date.parse(parsed.validTo) };
}

function authorityExtensions(): Buffer[] {
  return [
    extension('basicConstraints', der('sequence', der('boolean', TRUE))),
    extension('keyUsage', der('bits', KEY_USAGE.keyCertSign)),
  ];
}

function serverExtensions(names: readonly string[]): Buffer[] {
  const encoded = names.map((name) =>
    isIPv4(name) ? der('ipAddress', name.split('.').map(Number)) : der('dnsName', Buffer.from(name)),
  );
  return [
    extension('basicConstraints', der('sequence')),
    extension('keyUsage', der('bits', KEY_USAGE.digitalSignature)),
    extension('extendedKeyUsage', der('sequence', oid('serverAuth'))),
    ...(names.length === 0 ? [] : [extension('subjectAltName', der('sequence', ...encoded))]),
  ];
}

function extension(name: keyof typeof OID, value: Buffer): Buffer {
  const isCritical = name === 'basicConstraints' || name === 'keyUsage';
  return der('sequence', oid(name), isCritical ? der('boolean', TRUE) : [], der('octets', value));
}

function nameOf({ subject }: Party): Buffer {
  return der('sequence', der('set', der('sequence', oid('commonName'), der('utf8', Buffer.from(subject)))));
}

function publicKeyOf({ key }: Party): Buffer {
  return createPublicKey(key).export({ type: 'spki', format: 'der' });
}

function keyIdOf(party: Party): Buffer {
  return createHash('sha256').update(publicKeyOf(party)).digest().subarray(0, 20);
}

/** A year before 2050 must be written with two digits, and a later one with four. */
function time(atMs: number): Buffer {
  const text = new Date(atMs).toISOString().replace(/[-:T]|\.\d+/g, '');
  return text < '2050' ? der('utcTime', Buffer.from(text.slice(2))) : der('generalizedTime', Buffer.from(text));
}

function oid(name: keyof typeof OID): Buffer {
  return der('oid', Buffer.from(OID[name], 'hex'));
}

function der(tag: keyof typeof TAG, ...parts: (Uint8Array | number[])[]): Buffer {
  const contents = Buffer.concat(parts.map((part) => Uint8Array.from(part)));
  const digits: number[] = [];
  for (let rest = contents.length; rest > 0; rest >>= 8) digits.unshift(rest & 0xff);
  const length = contents.length < 0x80 ? [contents.length] : [0x80 | digits.length, ...digits];
  return Buffer.concat([Uint8Array.of(TAG[tag], ...length), contents]);
}
