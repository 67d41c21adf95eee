/**
 * Payloads: converts and compares the payloads of DUMP, in a keyspace of its own.
 *
 * Equal values may have different payloads, and a server refuses those of a newer one. INFO does not tell what a managed
 * service or a proxy accepts, so the form is found by trial, for each version and type of payload.
 */
import { hash as hashBytes } from 'node:crypto';
import { asBuffer, byteAt, Bytes, Output, sameBytes, stringOfBytes, widen, type Random } from '../../base';
import {
  Dumps,
  MODULE_END,
  NO_EXPIRY,
  payloadVersion,
  RDB_MODULE,
  RdbWriter,
  sealPayload,
  type Database,
  type Keyspace,
} from '../../storage';
import { StandardKeyspace } from '../../values';

/** Unchanged, or an RDB version: that of Redis 7, of Valkey 9 (for hash fields that expire), and of Redis 6. */
export const PAYLOAD_FORMS = [null, 10, 80, 9] as const;
const PLAIN_BYTES_MAX = 128;
const FOOTER_BYTES = 10;
const KEY = Bytes.of('value');
const STRING_BYTES_MAX = 2 ** 31 - 1;
/** The type of a module, the id of ReJSON-RL in version 3, and the opcode of a string. */
const DOCUMENT_HEAD = widen(Buffer.from('078145e25238df912c0305', 'hex'));
const DOCUMENT_VERSION_AT = 9;

export class Payloads {
  private readonly keyspace: Keyspace;
  private readonly dumps: Dumps;
  /** Indexes of PAYLOAD_FORMS. */
  private readonly formByKind = new Map<number, number>();

  constructor(random: Random) {
    this.keyspace = new StandardKeyspace({ random });
    this.dumps = new Dumps(this.keyspace);
  }

  isTakenUnchanged(payload: Bytes): boolean {
    return (this.formByKind.get(kindOf(payload)) ?? 0) === 0;
  }

  /** The index of the form in which a payload like this one was last taken. */
  formFor(payload: Buffer): number {
    return this.formByKind.get(kindOf(new Bytes(payload))) ?? 0;
  }

  convert(payload: Buffer, form: number): Uint8Array {
    const version = PAYLOAD_FORMS[form % PAYLOAD_FORMS.length];
    if (version === null) return payload;
    return (
      this.decoded(payload, (database, record) => this.dumps.dump(database, record, false, version, version)) ?? payload
    );
  }

  taken(payload: Buffer, form: number): void {
    this.formByKind.set(kindOf(new Bytes(payload)), form % PAYLOAD_FORMS.length);
  }

  /** Returns null if the payloads differ, and one of them cannot be read. */
  areEqual(a: Buffer, b: Buffer): boolean | null {
    if (areSameBodies(a, b)) return true;
    const [first, second] = [a, b].map((each) => this.digestOf(each));
    return first === null || second === null ? null : first === second;
  }

  /** It is the same for equal values. Returns null if the payload cannot be read. */
  digestOf(payload: Buffer): string | null {
    return this.decoded(payload, (database, record) => this.digestOfRecord(database, record));
  }

  /** The modules write numbers and escapes in their own ways, so texts that differ are compared as values. */
  areSameDocuments(a: Buffer, b: Buffer): boolean {
    return a.equals(b) || this.areEqual(payloadOfDocument(a), payloadOfDocument(b)) === true;
  }

  /** Adds up two hashes of each element, which needs no memory and does not depend on their order. */
  private digestOfRecord(database: Database, record: number): string {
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

/** Whether this is the payload of a JSON document, in any version of its module. */
export function isDocumentPayload({ buffer, start, length }: Bytes): boolean {
  return length > DOCUMENT_HEAD.length && sameBytes(buffer, start, DOCUMENT_HEAD, 0, DOCUMENT_VERSION_AT);
}

function payloadOfDocument(text: Buffer): Buffer {
  const writer = new RdbWriter(new Output());
  writer.compresses = false;
  writer.out.bytes(DOCUMENT_HEAD, 0, DOCUMENT_HEAD.length);
  writer.string(new Bytes(text));
  writer.length(MODULE_END);
  return asBuffer(sealPayload(writer.out, RDB_MODULE));
}

function kindOf(payload: Bytes): number {
  return payloadVersion(payload) * 256 + payload.buffer[payload.start];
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
  return `${end - start}:${isLong ? hashBytes('sha256', buffer.subarray(start, end), 'base64') : stringOfBytes(buffer, start, end)}`;
}
