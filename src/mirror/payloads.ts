/**
 * Payloads: converts and compares the payloads of DUMP, in a keyspace of its own.
 *
 * Equal values may have different payloads, and a server refuses those of a newer one. INFO does not tell what a managed
 * service or a proxy accepts, so the form is found by trial, for each version and type of payload.
 */
import { createHash } from 'node:crypto';
import { byteAt, Bytes, stringOfBytes, type Random } from '../base';
import { Dumps, NO_EXPIRY, payloadVersion, type Database, type Keyspace } from '../storage';
import { StandardKeyspace } from '../values';

/** Unchanged, or an RDB version: that of Redis 7, of Valkey 9 (for hash fields that expire), and of Redis 6. */
export const PAYLOAD_FORMS = [null, 10, 80, 9] as const;
const PLAIN_BYTES_MAX = 1024;
const FOOTER_BYTES = 10;
const KEY = Bytes.of('value');
const STRING_BYTES_MAX = 2 ** 31 - 1;

export class Payloads {
  private readonly keyspace: Keyspace;
  private readonly dumps: Dumps;
  /** Indexes of PAYLOAD_FORMS. */
  private readonly formByKind = new Map<number, number>();

  constructor(random: Random) {
    this.keyspace = new StandardKeyspace({ random });
    this.dumps = new Dumps(this.keyspace);
  }

  convert(payload: Buffer): Uint8Array {
    const version = PAYLOAD_FORMS[this.formByKind.get(kindOf(payload)) ?? 0];
    if (version === null) return payload;
    return this.decoded(payload, (database, record) => this.dumps.dump(database, record, false, version)) ?? payload;
  }

  /** Chooses the next form for payloads like these. */
  refused(payloads: readonly Buffer[]): void {
    for (const kind of new Set(payloads.map(kindOf)))
      this.formByKind.set(kind, ((this.formByKind.get(kind) ?? 0) + 1) % PAYLOAD_FORMS.length);
  }

  /** Returns null if the payloads differ, and one of them cannot be read. */
  areEqual(a: Buffer, b: Buffer): boolean | null {
    if (areSameBodies(a, b)) return true;
    const [first, second] = [a, b].map((each) =>
      this.decoded(each, (database, record) => this.digestOf(database, record)),
    );
    return first === null || second === null ? null : first === second;
  }

  /** Adds up two hashes of each element, which needs no memory and does not depend on their order. */
  private digestOf(database: Database, record: number): string {
    const { types } = this.keyspace;
    const type = types.of(record);
    let low = 0;
    let high = 0;
    for (const element of type.elements(types.open(database, record), counted)) {
      low = (low + hashOf(element, 0x85ebca6b)) | 0;
      high = (high + hashOf(element, 0xc2b2ae35)) | 0;
    }
    return `${type.name} ${low} ${high}`;
  }

  /** Returns null if the payload is invalid, or has a type that we lack. */
  private decoded<Result>(payload: Buffer, use: (database: Database, record: number) => Result): Result | null {
    const { dumps, keyspace } = this;
    const database = keyspace.database(0);
    try {
      const isValid = dumps.open(new Bytes(payload)) && dumps.restore(STRING_BYTES_MAX);
      return isValid ? use(database, dumps.moveTo(database, KEY, NO_EXPIRY)) : null;
    } finally {
      dumps.discard();
      database.delete(KEY);
      keyspace.reclaim(() => false);
    }
  }
}

function kindOf(payload: Buffer): number {
  return payloadVersion(new Bytes(payload)) * 256 + payload[0];
}

/** PFCOUNT stores its result in a HyperLogLog, and not every feed reports that. */
export function areSameTexts(a: Buffer, b: Buffer): boolean {
  if (a.length !== b.length) return false;
  if (a.equals(b)) return true;
  const isSame = (start: number, end?: number): boolean => a.subarray(start, end).equals(b.subarray(start, end));
  return a.toString('latin1', 0, 4) === 'HYLL' && isSame(0, 8) && isSame(16);
}

/** Servers of different versions often write the same bytes before the footer. */
function areSameBodies(a: Buffer, b: Buffer): boolean {
  const end = Math.max(0, a.length - FOOTER_BYTES);
  return a.length === b.length && a.compare(b, 0, end, 0, end) === 0;
}

function hashOf(text: string, factor: number): number {
  let hash = text.length;
  // Two more rounds spread the last characters over all bits.
  for (let i = 0; i < text.length + 2; i++) {
    hash = Math.imul(hash ^ (i < text.length ? byteAt(text, i) : 0), factor);
    hash ^= hash >>> 15;
  }
  return hash;
}

function counted({ buffer, start, end }: Bytes): string {
  const isLong = end - start > PLAIN_BYTES_MAX;
  return `${end - start}:${isLong ? createHash('sha256').update(buffer.subarray(start, end)).digest('base64') : stringOfBytes(buffer, start, end)}`;
}
