/**
 * SortedRoots: large sorted sets (OBJECT ENCODING: "skiplist"). Each member is a block with its score and name. A table
 * finds it by name, and a counted tree finds it by order.
 *
 * A root contains the words of the table, followed by those of the tree. Both point at the same blocks. All functions
 * take the address of the root; this class knows nothing about keys. The score is stored in the block and also in the
 * leaf of the tree. So a lookup by name does not need the tree, and a search by score does not need the blocks.
 */
import { Bytes, type Random } from '../../base';
import type { Keyspace } from '../../storage/keyspace';
import { SEGMENT_MASK, SEGMENT_SHIFT, type Address, type Arena } from '../../storage/memory/arena';
import type { ReclaimJob } from '../../storage/memory/reclaimer';
import { MemberRecoding } from '../../storage/structures/member-recoding';
import { Members } from '../../storage/structures/members';
import { OrderedTree } from '../../storage/structures/ordered-tree';
import { TreeCursor } from '../../storage/structures/tree-cursor';
import { TREE_WORDS } from '../../storage/structures/tree-path';
import type { KeyHash } from '../../storage/tables/key-hash';
import type { MemberLookahead } from '../../storage/tables/lookahead';
import { HASH_LIMIT, TABLE_WORDS, Tables } from '../../storage/tables/tables';

const ROOT_WORDS = TABLE_WORDS + TREE_WORDS;
export const SORTED_ROOT_BYTES = ROOT_WORDS * 4;
/** The score, before the name of a member. */
export const SCORE_BYTES = 8;

export class SortedRoots {
  readonly recoding: MemberRecoding;
  private readonly arena: Arena;
  private readonly hashes: KeyHash;
  private readonly lookahead: MemberLookahead;
  private readonly members: Members;
  private readonly tables: Tables;
  private readonly tree: OrderedTree;
  private readonly cursor: TreeCursor;
  private readonly scratch = new Bytes();
  /** The hash of the last name that was looked up. */
  hash = 0;

  constructor(keyspace: Keyspace) {
    this.arena = keyspace.arena;
    this.hashes = keyspace.hash;
    this.lookahead = keyspace.memberLookahead;
    this.members = new Members(this.arena, SCORE_BYTES, 'none');
    this.tables = new Tables(this.arena, this.members);
    this.tree = new OrderedTree(this.arena, this.members);
    this.cursor = this.makeCursor();
    this.recoding = new MemberRecoding(this.tables, this.members, (words, at, name, made) => {
      this.tree.replaceMember(words, at + TABLE_WORDS, this.members.score(made), name, made);
    });
  }

  /** Creates a root without members. */
  create(): Address {
    const root = this.arena.allocate(SORTED_ROOT_BYTES);
    const at = this.at(root);
    this.words(root).fill(0, at, at + ROOT_WORDS);
    return root;
  }

  /** Number of members. */
  count(root: Address): number {
    return this.tables.count(this.words(root), this.at(root));
  }

  /** Points `into` at a member's name. */
  name(member: Address, into: Bytes): Bytes {
    return this.members.key(member, into);
  }

  score(member: Address): number {
    return this.members.score(member);
  }

  // ── by name ─────────────────────────────────────────────────────────────────────────────────────────────────

  /** The member with this name, or 0. */
  find(root: Address, name: Bytes): Address {
    const words = this.words(root);
    const at = this.at(root);
    this.hash = this.lookahead.hashOf(name, words, at);
    return this.tables.find(words, at, this.hash, name);
  }

  /**
   * Adds a member whose name was just looked up and not found. If it throws OUT_OF_MEMORY, the member was not added.
   */
  insertMissing(root: Address, name: Bytes, score: number): void {
    const { members, tables, hash } = this;
    const words = this.words(root);
    const at = this.at(root);
    const member = members.create(name, 0);
    members.setScore(member, score);
    try {
      tables.insert(words, at, hash, member);
      this.tree.insert(words, at + TABLE_WORDS, score, member);
    } catch (error) {
      if (tables.find(words, at, hash, name) !== 0) tables.removeFound(words, at);
      members.free(member);
      throw error;
    }
  }

  /** Adds a new member. */
  insert(root: Address, name: Bytes, score: number): void {
    this.hash = this.hashes.of(name.buffer, name.start, name.end);
    this.insertMissing(root, name, score);
  }

  /** Takes over the block of a new member that comes after all others. If it throws OUT_OF_MEMORY, it has not. */
  append(root: Address, member: Address, hash: number, score: number): void {
    const { members, tables } = this;
    const words = this.words(root);
    const at = this.at(root);
    members.setScore(member, score);
    tables.insert(words, at, hash, member);
    try {
      this.tree.append(words, at + TABLE_WORDS, score, member);
    } catch (error) {
      tables.find(words, at, hash, members.key(member, this.scratch));
      tables.removeFound(words, at);
      throw error;
    }
  }

  /** Prepares a root with one member for `count` members. */
  reserve(root: Address, count: number): void {
    this.tables.reserve(this.words(root), this.at(root), count);
  }

  setScore(root: Address, member: Address, score: number): void {
    const name = this.members.key(member, this.scratch);
    this.tree.move(this.words(root), this.at(root) + TABLE_WORDS, this.members.score(member), name, score, member);
    this.members.setScore(member, score);
  }

  /** Removes the member that `find` just found. */
  removeFound(root: Address, member: Address): void {
    const name = this.members.key(member, this.scratch);
    const words = this.words(root);
    const at = this.at(root);
    this.tree.remove(words, at + TABLE_WORDS, this.members.score(member), name);
    this.tables.removeFound(words, at);
    this.members.free(member);
  }

