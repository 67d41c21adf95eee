/**
 * ExternalAccess: what is needed to log in at an external server.
 *
 * It reaches proxies and mirrors in the view, which is also stored in files and backups, and shown to operators. So it is
 * *sealed* there: encrypted with a key that is derived from the password of the config servers. If they have none, they
 * refuse an access with a password.
 *
 * The sealed form is the base64 of: a version byte, a salt of 16 bytes, the tag of AES-256-GCM, and the encrypted JSON.
 */
import { createCipheriv, createDecipheriv, randomBytes, scryptSync } from 'node:crypto';

/** An empty text means that the value is not given. */
export interface ExternalAccess {
  readonly user: string;
  readonly password: string;
  readonly usesTls: boolean;
  /** The certificates of the trusted authorities, PEM. */
  readonly authorities: string;
  /** The name that TLS sends and checks instead of the host. */
  readonly serverName: string;
  readonly sentinelUser: string;
  readonly sentinelPassword: string;
}

export const NO_ACCESS: ExternalAccess = {
  user: '',
  password: '',
  usesTls: false,
  authorities: '',
  serverName: '',
  sentinelUser: '',
  sentinelPassword: '',
};

const CIPHER = 'aes-256-gcm';
const FORM = 1;
const SALT_END = 17;
const TAG_END = 33;
const KEY_BYTES = 32;
const NONCE_BYTES = 12;
/** A proxy derives the key on its event loop, so the cost is a quarter of the usual one. */
const SCRYPT_COST = 4096;

/** Returns why this access must not be stored, or null. Anybody could open what is sealed with the empty text. */
export function refusalToSeal(access: ExternalAccess | null | undefined, configPassword: string): string | null {
  return configPassword === '' && (access?.password || access?.sentinelPassword)
    ? 'the config servers have no requirepass, so they cannot encrypt the password of the other server. Give them one, or give only host:port here and set dualwrite-password at the proxies and at a cache-mirror'
    : null;
}

export function sealAccess(access: ExternalAccess, configPassword: string): string {
  const salt = randomBytes(SALT_END - 1);
  const cipher = createCipheriv(CIPHER, ...keyAndNonce(configPassword, salt));
  const body = Buffer.concat([cipher.update(JSON.stringify(access)), cipher.final()]);
  return Buffer.concat([Buffer.of(FORM), salt, cipher.getAuthTag(), body]).toString('base64');
}

/** Returns null if the text is damaged, or was sealed with another password. */
export function openAccess(sealed: string, configPassword: string): ExternalAccess | null {
  const bytes = Buffer.from(sealed, 'base64');
  if (bytes[0] !== FORM || bytes.length <= TAG_END) return null;
  const cipher = createDecipheriv(CIPHER, ...keyAndNonce(configPassword, bytes.subarray(1, SALT_END)));
  cipher.setAuthTag(bytes.subarray(SALT_END, TAG_END));
  try {
    const text = Buffer.concat([cipher.update(bytes.subarray(TAG_END)), cipher.final()]).toString();
    const access = { ...NO_ACCESS, ...(JSON.parse(text) as object) };
    const names = Object.keys(NO_ACCESS) as (keyof ExternalAccess)[];
    return names.every((name) => typeof access[name] === typeof NO_ACCESS[name]) ? access : null;
  } catch {
    return null;
  }
}

function keyAndNonce(password: string, salt: Buffer): [Buffer, Buffer] {
  const bytes = scryptSync(password, salt, KEY_BYTES + NONCE_BYTES, { cost: SCRYPT_COST });
  return [bytes.subarray(0, KEY_BYTES), bytes.subarray(KEY_BYTES)];
}
