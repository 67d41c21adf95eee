/**
 * Digests of values and of whole keyspaces, identical to those of Redis. To compare two servers, even of different
 * products, one compares 20 bytes. (Redis: DEBUG DIGEST and DIGEST-VALUE; 7.4 for hashes whose fields expire.)
 * Redis 7.0 spells a score with 17 digits, and 7.2 with the fewest. So their digests of sorted sets differ.
 *
 * A digest combines SHA-1 hashes of its inputs. If the order matters (elements of a list; a field and its value),
 * it *mixes*: it XORs the SHA-1 of the bytes into the digest, and the SHA-1 of the result is the new digest. If
 * the order does not matter (sets), it *adds*: only the XOR, which gives the same result in any order.
 */
import { createHash } from 'node:crypto';
import { ascii, Bytes } from '../base';
import type { Database } from './database';
import type { Keyspace } from './keyspace';
import type { Address } from './memory/arena';
import { NO_EXPIRY } from './memory/records';
import { forEachKey } from './walk';

const DIGEST_BYTES = 20;
const SHORT_SCORES_VERSION = 7.2;
/** Added for a key with an expiry. */
const EXPIRES = ascii('!!expire!!');

export class Digest {
  readonly bytes = new Uint8Array(DIGEST_BYTES);
  /** Whether scores are spelled as since Redis 7.2. */
  hasShortScores?: boolean;

  add(bytes: Bytes | Uint8Array): void {
    const plain = bytes instanceof Bytes ? bytes.buffer.subarray(bytes.start, bytes.end) : bytes;
    const hash = createHash('sha1').update(plain).digest();
    for (let i = 0; i < DIGEST_BYTES; i++) this.bytes[i] ^= hash[i];
  }

  mix(bytes: Bytes | Uint8Array): void {
    this.add(bytes);
    this.bytes.set(createHash('sha1').update(this.bytes).digest());
  }

  /** Mixes in a number as four bytes, big-endian. */
  mixNumber(value: number): void {
    const bytes = Buffer.alloc(4);
    bytes.writeUInt32BE(value);
    this.mix(bytes);
  }

  toString(): string {
    return Buffer.from(this.bytes).toString('hex');
  }
}

/** Computes digests of values and keyspaces, as 40 hexadecimal digits. */
export class Digests {
  private readonly key = new Bytes();

  /** @param redisVersion of the Redis whose digests are wanted */
  constructor(
    private readonly keyspace: Keyspace,
    private readonly redisVersion = '7.0',
  ) {}

  /** The digest of the whole keyspace. O(N), without a pause. */
  ofAll(): string {
    const { keyspace } = this;
    const all = new Digest();
    for (const database of keyspace.usedDatabases()) {
      if (database.size === 0) continue;
      all.mixNumber(database.index);
      forEachKey(database, (record) => {
        const digest = new Digest();
        digest.mix(keyspace.records.key(record, this.key));
        this.take(database, record, digest);
        all.add(digest.bytes);
      });
    }
    return all.toString();
  }

  /** The digest of the value of a record; 0 stands for a missing key. O(N), without a pause. */
  ofValue(database: Database, record: Address): string {
    const digest = new Digest();
    if (record !== 0) this.take(database, record, digest);
    return digest.toString();
  }

  private take(database: Database, record: Address, digest: Digest): void {
    const { records, types } = this.keyspace;
    digest.hasShortScores = Number.parseFloat(this.redisVersion) >= SHORT_SCORES_VERSION;
    types.of(record).digest(types.open(database, record), digest);
    if (records.expiry(record) !== NO_EXPIRY) digest.add(EXPIRES);
  }
}
