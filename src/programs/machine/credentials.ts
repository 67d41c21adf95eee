/**
 * Everything that follows from the one secret: the passwords, and the authority that signs the certificates.
 *
 * Each machine computes the same private key of the authority, and signs its own certificate with it. So no file but the
 * secret is ever copied. A certificate does not expire, because whoever has the secret could issue another one.
 *
 * Anybody who reaches a port sees a certificate, and can test guesses of the secret with it. So the secret has a least
 * length, and is stretched into a *key* first. The labels below are a part of the format: all versions must agree on them.
 */
import { createECDH, createHmac, createPrivateKey, scryptSync } from 'node:crypto';
import { readSecretFile } from '../../base';
import { newKey, signCertificate, type Party } from '../../net';
import type { ClusterSecrets, NodeTls } from '../../platform/agent';
import { refuse } from './settings';

/** `other` is accepted too. It is the next key or the former one while the secret changes, and null otherwise. */
export interface Keys {
  readonly used: string;
  readonly other: string | null;
}

const SECRET_CHARS_MIN = 16;
const NEW_SECRET_CHARS_MIN = 32;
const KEY_BYTES = 32;
/** Java follows no longer chain by default. */
const CROSS_CERTIFICATES_MAX = 5;
/** From the year 2020 to the year 9000. */
const VALIDITY = { fromMs: Date.UTC(2020, 0), untilMs: Date.UTC(9000, 0) };

let last = { secret: '', key: '' };

/** @throws CacheError BAD_SETTING */
export function readKey(path: string): string {
  const secret = readSecretFile(path, '--secret-file');
  if (secret.length < SECRET_CHARS_MIN) refuse(tooShort(path, SECRET_CHARS_MIN));
  if (secret !== last.secret) last = { secret, key: scryptSync(secret, 'slotcache node', KEY_BYTES).toString('hex') };
  return last.key;
}

/** Returns why this secret, which a running cluster may have, must not found a new one; else null. */
export function weaknessOf(path: string): string | null {
  const isWeak = readSecretFile(path, '--secret-file').length < NEW_SECRET_CHARS_MIN;
  return isWeak ? tooShort(path, NEW_SECRET_CHARS_MIN) : null;
}

function tooShort(path: string, charsMin: number): string {
  return `the secret in '${path}' has fewer than ${charsMin} characters: make one with 'openssl rand -hex 32'`;
}

/** Each round of a machine needs these values many times. A process meets only the few keys of its own secret files. */
const derived = new Map<string, Buffer>();

function derive(key: string, label: string): Buffer {
  const compute = () => createHmac('sha256', Buffer.from(key, 'hex')).update(label).digest();
  return derived.getOrInsertComputed(`${label} ${key}`, compute);
}

/** A name for a key that reveals nothing of it. */
export const fingerprintOf = (key: string): string => derive(key, 'fingerprint').toString('hex', 0, 8);
export const cardTokenOf = (key: string): string => derive(key, 'card').toString('hex');
export const internalPasswordOf = (key: string): string => derive(key, 'internal').toString('hex');
export const applicationPasswordOf = (key: string): string => derive(key, 'application').toString('hex', 0, 16);

export function acceptedOf({ other, used }: Keys): string[] {
  return other === null ? [used] : [used, other];
}

export function secretsOf({ other, used }: Keys): ClusterSecrets {
  return {
    secret: internalPasswordOf(used),
    nextSecret: other === null ? '' : internalPasswordOf(other),
    password: applicationPasswordOf(used),
    hasAdminUser: true,
  };
}

/**
 * Lets the former authority sign the next one. Daemons present these certificates after their own, so an application that
 * trusts only a former authority can still connect. They give nobody access. The newest comes first.
 */
export function crossSigned(before: readonly string[], formerKey: string, key: string): string[] {
  const { pem } = signCertificate(authorityOf(key), authorityOf(formerKey), { ...VALIDITY, names: null });
  return [pem, ...before].slice(0, CROSS_CERTIFICATES_MAX);
}

/** Each call makes a new certificate. */
export function tlsOf(keys: Keys, names: readonly string[], crossCertificates: readonly string[] = []): NodeTls {
  const holder = { subject: 'slotcache node', key: newKey() };
  const authorities = acceptedOf(keys).map(authorityOf);
  return {
    key: holder.key,
    certificate: signCertificate(holder, authorities[0], { ...VALIDITY, names }).pem + crossCertificates.join(''),
    authorities: authorities.map((each) => signCertificate(each, each, { ...VALIDITY, names: null }).pem).join(''),
  };
}

function authorityOf(key: string): Party {
  const scalar = Buffer.from(derive(key, 'authority'));
  // This keeps the number below the order of the curve.
  scalar[0] &= 0x7f;
  const curve = createECDH('prime256v1');
  curve.setPrivateKey(scalar);
  // A point is one byte for its form, and two coordinates.
  const point = curve.getPublicKey();
  const [d, x, y] = [scalar, point.subarray(1, 33), point.subarray(33)].map((bytes) => bytes.toString('base64url'));
  const privateKey = createPrivateKey({ format: 'jwk', key: { kty: 'EC', crv: 'P-256', d, x, y } });
  return {
    subject: `slotcache CA ${fingerprintOf(key)}`,
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }) as string,
  };
}
