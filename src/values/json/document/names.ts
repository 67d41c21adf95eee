/**
 * Names: finds the members of a large object.
 *
 * An object with many members has a table from the keyed hash of each name to the piece that contains it. So a member can
 * move inside its leaf without a change of the table. An object without a table is searched piece by piece.
 *
 * Invariant: a table is empty, or has one entry for each member. If there is no memory to update it, it is dropped.
 */
import { Bytes, CacheError } from '../../../base';
import type { Keyspace } from '../../../storage/keyspace';
import type { Address } from '../../../storage/memory/arena';
import { HASH_LIMIT, Tables, type NameMatcher } from '../../../storage/tables/tables';
import { isNameAt } from '../text/strings';
import { OPEN_OBJECT, stringEnd } from '../text/syntax';
import { BRANCH, CHILDREN, COUNT, LARGE, readStart, TABLE, TABLE_COUNT, TOP, wordAt, type Nodes } from './nodes';

export class Names implements NameMatcher {
  /** The offset in its piece of the member that was found. */
  foundAt = 0;
  private readonly tables: Tables;
  private readonly name = new Bytes();
  /** The piece whose entries are being removed, or 0. */
  private leaving: Address = 0;

  constructor(
    private readonly keyspace: Keyspace,
    private readonly nodes: Nodes,
  ) {
    this.tables = new Tables(keyspace.arena, this);
  }

  /** Returns the piece that has the member with this escaped name, or 0. */
  find(object: Address, name: Bytes): Address {
    if (!this.hasTable(object)) return this.search(this.nodes.get(object, TOP), name);
    const hash = this.keyspace.hash.of(name.buffer, name.start, name.end);
    return this.tables.find(this.nodes.u32(object), wordAt(object) + TABLE, hash, name);
  }

  hasKey(piece: Address, name: Bytes): boolean {
    if (this.leaving !== 0) return piece === this.leaving;
    const { nodes } = this;
    const u8 = nodes.u8(piece);
    const text = nodes.textAt(piece);
    this.foundAt = 0;
    if (nodes.kind(piece) === LARGE) return isNameAt(u8, text, name);
    const starts = nodes.startsAt(piece);
    const count = nodes.get(piece, COUNT);
    for (let i = 0; i < count; i++) {
      const offset = readStart(u8, starts, i);
      if (!isNameAt(u8, text + offset, name)) continue;
      this.foundAt = offset;
      return true;
    }
    return false;
  }

  /** Gives a value a table if it is an object with more than `searchedMax` members. */
  indexIfLong(value: Address, searchedMax: number): void {
    const { nodes } = this;
    if (this.hasTable(value) || nodes.opener(value) !== OPEN_OBJECT || nodes.length(value) <= searchedMax) return;
    try {
      this.insertAll(value, nodes.get(value, TOP));
    } catch (error) {
      this.giveUp(value, error);
    }
  }

  /** Enters the items of a piece from `first` on, if its owner has a table. */
  add(owner: Address, piece: Address, first: number): void {
    if (!this.hasTable(owner)) return;
    try {
      this.insert(owner, piece, first);
    } catch (error) {
      this.giveUp(owner, error);
    }
  }

  /** Removes the entries for `count` items of a piece, which must still have them. */
  remove(owner: Address, piece: Address, first: number, count: number): void {
    if (!this.hasTable(owner)) return;
    const words = this.nodes.u32(owner);
    this.leaving = piece;
    try {
      for (let i = first; i < first + count; i++) {
        this.tables.find(words, wordAt(owner) + TABLE, this.hashOf(piece, i), this.name);
        this.tables.removeFound(words, wordAt(owner) + TABLE);
      }
    } catch (error) {
      this.giveUp(owner, error);
    } finally {
      this.leaving = 0;
    }
  }

  /** Points the entries of a piece at its new address. */
  moved(owner: Address, old: Address, piece: Address): void {
    if (!this.hasTable(owner)) return;
    this.leaving = old;
    for (let i = 0; i < this.nodes.get(piece, COUNT); i++) {
      this.tables.find(this.nodes.u32(owner), wordAt(owner) + TABLE, this.hashOf(piece, i), this.name);
      this.tables.replaceFound(piece);
    }
    this.leaving = 0;
  }

  /** Moves the table of a value out of evacuated segments. */
  relocate(value: Address): void {
    const { nodes, tables } = this;
    for (let hash = 0; hash < HASH_LIMIT && this.hasTable(value);)
      hash = tables.pageEnd(tables.relocate(nodes.u32(value), wordAt(value) + TABLE, hash), hash);
  }

  drop(value: Address): void {
    this.tables.drop(this.nodes.u32(value), wordAt(value) + TABLE);
  }

  /** Frees a table in steps, of which the first has `from` 0. Returns where to continue, or 0 at the end. */
  dismantle(value: Address, from: number, isTimeUp: () => boolean): number {
    return this.tables.dismantle(this.nodes.u32(value), wordAt(value) + TABLE, from, null, isTimeUp) % HASH_LIMIT;
  }

  private hasTable(value: Address): boolean {
    return this.nodes.get(value, TABLE_COUNT) > 0;
  }

  private search(node: Address, name: Bytes): Address {
    const { nodes } = this;
    if (nodes.kind(node) !== BRANCH) return this.hasKey(node, name) ? node : 0;
    for (let i = 0; i < nodes.get(node, CHILDREN); i++) {
      const piece = this.search(nodes.child(node, i), name);
      if (piece !== 0) return piece;
    }
    return 0;
  }

  private insertAll(object: Address, node: Address): void {
    if (this.nodes.kind(node) !== BRANCH) return this.insert(object, node, 0);
    for (const child of this.nodes.children(node)) this.insertAll(object, child);
  }

  private insert(object: Address, piece: Address, first: number): void {
    const { nodes, tables } = this;
    const words = nodes.u32(object);
    const table = wordAt(object) + TABLE;
    for (let i = first; i < nodes.get(piece, COUNT); i++) {
      tables.insert(words, table, this.hashOf(piece, i), piece);
      if (tables.count(words, table) === 1) tables.reserve(words, table, nodes.length(object));
    }
  }

  private hashOf(piece: Address, index: number): number {
    const u8 = this.nodes.u8(piece);
    const start = this.nodes.textAt(piece) + this.nodes.itemStart(piece, index);
    return this.keyspace.hash.of(u8, start + 1, stringEnd(u8, start, u8.length) - 1);
  }

  private giveUp(object: Address, error: unknown): void {
    if (!(error instanceof CacheError && error.code === 'OUT_OF_MEMORY')) throw error;
    this.drop(object);
  }
}
