/**
 * StreamCommands: writes streams as commands, in the same way as Redis rewrites its append-only file.
 *
 * Each entry is an XADD, followed by one XSETID. Each group is an XGROUP CREATE, with an XCLAIM for each
 * pending entry and an XGROUP CREATECONSUMER for each consumer without pending entries. An empty stream is
 * created by an XADD that keeps no entry.
 *
 * As with Redis, commands cannot express everything. Lost are the times when consumers were last seen, and
 * pending entries that the stream no longer contains. An RDB file has all of this, and a rewrite writes an
 * RDB file unless `aof-use-rdb-preamble` is no.
 */
import { Bytes, type Output } from '../../base';
import type { Address, Arena } from '../../storage/memory/arena';
import { fixedWord } from '../../storage/journal';
import type { Stream } from './stream';
import type { StreamGroups } from './stream-groups';
import { StreamId } from './stream-id';
import { StreamNode } from './stream-node';
import { beginCommand, writeText, writeNumber } from '../../storage/snapshot/command-words';

const XADD = fixedWord('XADD');
const XSETID = fixedWord('XSETID');
const XGROUP = fixedWord('XGROUP');
const XCLAIM = fixedWord('XCLAIM');
const CREATE = fixedWord('CREATE');
const CREATECONSUMER = fixedWord('CREATECONSUMER');
const ENTRIESADDED = fixedWord('ENTRIESADDED');
const ENTRIESREAD = fixedWord('ENTRIESREAD');
const MAXDELETEDID = fixedWord('MAXDELETEDID');
const TIME = fixedWord('TIME');
const RETRYCOUNT = fixedWord('RETRYCOUNT');
const JUSTID = fixedWord('JUSTID');
const FORCE = fixedWord('FORCE');
/** The minimum idle time of XCLAIM: claims every entry. */
const NO_IDLE = fixedWord('0');
/** Arguments of an XADD that creates the stream but keeps no entry. */
const DISCARDED_ENTRY = ['MAXLEN', '0', '0-1', 'x', 'y'].map(fixedWord);

const SMALLEST = new StreamId();

export class StreamCommands {
  private readonly node: StreamNode;
  private readonly id = new StreamId();
  private readonly group = new Bytes();
  private readonly consumer = new Bytes();
  private readonly text = new Bytes();

  constructor(arena: Arena) {
    this.node = new StreamNode(arena);
  }

  /** Writes the stream that the cursor points at. */
  whole(out: Output, key: Bytes, stream: Stream): void {
    stream.eachNode((id, listpack) => this.entries(out, key, id, listpack));
    if (stream.length === 0) {
      beginCommand(out, 2 + DISCARDED_ENTRY.length, XADD);
      writeText(out, key);
      for (const word of DISCARDED_ENTRY) out.constant(word);
    }
    this.rest(out, key, stream);
  }

  /** Writes the entries of a node. */
  entries(out: Output, key: Bytes, id: StreamId, listpack: Bytes): void {
    const { node, text } = this;
    node.openBytes(id, listpack);
    while (node.next()) {
      if (node.isDeleted) continue;
      const { fieldCount } = node;
      beginCommand(out, 3 + 2 * fieldCount, XADD);
      writeText(out, key);
      this.writeId(out, node.id);
      for (let i = 0; i < fieldCount; i++) {
        writeText(out, node.name(text));
        writeText(out, node.value(text));
      }
    }
  }

  /** Writes everything except the entries. */
  rest(out: Output, key: Bytes, stream: Stream): void {
    const { id } = this;
    beginCommand(out, 7, XSETID);
    writeText(out, key);
    this.writeId(out, stream.lastId(id));
    out.constant(ENTRIESADDED);
    writeNumber(out, stream.entriesAdded);
    out.constant(MAXDELETEDID);
    this.writeId(out, stream.maxDeletedId(id));
    for (const group of stream.allGroups()) this.writeGroup(out, key, stream.groups, group);
  }

  private writeGroup(out: Output, key: Bytes, groups: StreamGroups, group: Address): void {
    groups.name(group, this.group);
    beginCommand(out, 7, XGROUP);
    out.constant(CREATE);
    writeText(out, key);
    writeText(out, this.group);
    this.writeId(out, groups.lastId(group, this.id));
    out.constant(ENTRIESREAD);
    writeNumber(out, groups.entriesRead(group));
    for (const consumer of groups.consumersOf(group)) this.writeConsumer(out, key, groups, consumer);
  }

  /** Writes a consumer of the group whose name is in `this.group`. */
  private writeConsumer(out: Output, key: Bytes, groups: StreamGroups, consumer: Address): void {
    const { pending } = groups;
    groups.consumerName(consumer, this.consumer);
    if (groups.pendingOfConsumer(consumer) === 0) {
      beginCommand(out, 5, XGROUP);
      out.constant(CREATECONSUMER);
      this.writeNames(out, key);
      return;
    }
    for (const walk = groups.pendingOfConsumerFrom(consumer, SMALLEST); walk.next();) {
      beginCommand(out, 12, XCLAIM);
      this.writeNames(out, key);
      out.constant(NO_IDLE);
      this.writeId(out, walk.id);
      out.constant(TIME);
      writeNumber(out, pending.delivered(walk.entry));
      out.constant(RETRYCOUNT);
      writeNumber(out, pending.deliveries(walk.entry));
      out.constant(JUSTID);
      out.constant(FORCE);
    }
  }

  private writeNames(out: Output, key: Bytes): void {
    writeText(out, key);
    writeText(out, this.group);
    writeText(out, this.consumer);
  }

  private writeId(out: Output, id: StreamId): void {
    writeText(out, id.text(this.text));
  }
}
