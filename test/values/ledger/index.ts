/**
 * A toy type, and the smallest example of a whole one: a ledger is a list of amounts that only grows.
 *
 * An amount has 32 bits. A few of them are stored in the record. More have a root of two words: their number, and the
 * address of the block that holds them.
 */
import { asBuffer, Bytes, type Output } from '../../../src/base';
import { blockBytes, Collection, ENCODING_RAW, fixedWord, RDB_MODULE, type Address } from '../../../src/storage';
import { SEGMENT_MASK, SEGMENT_SHIFT, type Arena } from '../../../src/storage/memory/arena';
import type { ReclaimJob } from '../../../src/storage/memory/reclaimer';
import { ENCODING_ROOT } from '../../../src/storage/memory/record-kinds';
import type { ValueDecoder } from '../../../src/storage/rdb/decode';
import type { RdbReader } from '../../../src/storage/rdb/reader';
import type { RdbWriter } from '../../../src/storage/rdb/writer';
import { beginPart, writeNumber } from '../../../src/storage/snapshot/command-words';
import { NO_TEXT } from '../../../src/storage/snapshot/format';
import { Frozen } from '../../../src/storage/snapshot/frozen';
import { valueType } from '../../../src/storage/value-type';

const AMOUNT_BYTES = 4;
const IN_RECORD_MAX = 8;
const LEDGER_ROOT_BYTES = 8;
const OPCODE_UNSIGNED = 2;
const OPCODE_STRING = 5;
const ADD = fixedWord('LEDGER.ADD');

function blockAt(arena: Arena, address: Address, length: number): Buffer {
  const start = (address & SEGMENT_MASK) << 3;
  return asBuffer(arena.u8s[address >>> SEGMENT_SHIFT]).subarray(start, start + length);
}

function amountsAt(arena: Arena, root: Address): Buffer {
  const words = blockAt(arena, root, LEDGER_ROOT_BYTES);
  return blockAt(arena, words.readUInt32LE(4), words.readUInt32LE(0) * AMOUNT_BYTES);
}

class Ledger extends Collection {
  get length(): number {
    return this.stored().length / AMOUNT_BYTES;
  }

  get amounts(): number[] {
    const stored = this.stored();
    return Array.from({ length: this.length }, (_, i) => stored.readUInt32LE(i * AMOUNT_BYTES));
  }

  add(amount: number): void {
    const bytes = Buffer.concat([this.stored(), Buffer.alloc(AMOUNT_BYTES)]);
    bytes.writeUInt32LE(amount >>> 0, bytes.length - AMOUNT_BYTES);
    if (this.root !== 0) {
      this.touch();
      this.freeAmounts(this.root);
      this.fill(this.root, bytes);
    } else if (this.length === IN_RECORD_MAX) {
      this.placeRoot(ENCODING_ROOT, this.fill(this.arena.allocate(LEDGER_ROOT_BYTES), bytes));
    } else {
      const { buffer, start } = this.place(ENCODING_RAW, bytes.length, false);
      buffer.set(bytes, start);
    }
  }

  reclaimJob(root: Address): ReclaimJob {
    return () => {
      this.freeAmounts(root);
      this.arena.free(root, LEDGER_ROOT_BYTES);
      return true;
    };
  }

  override relocate(): number {
    if (this.isFrozen) return Infinity;
    const words = blockAt(this.arena, this.relocateRoot(LEDGER_ROOT_BYTES), LEDGER_ROOT_BYTES);
    words.writeUInt32LE(this.arena.relocate(words.readUInt32LE(4), words.readUInt32LE(0) * AMOUNT_BYTES), 4);
    return Infinity;
  }

  duplicate(root: Address): Address {
    return this.fill(this.arena.allocate(LEDGER_ROOT_BYTES), amountsAt(this.arena, root));
  }

  private stored(): Buffer {
    if (this.root !== 0) return amountsAt(this.arena, this.root);
    return Buffer.from(this.exists ? this.bytes().copy() : []);
  }

