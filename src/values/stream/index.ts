/** The type of streams. The parts of a large stream are its nodes, each with the id of its first entry as its name. */
import { DEFAULT_LIMITS, ascii, Bytes, type Output } from '../../base';
import type { Keyspace } from '../../storage/keyspace';
import { TREE_ENTRY_BYTES, type ValueSizes } from '../../storage/memory-usage';
import { blockBytes, type Address } from '../../storage/memory/arena';
import { ENCODING_STREAM, TYPE_STREAM } from '../../storage/memory/record-kinds';
import type { ValueDecoder } from '../../storage/rdb/decode';
import {
  RDB_STREAM_LISTPACKS,
  RDB_STREAM_LISTPACKS_2,
  RDB_STREAM_LISTPACKS_3,
  RDB_STREAM_LISTPACKS_4,
  RDB_STREAM_LISTPACKS_5,
} from '../../storage/rdb/format';
import type { RdbReader } from '../../storage/rdb/reader';
import type { FrozenSource } from '../../storage/snapshot/frozen';
import { FrozenNodes } from '../../storage/snapshot/frozen-nodes';
import { valueType, type RdbForm, type Steps } from '../../storage/value-type';
import { allocated } from '../redis-memory';
import { StreamCommands } from './command-streams';
import { StreamDecoder } from './decode-stream';
import { StreamEncoder, streamForm, streamVersion } from './encode-stream';
import { FrozenPending } from './frozen-pending';
import { Stream } from './stream';
import { STREAM_ID_BYTES, StreamId } from './stream-id';
import { StreamNodes } from './stream-nodes';
import { MEMORY_BYTES } from './stream-producers';

/** In Redis, the number of modules comes before that of streams. */
const DIGEST_TYPE = 6;
const NODE_HEAD_BYTES = 25;
const NODE_BYTES_MAX = DEFAULT_LIMITS['stream-node-max-bytes'];
const TREE_BYTES_MIN = 128;
const PENDING_ENTRY_BYTES = 48 + 2 * TREE_ENTRY_BYTES;
/** MEMORY USAGE of Redis counts this much for a node of a radix tree. */
const RADIX_NODE_BYTES = 244;
/** The RESTORE of so many pending entries takes a few milliseconds. */
const RESTORED_PENDING_MAX = 4096;

const view = new Bytes();
const nodeId = new StreamId();
const encoder = new StreamEncoder();
/** These keep views of large buffers, so they must not outlive their load or their keyspace. */
const decoders = new WeakMap<ValueDecoder, StreamDecoder>();
const commandWriters = new WeakMap<Keyspace, StreamCommands>();