  // ── in order ────────────────────────────────────────────────────────────────────────────────────────────────

  /** Creates a cursor for walks over any root. */
  makeCursor(): TreeCursor {
    return new TreeCursor(this.tree);
  }

  rankOf(root: Address, member: Address): number {
    const name = this.members.key(member, this.scratch);
    return this.tree.rankOf(this.words(root), this.at(root) + TABLE_WORDS, this.members.score(member), name);
  }

  /** Moves a cursor to the member with this rank, 0 … count − 1. */
  seek(root: Address, rank: number, cursor: TreeCursor): void {
    this.tree.seekRank(this.words(root), this.at(root) + TABLE_WORDS, rank, cursor);
  }

  /** Moves a cursor to the first member with at least this score. Returns whether there is one. */
  seekScore(root: Address, score: number, cursor: TreeCursor): boolean {
    this.tree.seek(this.words(root), this.at(root) + TABLE_WORDS, score, null, false, cursor);
    return cursor.isAtElement;
  }

  /** Moves a cursor to the first member at or after the position of (score, name). */
  seekMember(root: Address, score: number, name: Bytes, cursor: TreeCursor): void {
    this.tree.seek(this.words(root), this.at(root) + TABLE_WORDS, score, name, false, cursor);
  }

  /** Moves a cursor to the position after the last member. */
  seekEnd(root: Address, cursor: TreeCursor): void {
    this.tree.seek(this.words(root), this.at(root) + TABLE_WORDS, Infinity, null, true, cursor);
  }

  /** The number of members with a score below this one, or up to and including it if `isAfter`. */
  countBelow(root: Address, score: number, isAfter: boolean): number {
    return this.tree.seek(this.words(root), this.at(root) + TABLE_WORDS, score, null, isAfter, this.cursor);
  }

  /**
   * The number of members with a name before this one, or up to and including it if `isAfter`. The root must not
   * be empty. If the scores are not all equal, the names are not ordered, and the result is meaningless.
   */
  countBelowName(root: Address, name: Bytes, isAfter: boolean): number {
    const { tree, cursor } = this;
    const words = this.words(root);
    const at = this.at(root) + TABLE_WORDS;
    tree.seekFirst(words, at, cursor);
    return tree.seek(words, at, cursor.score, name, isAfter, cursor);
  }

  /** The hash of the member with this rank, 0 … count − 1. */
  hashAtRank(root: Address, rank: number): number {
    this.seek(root, rank, this.cursor);
    const { buffer, start, end } = this.members.key(this.cursor.member, this.scratch);
    return this.hashes.of(buffer, start, end);
  }

  removeAtRank(root: Address, rank: number): void {
    const words = this.words(root);
    const at = this.at(root);
    const member = this.tree.removeAtRank(words, at + TABLE_WORDS, rank);
    this.find(root, this.members.key(member, this.scratch));
    this.tables.removeFound(words, at);
    this.members.free(member);
  }

  // ── in order of hash ────────────────────────────────────────────────────────────────────────────────────────

  /** A random member of a root that is not empty. All members are equally likely. */
  random(root: Address, random: Random): Address {
    return this.tables.random(this.words(root), this.at(root), random);
  }

  /** `Tables.collectHash` for the members of a root. */
  collectHash(root: Address, hash: number, members: Address[]): number {
    return this.tables.collectHash(this.words(root), this.at(root), hash, members);
  }

  /** `Tables.scan` for the members of a root. */
  scan(root: Address, cursor: number, count: number, visit: (member: Address) => void): number {
    return this.tables.scan(this.words(root), this.at(root), cursor, count, visit);
  }

  // ── as a whole ──────────────────────────────────────────────────────────────────────────────────────────────

  /** See `Collection.relocate`. The hashes of the table come first, and the ranks of the tree follow them. */
  relocate(root: Address, position: number): number {
    const { members, tables } = this;
    const words = this.words(root);
    const at = this.at(root);
    if (position < HASH_LIMIT) return tables.pageEnd(tables.relocate(words, at, position), position);
    const move = (member: Address): Address => {
      const name = members.key(member, this.scratch);
      tables.find(words, at, this.hashes.of(name.buffer, name.start, name.end), name);
      const moved = this.arena.relocate(member, members.sizeOf(member));
      tables.replaceFound(moved);
      return moved;
    };
    return HASH_LIMIT + this.tree.relocate(words, at + TABLE_WORDS, position - HASH_LIMIT, move);
  }

  duplicate(root: Address): Address {
    const copy = this.create();
    const cursor = this.makeCursor();
    const name = new Bytes();
    if (!this.tree.seekFirst(this.words(root), this.at(root) + TABLE_WORDS, cursor)) return copy;
    do this.insert(copy, this.members.key(cursor.member, name), cursor.score);
    while (cursor.next());
    return copy;
  }

  /** Creates a job that frees a root and all its members. */
  reclaimJob(root: Address): ReclaimJob {
    const words = this.words(root);
    const at = this.at(root);
    const free = (member: Address): void => this.members.free(member);
    let position = words[at] === 0 ? HASH_LIMIT : 0;
    return (isTimeUp) => {
      if (!this.tree.free(words, at + TABLE_WORDS, free, isTimeUp)) return false;
      if (position < HASH_LIMIT) position = this.tables.dismantle(words, at, position, null, isTimeUp);
      if (position < HASH_LIMIT) return false;
      this.arena.free(root, SORTED_ROOT_BYTES);
      return true;
    };
  }

  private words(root: Address): Uint32Array {
    return this.arena.u32s[root >>> SEGMENT_SHIFT];
  }

  private at(root: Address): number {
    return (root & SEGMENT_MASK) << 1;
  }
}