  private fill(root: Address, amounts: Buffer): Address {
    const block = this.arena.allocate(amounts.length);
    amounts.copy(blockAt(this.arena, block, amounts.length));
    const words = blockAt(this.arena, root, LEDGER_ROOT_BYTES);
    words.writeUInt32LE(amounts.length / AMOUNT_BYTES, 0);
    words.writeUInt32LE(block, 4);
    return root;
  }

  private freeAmounts(root: Address): void {
    this.arena.free(blockAt(this.arena, root, LEDGER_ROOT_BYTES).readUInt32LE(4), amountsAt(this.arena, root).length);
  }
}

/** Amounts never change, so it is enough to remember how many there were. */
class FrozenLedger extends Frozen {
  readonly length = amountsAt(this.keyspace.arena, this.root).length / AMOUNT_BYTES;

  protected writeRest(out: Output, isTimeUp: () => boolean): boolean {
    const amounts = amountsAt(this.keyspace.arena, this.root);
    do this.format.part!(out, this, NO_TEXT, NO_TEXT, amounts.readUInt32LE(this.written * AMOUNT_BYTES));
    while (++this.written < this.length && !isTimeUp());
    return this.written === this.length;
  }
}

/** The test sets it to the first tag that the built-in types leave free. */
export const registration = { tag: 0 };

export const ledgerType = valueType({
  name: 'toyledger',
  get tag() {
    return registration.tag;
  },
  events: { letter: 'd', names: ['ledger.add'] },
  mayBeEmpty: false,
  cursor: (keyspace) => new Ledger(keyspace, registration.tag),
  rdb: {
    module: { name: 'toyledger', version: 1 },
    forms: { [RDB_MODULE]: { layout: 'LM', encoding: ENCODING_RAW, decode } },
    formFor: () => RDB_MODULE,
    encode(ledger, writer) {
      encodeHead(writer, ledger);
      for (const amount of ledger.amounts) encodeAmount(writer, amount);
    },
  },
  writeCommands: (ledger, out) => ledger.amounts.forEach((amount) => writeAdd(out, ledger.keyView, amount)),
  parts: {
    freeze: (ledger, limits, source) => (ledger.length > limits.elements ? new FrozenLedger(source) : null),
    encodeHead,
    encode: (writer, _value, _name, _text, amount) => encodeAmount(writer, amount),
    writeCommands: (out, key, _name, _text, amount) => writeAdd(out, key, amount),
    rest: null,
  },
  memoryBytes: (ledger) => LEDGER_ROOT_BYTES + blockBytes(ledger.length * AMOUNT_BYTES),
  digest: (ledger, into) => ledger.amounts.forEach((amount) => into.mixNumber(amount)),
  elements: (ledger) => ledger.amounts.map((amount, i) => `${i} ${amount}`),
  estimates: {
    slotcache: { part: () => AMOUNT_BYTES, rest: () => 0 },
    redis: { part: () => AMOUNT_BYTES, rest: () => 0 },
    listpack: null,
  },
});

function encodeHead(writer: RdbWriter, { length }: { readonly length: number }): void {
  writer.length(OPCODE_UNSIGNED);
  writer.length(length);
}

function encodeAmount(writer: RdbWriter, amount: number): void {
  writer.length(OPCODE_STRING);
  writer.string(Bytes.of(String(amount)));
}

function decode(into: ValueDecoder<Ledger>, reader: RdbReader): void {
  if (reader.length() !== OPCODE_UNSIGNED) return reader.fail();
  const ledger = into.open();
  for (let left = into.lengthOf(reader); left > 0; left--) {
    if (reader.length() !== OPCODE_STRING) return reader.fail();
    ledger.add(Number(reader.string(into.text).toLatin1()));
  }
}

function writeAdd(out: Output, key: Bytes, amount: number): void {
  beginPart(out, ADD, key, 1);
  writeNumber(out, amount);
}
