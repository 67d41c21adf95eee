/**
 * StreamCommands: writes streams as commands that every Redis 7 can run, unless they use features of Redis 8.
 *
 * Each entry is an XADD, followed by one XSETID. An empty stream is created by an XADD that keeps no entry.
 *
 * XCLAIM, which Redis writes for pending entries, cannot express those that the stream no longer contains, nor when
 * consumers were seen. So a stream with groups begins as the RESTORE of a stream that has these groups and no entries.
 * Redis 7.0 refuses a payload with the times at which consumers were last active, so these follow as notes.
 * Idempotent producers and released entries are in that payload too, which then has the version that they need.
 *
 * One RESTORE of millions of pending entries would block the receiver for seconds. So if there are many, they follow the
 * payload one by one, while the stream is still empty: each is added as an entry, claimed, and trimmed away. On a server
 * that ignores notes, their consumers then count as seen just now.
 */
import { Bytes, isFailpointOn, Output } from '../../base';
import { writeCommand } from '../../resp';
import { CONSUMER_ACTIVE, CONSUMER_SEEN, noteOf } from '../../storage/notes';
import { RDB_VERSION } from '../../storage/rdb/format';
import { sealPayload } from '../../storage/rdb/payload';
import { RdbWriter } from '../../storage/rdb/writer';
import type { Address, Arena } from '../../storage/memory/arena';
import { fixedWord } from '../../storage/journal';
import type { Stream } from './stream';
import { StreamEncoder, streamForm, streamVersion } from './encode-stream';
import { PLAIN_DELIVERIES_MAX, widenDeliveries } from './deliveries';
import { listOfGroup, writePendingList, type FrozenPending } from './frozen-pending';
import type { StreamGroups } from './stream-groups';
import { StreamId } from './stream-id';
import { StreamNode } from './stream-node';
import { beginCommand, beginPart, writeText, writeNumber } from '../../storage/snapshot/command-words';

export const XADD = fixedWord('XADD');
export const XSETID = fixedWord('XSETID');
const ENTRIESADDED = fixedWord('ENTRIESADDED');
export const MAXDELETEDID = fixedWord('MAXDELETEDID');
/** Arguments of an XADD that creates the stream but keeps no entry. */
const DISCARDED_ENTRY = ['MAXLEN', '0', '0-1', 'x', 'y'].map(fixedWord);
export const XCLAIM = fixedWord('XCLAIM');
export const XTRIM = fixedWord('XTRIM');
const MAXLEN = fixedWord('MAXLEN');
export const TIME = fixedWord('TIME');
export const RETRYCOUNT = fixedWord('RETRYCOUNT');
export const FORCE = fixedWord('FORCE');
export const JUSTID = fixedWord('JUSTID');
const ZERO = fixedWord('0');
/** A note is a string on the V8 heap, here and where it is read. Longer names get none. */
const NOTED_NAMES_BYTES_MAX = 1024 * 1024;

export class StreamCommands {
  private readonly node: StreamNode;
  private readonly id = new StreamId();
  private readonly encoder = new StreamEncoder();
  private readonly writer = new RdbWriter(new Output());
  private readonly text = new Bytes();

  constructor(arena: Arena) {
    this.node = new StreamNode(arena);
  }

  /** Writes the stream that the cursor points at. */
  whole(out: Output, key: Bytes, stream: Stream): void {
    this.head(out, key, stream);
    stream.eachNode((id, listpack) => this.entries(out, key, id, listpack));
    if (stream.length === 0 && !hasHead(stream)) {
      beginCommand(out, 2 + DISCARDED_ENTRY.length, XADD);
      writeText(out, key);
      for (const word of DISCARDED_ENTRY) out.constant(word);
    }
    this.rest(out, key, stream);
  }

