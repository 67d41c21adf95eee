/**
 * The type of lists. A list is written as its nodes, which are listpacks. Older files have it element by element, as one
 * ziplist, or as nodes that are ziplists. A list that was read is stored packed if the limits allow it.
 */
import { Bytes, type Output } from '../../base';
import { fixedWord } from '../../storage/journal';
import { extrapolate } from '../../storage/memory-usage';
import { blockBytes, type Address } from '../../storage/memory/arena';
import {
  ENCODING_LINKED_LIST,
  ENCODING_QUICKLIST,
  ENCODING_ZIPLIST,
  TYPE_LIST,
} from '../../storage/memory/record-kinds';
import { countElements, NO_LISTPACK, NOT_PACKED } from '../../storage/rdb/checks';
import type { ValueDecoder } from '../../storage/rdb/decode';
import {
  NODE_PACKED,
  NODE_PLAIN,
  RDB_LIST,
  RDB_LIST_QUICKLIST,
  RDB_LIST_QUICKLIST_2,
  RDB_LIST_ZIPLIST,
  RDB_VERSION,
} from '../../storage/rdb/format';
import { asListpack, asZiplist } from '../../storage/rdb/layouts';
import { listpackOfZiplist, ziplistOfListpack } from '../../storage/rdb/legacy';
import { ListpackBuilder } from '../../storage/rdb/listpack-builder';
import type { RdbReader } from '../../storage/rdb/reader';
import type { RdbWriter } from '../../storage/rdb/writer';
import { beginPart, ELEMENTS_MAX } from '../../storage/snapshot/command-words';
import { FrozenNodes } from '../../storage/snapshot/frozen-nodes';
import { ChainNodes } from '../../storage/structures/chain-nodes';
import { Listpack, LISTPACK_EMPTY_BYTES } from '../../storage/structures/listpack';
import { writeBulks } from '../../storage/structures/listpack-bulks';
import { valueType, type Steps } from '../../storage/value-type';
import { allocated } from '../redis-memory';
import { List } from './list';

const RPUSH = fixedWord('RPUSH');
const REDIS_NODE_BYTES = 40;
const view = new Bytes();
const node = new Listpack();

export const listType = valueType({
  name: 'list',
  tag: TYPE_LIST,
  events: { letter: 'l', names: ['linsert', 'lpop', 'lpush', 'lrem', 'lset', 'ltrim', 'rpop', 'rpush', 'sortstore'] },
  mayBeEmpty: false,
  cursor: (keyspace) => new List(keyspace),
  rdb: {
    module: null,
    forms: {
      [RDB_LIST]: { layout: '(S)', encoding: ENCODING_LINKED_LIST, decode },
      [RDB_LIST_ZIPLIST]: { layout: 'S', encoding: ENCODING_ZIPLIST, packing: asZiplist(), decode },
      [RDB_LIST_QUICKLIST]: { layout: '(S)', encoding: ENCODING_QUICKLIST, packing: asZiplist(), decode },
      [RDB_LIST_QUICKLIST_2]: { layout: '(LS)', encoding: ENCODING_QUICKLIST, packing: asListpack(), decode },
    },
    formFor: (_encoding, version) => (version < RDB_VERSION ? RDB_LIST_QUICKLIST : RDB_LIST_QUICKLIST_2),
    encode(list, writer) {
      const { nodeCount } = list;
      writer.length(nodeCount);
      for (let i = 0; i < nodeCount; i++) {
        const { u8, base, length } = list.node(i);
        encodeNode(writer, u8, base, base + length);
      }
    },
  },
  writeCommands(list, out) {
    const { keyView, nodeCount } = list;
    for (let i = 0; i < nodeCount; i++) writeElements(out, keyView, list.node(i));
  },
  parts: {
    freeze: (list, { nodes }, source) => (list.nodeCount > nodes ? new FrozenList(source, list.nodeAddresses()) : null),
    encodeHead: (writer, { length }) => writer.length(length),
    encode: (writer, _value, _name, { buffer, start, end }) => encodeNode(writer, buffer, start, end),
    writeCommands: (out, key, _name, listpack) => writeElements(out, key, node.over(listpack)),
    rest: null,
  },
  memoryBytes: (list, samples) => extrapolate(list.nodeCount, samples, (i) => blockBytes(list.node(i).length)),
  digest(list, into) {
    into.mixNumber(TYPE_LIST);
    for (let isThere = list.first(); isThere; isThere = list.next()) into.mix(list.read(view));
  },
  *elements(list, textOf) {
    for (let i = 0, isThere = list.first(); isThere; isThere = list.next()) yield `${i++} ${textOf(list.read(view))}`;
  },
  estimates: {
    slotcache: { part: ({ length }) => blockBytes(length), rest: () => 0 },
    redis: {
      part: ({ encoding, length }) =>
        encoding === ENCODING_LINKED_LIST ? length + 2 : REDIS_NODE_BYTES + allocated(length),
      rest: () => REDIS_NODE_BYTES,
    },
    listpack: null,
  },
});