export const streamType = valueType({
  name: 'stream',
  tag: TYPE_STREAM,
  events: {
    letter: 't',
    names: [
      'xadd',
      'xdel',
      'xgroup-create',
      'xgroup-createconsumer',
      'xgroup-delconsumer',
      'xgroup-destroy',
      'xgroup-setid',
      'xsetid',
      'xtrim',
    ],
  },
  mayBeEmpty: true,
  cursor: (keyspace) => new Stream(keyspace),
  rdb: {
    module: null,
    forms: {
      [RDB_STREAM_LISTPACKS]: formOf('(SS)LLL(SLL(I8L)(S8(I)))'),
      [RDB_STREAM_LISTPACKS_2]: formOf('(SS)LLLLLLLL(SLLL(I8L)(S8(I)))'),
      [RDB_STREAM_LISTPACKS_3]: formOf('(SS)LLLLLLLL(SLLL(I8L)(S88(I)))'),
      [RDB_STREAM_LISTPACKS_4]: formOf('(SS)LLLLLLLL(SLLL(I8L)(S88(I)))LL(S(SLL))LL'),
      [RDB_STREAM_LISTPACKS_5]: formOf('(SS)LLLLLLLL(SLLL(I8L)(S88(I))(I))LL(S(SLL))LL'),
    },
    formFor: (_encoding, version) => streamForm(version),
    versionFor: streamVersion,
    encode: (stream, writer) => encoder.encode(stream, writer),
  },
  writeCommands: (stream, out, keyspace) => commandsOf(keyspace).whole(out, stream.keyView, stream),
  writeNotes: (stream, out, keyspace) => commandsOf(keyspace).notes(out, stream.keyView, stream),
  parts: {
    freeze(stream, { nodes, streamNodes = nodes, pendingEntries = RESTORED_PENDING_MAX }, source) {
      const hasManyPending = stream.pendingCount > pendingEntries;
      return hasManyPending || stream.nodeCount > streamNodes ? new FrozenStream(source, stream, hasManyPending) : null;
    },
    encodeHead: (writer, { length }) => writer.length(length),
    encode: (writer, _value, id, listpack) => encoder.writeNode(id, listpack, writer),
    writeCommands: (out, key, id, listpack, _number, keyspace) =>
      commandsOf(keyspace).entries(out, key, nodeId.readName(id.buffer, id.start), listpack),
    rest: {
      writeHead: (stream, out, key, keyspace, value) =>
        commandsOf(keyspace).head(
          out,
          key,
          stream,
          value instanceof FrozenStream && value.hasManyPending ? value.head : null,
        ),
      encode: (stream, writer, value) =>
        encoder.writeRest(stream, writer, value instanceof FrozenStream ? value.rest : null),
      writeCommands: (stream, out, key, keyspace) => commandsOf(keyspace).rest(out, key, stream),
    },
  },
  memoryBytes(stream) {
    let bytes = stream.allocatedBytes + Math.max(TREE_BYTES_MIN, stream.nodeCount * TREE_ENTRY_BYTES);
    const { groups } = stream;
    for (const group of stream.groupAddresses())
      bytes +=
        groups.pendingOfGroup(group) * PENDING_ENTRY_BYTES + groups.pending.order.count(group) * TREE_ENTRY_BYTES;
    return bytes + stream.producers.counter(stream.ledger, MEMORY_BYTES);
  },
  digest(stream, into) {
    into.mixNumber(DIGEST_TYPE);
    for (const walk = stream.range(new StreamId(), StreamId.max(), false); walk.next();) {
      into.mix(ascii(walk.id.toString().replace('-', '.')));
      for (let left = walk.fieldCount; left > 0; left--) {
        into.mix(walk.name(view));
        into.mix(walk.value(view));
      }
    }
  },
  elements,
  estimates: {
    slotcache: { part: ({ length }) => blockBytes(NODE_HEAD_BYTES + length), rest: restBytes },
    redis: { part: ({ length }) => allocated(length), rest: redisRestBytes },
    listpack: null,
  },
});

function formOf(layout: string): RdbForm<Stream> {
  return { layout, encoding: ENCODING_STREAM, decode };
}

function decode(into: ValueDecoder<Stream>, reader: RdbReader, form: number): Steps {
  if (!decoders.has(into)) decoders.set(into, new StreamDecoder(into));
  return decoders.get(into)!.decode(into.open(), form, reader);
}

function commandsOf(keyspace: Keyspace): StreamCommands {
  if (!commandWriters.has(keyspace)) commandWriters.set(keyspace, new StreamCommands(keyspace.arena));
  return commandWriters.get(keyspace)!;
}