  /** Writes the groups and producers, which come before the entries. With `frozen`, the pending entries are claimed. */
  head(out: Output, key: Bytes, stream: Stream, frozen: FrozenPending | null = null): void {
    const { writer } = this;
    if (!hasHead(stream)) return;
    writer.version = streamVersion(stream, RDB_VERSION);
    const form = streamForm(writer.version);
    writer.byte(form);
    const areClaimed = frozen !== null;
    this.encoder.encodeWithoutEntries(stream, writer, areClaimed ? 'released' : 'all');
    writeCommand(out, ['RESTORE', key.copy(), 0, sealPayload(writer.out, form, writer.version)]);
    for (const group of areClaimed ? stream.groupAddresses() : []) {
      const list = listOfGroup(stream.groups, group, (to, entry, id) => this.claim(to, key, stream.groups, entry, id));
      writePendingList(out, list, frozen);
    }
    this.notes(out, key, stream, areClaimed);
    if (isFailpointOn('stream-pending-dropped')) this.dropDeleted(out, key, stream);
  }

  /** Writes when consumers were last active. Without a note, that is when they were last seen. A claim changes both times. */
  notes(out: Output, key: Bytes, stream: Stream, areClaimed = false): void {
    const { groups } = stream;
    const hex = (bytes: Bytes): string => Buffer.from(bytes.copy()).toString('hex');
    for (const group of stream.groupAddresses()) {
      for (const consumer of groups.consumerAddresses(group)) {
        if (!areClaimed && groups.active(consumer) === groups.seen(consumer)) continue;
        const namesBytes =
          key.length + groups.name(group, this.text).length + groups.consumerName(consumer, this.text).length;
        if (namesBytes > NOTED_NAMES_BYTES_MAX) continue;
        const names = [hex(key), hex(groups.name(group, this.text)), hex(groups.consumerName(consumer, this.text))];
        writeCommand(out, noteOf(CONSUMER_ACTIVE, `${names.join(' ')} ${groups.active(consumer)}`));
        if (areClaimed) writeCommand(out, noteOf(CONSUMER_SEEN, `${names.join(' ')} ${groups.seen(consumer)}`));
      }
    }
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

  /** Writes the ids and counts, which come after the entries. */
  rest(out: Output, key: Bytes, stream: Stream): void {
    const { id } = this;
    beginCommand(out, 7, XSETID);
    writeText(out, key);
    this.writeId(out, stream.lastId(id));
    out.constant(ENTRIESADDED);
    writeNumber(out, stream.entriesAdded);
    out.constant(MAXDELETEDID);
    this.writeId(out, stream.maxDeletedId(id));
  }

  /** Makes an entry pending in a stream that is empty before and afterwards. */
  private claim(out: Output, key: Bytes, groups: StreamGroups, entry: Address, id: StreamId): void {
    const { pending } = groups;
    if (pending.consumer(entry) === 0) return;
    beginPart(out, XADD, key, 3);
    this.writeId(out, id);
    out.constant(ZERO);
    out.constant(ZERO);

    beginPart(out, XCLAIM, key, 10);
    writeText(out, groups.name(pending.group(entry), this.text));
    writeText(out, groups.consumerName(pending.consumer(entry), this.text));
    out.constant(ZERO);
    this.writeId(out, id);
    out.constant(TIME);
    writeNumber(out, pending.delivered(entry));
    out.constant(RETRYCOUNT);
    const deliveries = pending.deliveries(entry);
    if (deliveries <= PLAIN_DELIVERIES_MAX) writeNumber(out, deliveries);
    else writeText(out, Bytes.of(String(widenDeliveries(deliveries))));
    out.constant(FORCE);
    out.constant(JUSTID);

    beginPart(out, XTRIM, key, 2);
    out.constant(MAXLEN);
    out.constant(ZERO);
    beginPart(out, XSETID, key, 1);
    out.constant(ZERO);
  }

  private dropDeleted(out: Output, key: Bytes, stream: Stream): void {
    const { groups } = stream;
    for (const group of stream.groupAddresses())
      for (const walk = groups.pendingFrom(group, new StreamId()); walk.next();)
        if (!stream.has(walk.id))
          writeCommand(out, ['XACK', key.copy(), groups.name(group, this.text).copy(), String(walk.id)]);
  }

  private writeId(out: Output, id: StreamId): void {
    writeText(out, id.text(this.text));
  }
}

function hasHead(stream: Stream): boolean {
  return stream.groupCount > 0 || stream.ledger !== 0;
}
