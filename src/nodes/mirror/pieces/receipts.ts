/**
 * What the mirror needs to copy the idempotent producers of a stream by commands.
 *
 * No command lists their receipts (values/stream/stream-producers.ts), so they are taken from a DUMP payload. And no
 * server accepts from a client the XADD IDMP that Redis propagates, so it is divided into two commands.
 */
import { Bytes, Random } from '../../../base';
import { Dumps, NO_EXPIRY, TYPE_STREAM } from '../../../storage';
import { StandardKeyspace, Stream } from '../../../values';
import type { Change } from '../changes';

/** The arguments of XIDMPRECORD after the key: producer, name and id. */
export type Receipt = readonly Buffer[];

/** Receipts are on the V8 heap while a stream is copied. */
export const RECEIPTS_MAX = 100_000;
const KEY = Bytes.of('stream');

/** Returns null if the payload is not that of a stream. */
export function receiptsIn(payload: Buffer): Receipt[] | null {
  // The hash of a keyspace with one key needs no secret.
  const keyspace = new StandardKeyspace({ random: new Random(1) });
  const database = keyspace.database(0);
  const dumps = new Dumps(keyspace);
  if (!dumps.open(new Bytes(payload)) || !dumps.restore(2 ** 31 - 1)) return null;
  const record = dumps.moveTo(database, KEY, NO_EXPIRY);
  if (keyspace.records.type(record) !== TYPE_STREAM) return null;
  const stream = new Stream(keyspace);
  stream.open(database, KEY, record);
  return Array.from(stream.receipts(), ([producer, name, id]) => [
    Buffer.from(producer.copy()),
    Buffer.from(name.copy()),
    Buffer.from(id),
  ]);
}

/** The number of words of each option of XADD. The sign before a threshold is one more. */
const OPTION_WORDS = new Map(
  Object.entries({
    ACKED: 1,
    DELREF: 1,
    IDMP: 3,
    IDMPAUTO: 2,
    KEEPREF: 1,
    LIMIT: 2,
    MAXLEN: 2,
    MINID: 2,
    NOMKSTREAM: 1,
  }),
);

/** Returns a plain XADD and an XIDMPRECORD for an XADD that has a producer, and any other change as it is. */
export function withReceiptApart(change: Change): Change[] {
  if (change.name !== 'XADD') return [change];
  const { rest } = change;
  const optionAt = (i: number): string => String(rest[i]).toUpperCase();
  let at: number | null = null;
  let idAt = 0;
  for (let option = optionAt(0); OPTION_WORDS.has(option); option = optionAt(idAt)) {
    if (option.startsWith('IDMP')) at = idAt;
    else if (['=', '~'].includes(optionAt(idAt + 1))) idAt++;
    idAt += OPTION_WORDS.get(option)!;
  }
  const fields = rest.slice(idAt + 1);
  if (at === null || fields.length === 0 || fields.length % 2 !== 0) return [change];
  // Only a duplicate is propagated without an id.
  if (optionAt(idAt) === '*') return [];
  const name = optionAt(at) === 'IDMP' ? rest[at + 2] : nameOf(fields);
  return [
    { name: 'XADD', rest: rest.slice(0, at).concat(rest.slice(at + OPTION_WORDS.get(optionAt(at))!)) },
    { name: 'XIDMPRECORD', rest: [rest[at + 1], name, rest[idAt]] },
  ];
}

function nameOf(fields: readonly Buffer[]): Buffer {
  const starts = new Int32Array(fields.length + 1);
  for (const [i, { length }] of fields.entries()) starts[i + 1] = starts[i] + length;
  return Buffer.from(
    Stream.contentName({ buffer: Buffer.concat(fields), starts, ends: starts.subarray(1) }, 0, fields.length).copy(),
  );
}