/** Producers, and the times and counters of groups, are left out: Redis does not keep them equal even on a replica. */
function* elements(stream: Stream, textOf: (bytes: Bytes) => string): Iterable<string> {
  const { groups } = stream;
  yield `last ${String(stream.lastId(new StreamId()))}`;
  for (const walk = stream.range(new StreamId(), StreamId.max(), false); walk.next();) {
    let entry = `entry ${String(walk.id)} `;
    for (let left = walk.fieldCount; left > 0; left--) entry += textOf(walk.name(view)) + textOf(walk.value(view));
    yield entry;
  }
  for (const group of stream.groupAddresses()) {
    const name = textOf(groups.name(group, view));
    yield `group ${name}${String(groups.lastId(group, new StreamId()))}`;
    for (const entry of groups.released(group)) yield `released ${name}${String(groups.pending.id(entry, nodeId))}`;
    for (const consumer of groups.consumerAddresses(group)) {
      const owner = textOf(groups.consumerName(consumer, view));
      for (const walk = groups.pendingOfConsumerFrom(consumer, new StreamId()); walk.next();)
        yield `pending ${name}${owner}${String(walk.id)}`;
    }
  }
}

/** Counts the root, the tree of nodes, the pending entries, and the room in the last node, which grows by doubling. */
function restBytes({ length, parts, pending }: ValueSizes): number {
  const room = parts === 0 ? 0 : Math.max(170, Math.min(Math.round(length / 3), NODE_BYTES_MAX - length));
  return 104 + Math.max(TREE_BYTES_MIN, parts * TREE_ENTRY_BYTES) + PENDING_ENTRY_BYTES * pending + room;
}

/**
 * The last node has room for a full one. A pending entry is in the radix trees of its group and of its consumer, each
 * of which has a node for it and one for its millisecond.
 */
function redisRestBytes({ consumers, groups, length, parts, pending, pendingTimes }: ValueSizes): number {
  const room = parts === 0 ? 0 : Math.max(0, NODE_BYTES_MAX - allocated(length));
  const radixNodes = Math.max(1, 2 * parts) + groups + consumers + 2 * (pending + pendingTimes);
  return 80 + room + radixNodes * RADIX_NODE_BYTES + 40 * (groups + consumers) + 56 * pending;
}

/**
 * A large stream as it was when a walk began (see frozen-nodes.ts). Each node has the id of its
 * first entry and a listpack. After the nodes comes the rest: the ids and counts of the stream, and its
 * groups.
 *
 * What precedes and follows the nodes is encoded at freezing, except for the pending entries (frozen-pending.ts).
 */
class FrozenStream extends FrozenNodes {
  readonly head: FrozenPending;
  readonly rest: FrozenPending;
  private readonly streamNodes: StreamNodes;
  private readonly id = new StreamId();
  private readonly listpack = new Bytes();

  /** `stream` must point at the record. */
  constructor(
    source: FrozenSource,
    stream: Stream,
    readonly hasManyPending: boolean,
  ) {
    super(source, stream.nodeAddresses());
    this.streamNodes = new StreamNodes(this.keyspace.arena);
    this.head = new FrozenPending(stream.groups.pending);
    this.rest = new FrozenPending(stream.groups.pending);
    this.format.streamHead?.(this.head.text, this, stream);
    this.format.streamRest(this.rest.text, this, stream);
  }

  override get asideBytes(): number {
    return super.asideBytes + this.head.bytes + this.rest.bytes;
  }

  override memberChanging(entry: Address): void {
    this.head.entryChanging(entry);
    this.rest.entryChanging(entry);
  }

  override release(): void {
    super.release();
    this.head.release();
    this.rest.release();
  }

  protected override writeRest(out: Output, isTimeUp: () => boolean): boolean {
    return this.head.writeTo(out, isTimeUp) && super.writeRest(out, isTimeUp) && this.rest.writeTo(out, isTimeUp);
  }

  /** Returns the listpack together with the id, which is stored directly before it. */
  protected override bytesOf(node: Address, into: Bytes): Bytes {
    const { buffer, start, end } = this.streamNodes.bytes(node, into);
    return into.set(buffer, start - STREAM_ID_BYTES, end);
  }

  protected override writeNode(out: Output, { buffer, start, end }: Bytes): void {
    const id = this.id.readName(buffer, start);
    this.format.streamNode(out, this, id, this.listpack.set(buffer, start + STREAM_ID_BYTES, end));
  }
}
