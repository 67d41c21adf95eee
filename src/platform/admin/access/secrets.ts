/**
 * Tokens and passwords, and the hashes under which they are stored. A token has 256 random bits, so a fast hash is
 * enough. A password gets scrypt and a salt.
 */
import { createHash, randomBytes, scrypt, timingSafeEqual } from 'node:crypto';
import { MIB } from '../../../base';

/** 32 MiB, and one of the costs that OWASP lists. */
const COST = { N: 2 ** 15, r: 8, p: 3, maxmem: 64 * MIB };
const KEY_BYTES = 32;

export function newSecret(): string {
  return randomBytes(KEY_BYTES).toString('hex');
}

export function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('hex');
}

export async function hashPassword(password: string): Promise<string> {
  const salt = randomBytes(16).toString('hex');
  return `scrypt:${salt}:${(await derive(password, salt)).toString('hex')}`;
}

/** Takes the same time if `stored` is '', so that it does not show which accounts exist. */
export async function matchesPassword(password: string, stored: string): Promise<boolean> {
  const [, salt = '', key] = stored.split(':');
  const derived = await derive(password, salt);
  return key !== undefined && timingSafeEqual(derived, Buffer.from(key, 'hex'));
}

function derive(password: string, salt: string): Promise<Buffer> {
  return new Promise((resolve, reject) =>
    scrypt(password.normalize('NFKC'), salt, KEY_BYTES, COST, (error, key) => (error ? reject(error) : resolve(key))),
  );
}