/** A large list as it was when a walk began. */
class FrozenList extends FrozenNodes {
  private readonly chainNodes = new ChainNodes(this.keyspace.arena);
  private readonly pack = new Listpack();

  protected override bytesOf(node: Address, into: Bytes): Bytes {
    const { u8, base, length } = this.chainNodes.open(node, this.pack);
    return into.set(u8, base, base + length);
  }

  protected override writeNode(out: Output, listpack: Bytes): void {
    this.format.listNode(out, this, listpack);
  }
}

function encodeNode(writer: RdbWriter, u8: Uint8Array, start: number, end: number): void {
  if (writer.version < RDB_VERSION) return writer.string(ziplistOfListpack(u8, start, end));
  writer.length(NODE_PACKED);
  writer.stringAt(u8, start, end);
}

/** Writes the elements of a listpack as RPUSH commands. */
function writeElements(out: Output, key: Bytes, listpack: Listpack): void {
  const { u8, base } = listpack;
  let at = listpack.first();
  for (let left = listpack.count; left > 0;) {
    const count = Math.min(left, ELEMENTS_MAX);
    beginPart(out, RPUSH, key, count);
    writeBulks(out, u8, base, at, count);
    left -= count;
    if (left > 0) for (let i = 0; i < count; i++) at = listpack.next(at);
  }
}

function* decode(into: ValueDecoder<List>, reader: RdbReader, form: number): Steps {
  const list = into.open();
  if (form === RDB_LIST) list.expect(Infinity, Infinity);
  for (let left = form === RDB_LIST_ZIPLIST ? 1 : reader.length(); left > 0; left--) {
    const kind = form === RDB_LIST_QUICKLIST_2 ? reader.length() : NODE_PACKED;
    const bytes = reader.string(into.text);
    if (reader.isFailed) break;
    if (form === RDB_LIST) list.pushTail(bytes);
    else if (form !== RDB_LIST_QUICKLIST_2) appendNode(list, reader, listpackOfZiplist(bytes));
    else if (kind === NODE_PACKED) appendNode(list, reader, bytes);
    else if (kind === NODE_PLAIN) appendNode(list, reader, listpackOf(bytes));
    else reader.fail('a node of a list has an unknown kind');
    if (into.mustPause(reader)) yield;
  }
  if (reader.isFailed || list.length === 0) into.isEmpty = true;
  else list.repack(false);
}

/** Appends a node, unless it has no elements. */
function appendNode(list: List, reader: RdbReader, bytes: Bytes | null): void {
  const count = bytes === null ? NO_LISTPACK : countElements(bytes);
  if (bytes === null || count === NO_LISTPACK) return reader.fail(NOT_PACKED);
  if (count > 0) list.appendNode(bytes, count);
}

function listpackOf(element: Bytes): Bytes {
  const builder = new ListpackBuilder(LISTPACK_EMPTY_BYTES + element.length);
  builder.append(element);
  return builder.finish();
}
