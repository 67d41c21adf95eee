/**
 * Payloads: converts and compares the payloads of DUMP, in a keyspace of its own.
 *
 * Equal values may have different payloads, and a server refuses those of a newer one. INFO does not tell what a managed
 * service or a proxy accepts, so the form is found by trial, for each version and type of payload.
 */
import { createHash } from 'node:crypto';
import { Bytes, stringOfBytes, type Random } from '../base';
import { Dumps, NO_EXPIRY, payloadVersion, type Database, type Keyspace } from '../storage';
import { StandardKeyspace } from '../values';

/** Unchanged, or an RDB version: that of Redis 7, of Valkey 9 (for hash fields that expire), and of Redis 6. */
export const PAYLOAD_FORMS = [null, 10, 80, 9] as const;
const PLAIN_BYTES_MAX = 1024;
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

  areEqual(a: Buffer, b: Buffer): boolean {
    if (a.equals(b)) return true;
    const expected = this.decoded(a, (database, record) => new Set(this.elements(database, record)));
    if (expected === null) return false;
    const isEqual = this.decoded(b, (database, record) => {
      for (const element of this.elements(database, record)) if (!expected.delete(element)) return false;
      return expected.size === 0;
    });
    return isEqual === true;
  }

  private *elements(database: Database, record: number): Iterable<string> {
    const { types } = this.keyspace;
    yield types.of(record).name;
    yield* types.of(record).elements(types.open(database, record), counted);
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

/** V8 hashes a long string only by its length, which would make a Set of them quadratic. */
function counted({ buffer, start, end }: Bytes): string {
  const isLong = end - start > PLAIN_BYTES_MAX;
  return `${end - start}:${isLong ? createHash('sha256').update(buffer.subarray(start, end)).digest('base64') : stringOfBytes(buffer, start, end)}`;
}
