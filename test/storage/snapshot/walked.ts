/**
 * Runs a snapshot walk on a node whose clients change the data that is still to be written.
 *
 * The walk runs in slices, whose length is given as a number of clock checks. Its output is loaded into
 * another keyspace and compared, value by value, with the data at the beginning.
 */
import { expect } from 'vitest';
import { Bytes, Output, Random, type ReadableFile } from '../../../src/base';
import { RdbLoader, type Keyspace } from '../../../src/storage';
import { ValueEncoder } from '../../../src/storage/rdb/encode';
import { RDB_VERSION_PACKED_SETS } from '../../../src/storage/rdb/format';
import { RdbWriter } from '../../../src/storage/rdb/writer';
import { CommandFormat } from '../../../src/storage/snapshot/command-format';
import type { SnapshotFormat } from '../../../src/storage/snapshot/format';
import { RdbFormat } from '../../../src/storage/snapshot/rdb-format';
import { SnapshotWalk } from '../../../src/storage/snapshot/walk';
import { forEachKey } from '../../../src/storage/walk';
import { StandardKeyspace } from '../../../src/values/standard';
import { JournaledNode, type DirectClient } from '../../nodes/server/journaled';
import { BORN_MS } from '../store';

/** Low limits, so that small values count as large. */
const LIMITS = { elements: 4, nodes: 2 };
/** Nodes of three elements, so that a few commands create many nodes. */
const SETTINGS = { 'list-max-listpack-size': '3', 'stream-node-max-entries': '3' };

const CRC_BYTES = 8;

export class Walked {
  readonly subject = new JournaledNode(1, SETTINGS);
  readonly keyspace = this.subject.node.keyspace;
  private readonly client: DirectClient = this.subject.client();
  walk: SnapshotWalk | null = null;
  private readonly chunks: Buffer[] = [];

  /** Runs commands whose words are separated by spaces. */
  say(...lines: readonly string[]): void {
    for (const line of lines) this.client.say(...line.split(' '));
  }

  speak(words: readonly string[]): string {
    return this.client.say(...words);
  }

  beginRdb(): SnapshotWalk {
    const options = { compresses: true, version: RDB_VERSION_PACKED_SETS, aux: [], functions: [] };
    return this.begin(new RdbFormat(this.keyspace, options));
  }

  beginCommands(functions: readonly Uint8Array[] = []): SnapshotWalk {
    return this.begin(new CommandFormat(this.keyspace, functions));
  }

  /** Continues the walk for this number of clock checks. Returns whether it has ended. */
  slice(clockChecks: number): boolean {
    if (this.walk === null) return true;
    let left = clockChecks;
    const isOver = this.walk.run(() => --left <= 0);
    this.chunks.push(this.walk.out.take());
    if (isOver) this.walk = null;
    return isOver;
  }

  /** Continues to the end. Returns everything that the walk has written. */
  finish(): Buffer {
    this.slice(Infinity);
    return Buffer.concat(this.chunks);
  }

  /** Abandons the walk and deletes all keys. */
  clear(): void {
    this.walk?.abandon();
    this.walk = null;
    for (const database of this.keyspace.usedDatabases()) {
      const keys: Bytes[] = [];
      forEachKey(database, (record) => keys.push(new Bytes(this.keyspace.records.key(record, new Bytes()).copy())));
      for (const key of keys) database.delete(key);
    }
    this.keyspace.reclaim(() => false);
  }

  /** Checks that neither the walk nor the data uses memory after all keys are deleted. */
  expectNothingLeft(): void {
    this.clear();
    expect(this.keyspace.arena.usedBytes).toBe(0);
  }

  private begin(format: SnapshotFormat): SnapshotWalk {
    this.chunks.length = 0;
    this.walk = new SnapshotWalk(this.keyspace, format, LIMITS);
    return this.walk;
  }
}

/** Expiry and RDB bytes of each value, by database and key. */
export function valuesOf(keyspace: Keyspace): Record<string, string> {
  const encoder = new ValueEncoder(keyspace);
  const writer = new RdbWriter(new Output());
  writer.version = RDB_VERSION_PACKED_SETS;
  const values: Record<string, string> = {};
  for (const database of keyspace.usedDatabases()) {
    forEachKey(database, (record) => {
      const { records } = keyspace;
      encoder.encode(database, record, writer);
      const value = [encoder.typeOf(record, writer.version), records.expiry(record), writer.out.take().toString('hex')];
      values[`${database.index} ${records.key(record, new Bytes()).toLatin1()}`] = value.join(' ');
    });
  }
  return values;
}

/** Loads an RDB file without its CRC into a new keyspace. */
export function load(rdb: Buffer): Keyspace {
  const bytes = Buffer.concat([rdb, Buffer.alloc(CRC_BYTES)]);
  const file: ReadableFile = {
    size: bytes.length,
    read: (into, start, end, position) => bytes.copy(into, start, position, position + end - start),
    close() {},
  };
  const keyspace = new StandardKeyspace({ random: new Random(7) });
  keyspace.setTime(BORN_MS);
  keyspace.limits['list-max-listpack-size'] = Number(SETTINGS['list-max-listpack-size']);
  new RdbLoader(keyspace, file, { keepsExpired: true }).step(() => false);
  return keyspace;
}
