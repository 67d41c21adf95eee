/**
 * OrderedTree: elements in order of (score, name), with ranks. It is a counted B+ tree (Knuth, The Art of Computer
 * Programming 3, sections 6.2.3 and 6.2.4) in the arena. Sorted sets use it, and all other ordered data: the entries of
 * a stream, its pending entries, and its groups by name.
 *
 * The tree contains scores and addresses of members. The caller creates the blocks of the members before inserting them
 * and frees them after removing them. Names are ordered bytewise. 0 and −0 are the same score. NaN is not allowed.
 *
 * For its owner, a tree is four words (root, height, count, spare), in memory that the owner chooses. Four zeros are an
 * empty tree. When a tree loses its last element, it becomes four zeros again and has no blocks.
 *
 * A node that is split gives half of its entries to the new node. But if the tree grows at its end (scores that are
 * times, streams), it gives away almost nothing, which leaves full nodes behind instead of half-full ones. For 5
 * million members, the tree takes 15.4 bytes per member if they were added in random order, and 12.8 in ascending order
 * (measured).
 *
 * Invariants: an inner node knows the exact size and the exact smallest element of each child (never a removed element,
 * whose block may be freed). A node is at least a third full, except the root and the last node of each level. No node
 * is empty. (After an OUT_OF_MEMORY, a removal may leave nodes with fewer entries, and growth may leave a root with one
 * child. All other invariants hold.)
 */
import { Bytes, CacheError } from '../../base';
import { SEGMENT_SHIFT, type Address, type Arena } from '../memory/arena';
import type { Members } from './members';
import { loadBlocks } from '../memory/prefetch';
import type { TreeCursor } from './tree-cursor';
import { capacityFor, TreeNodes } from './tree-nodes';
import { COUNT, HEIGHT, ROOT, TREE_WORDS, TreePath } from './tree-path';

export class OrderedTree {
  readonly nodes: TreeNodes;
  private readonly path: TreePath;
  /** The path to the new position of an element that moves. */
  private readonly target: TreePath;
  private readonly name = new Bytes();

  constructor(
    arena: Arena,
    private readonly members: Members,
  ) {
    this.nodes = new TreeNodes(arena, members);
    this.target = new TreePath(this.nodes, members);
    this.path = new TreePath(this.nodes, members);
  }

  /** Number of elements. As in all methods, the header of the tree is at `words[at]`. */
  count(words: Uint32Array, at: number): number {
    return words[at + COUNT];
  }

  /** Inserts a new element. If it throws OUT_OF_MEMORY, the element was not inserted. */
  insert(words: Uint32Array, at: number, score: number, member: Address): void {
    if (words[at + ROOT] === 0) {
      words[at + ROOT] = this.nodes.create(0, capacityFor(1));
      words[at + HEIGHT] = 1;
    }
    const name = this.members.key(member, this.name);
    this.path.toBound(words, at, score, name, true);
    while (this.nodes.isFull(this.path.leaf)) {
      this.path.makeRoom();
      this.path.toBound(words, at, score, name, true);
    }
    this.path.insert(score, member);
  }

  /** Like `insert`, for an element that comes after all others. */
  append(words: Uint32Array, at: number, score: number, member: Address): void {
    if (words[at + ROOT] === 0) return this.insert(words, at, score, member);
    this.path.toEnd(words, at);
    if (this.nodes.isFull(this.path.leaf)) this.insert(words, at, score, member);
    else this.path.insert(score, member);
  }

  /** Removes an element. Returns its member, which the caller must free, or 0 if the element does not exist. */
  remove(words: Uint32Array, at: number, score: number, name: Bytes): Address {
    return this.path.toElement(words, at, score, name) ? this.removeOnPath() : 0;
  }

  /** Removes the element with this rank, 0 … count − 1. Returns its member. */
  removeAtRank(words: Uint32Array, at: number, rank: number): Address {
    this.path.toRank(words, at, rank);
    return this.removeOnPath();
  }

  /**
   * Changes the score of an element. It stays in its leaf if its neighbours there allow it. Returns its member, or
   * 0 if the element does not exist. If it throws OUT_OF_MEMORY, nothing has changed. `known` is its member, if the
   * caller has it.
   */
  move(words: Uint32Array, at: number, score: number, name: Bytes, newScore: number, known: Address = 0): Address {
    const { nodes, path, target } = this;
    if (!path.toElement(words, at, score, name, known)) return 0;
    const { leaf, place, member } = path;
    const isInside = newScore > nodes.score(leaf, 0) && newScore < nodes.score(leaf, nodes.count(leaf) - 1);
    if (!isInside) target.toBound(words, at, newScore, name, true);
    if (isInside || target.leaf === leaf) {
      const before = isInside ? nodes.countBefore(leaf, newScore, name, true) : target.place;
      nodes.moveWithin(leaf, place, before > place ? before - 1 : before, newScore);
      path.updateAncestors(0);
    } else if (nodes.isFull(target.leaf)) {
      this.insert(words, at, newScore, member);
      this.remove(words, at, score, name);
    } else {
      // This insertion moves no node, so the first path stays valid.
      target.insert(newScore, member);
      this.removeOnPath();
    }
    return member;
  }

  /**
   * Makes an element point at another block with the same name. Returns the old block, or 0 if the element does
   * not exist. The old block must still be valid during the call.
   */
  replaceMember(words: Uint32Array, at: number, score: number, name: Bytes, newMember: Address): Address {
    if (!this.path.toElement(words, at, score, name)) return 0;
    const { leaf, place, member } = this.path;
    this.nodes.setElement(leaf, place, this.nodes.score(leaf, place), newMember);
    this.path.updateAncestors(0);
    return member;
  }

  /**
   * Moves the leaf with this rank, its ancestors and its members out of evacuated segments. `move` returns the new address
   * of a member. Returns the rank at which to continue, or Infinity.
   */
  relocate(words: Uint32Array, at: number, rank: number, move: (member: Address) => Address): number {
    const { nodes, path } = this;
    if (rank >= words[at + COUNT]) return Infinity;
    path.toRank(words, at, rank);
    const { leaf, place } = path;
    const count = nodes.count(leaf);
    for (let i = 0; i < count; i++) {
      if (!nodes.arena.isEvacuated(nodes.member(leaf, i))) continue;
      nodes.setElement(leaf, i, nodes.score(leaf, i), move(nodes.member(leaf, i)));
      if (i === 0) path.updateAncestors(0);
    }
    path.relocate();
    return rank - place + count;
  }

  /** The number of elements before this one; −1 if it does not exist. */
  rankOf(words: Uint32Array, at: number, score: number, name: Bytes): number {
    return this.path.toElement(words, at, score, name) ? this.path.rank() : -1;
  }

  /**
   * Moves the cursor to the first element at or after the bound (score, name), or only after it if `isAfter`. If
   * there is none, moves it to the position after the last element. Returns the rank of this position: the number
   * of elements before it. If `name` is null, the bound is the range of all elements with this score.
   */
  seek(
    words: Uint32Array,
    at: number,
    score: number,
    name: Bytes | null,
    isAfter: boolean,
    cursor: TreeCursor,
  ): number {
    if (words[at + ROOT] === 0) {
      cursor.setEmpty();
      return 0;
    }
    this.path.toBound(words, at, score, name, isAfter);
    cursor.set(this.path.leaf, this.path.place);
    return this.path.rank();
  }

  /** Moves the cursor to the element with this rank, 0 … count − 1. */
  seekRank(words: Uint32Array, at: number, rank: number, cursor: TreeCursor): void {
    this.path.toRank(words, at, rank);
    cursor.set(this.path.leaf, this.path.place);
  }

  /** Moves the cursor to the smallest element. Returns whether there is one. */
  seekFirst(words: Uint32Array, at: number, cursor: TreeCursor): boolean {
    if (words[at + ROOT] === 0) cursor.setEmpty();
    else this.seekRank(words, at, 0, cursor);
    return cursor.isAtElement;
  }

  /** Moves the cursor to the largest element. Returns whether there is one. */
  seekLast(words: Uint32Array, at: number, cursor: TreeCursor): boolean {
    if (words[at + ROOT] === 0) cursor.setEmpty();
    else this.seekRank(words, at, words[at + COUNT] - 1, cursor);
    return cursor.isAtElement;
  }

  /**
   * Removes all elements, one leaf at a time from the end, until `isTimeUp()` returns true. Calls `onMember` with each
   * member, to free it. Returns whether the tree is empty. If not, only `count` and `free` may be used afterwards.
   */
  free(words: Uint32Array, at: number, onMember: (member: Address) => void, isTimeUp?: () => boolean): boolean {
    while (words[at + ROOT] !== 0) {
      this.freeLastLeaf(words, at, words[at + ROOT], words[at + HEIGHT] - 1, onMember);
      if (words[at + COUNT] === 0) words.fill(0, at, at + TREE_WORDS);
      else if (isTimeUp !== undefined && isTimeUp()) return false;
    }
    return true;
  }

  /** Frees the last leaf below a node, and every node that has no other child. Returns whether `node` was freed. */
  private freeLastLeaf(
    words: Uint32Array,
    at: number,
    node: Address,
    level: number,
    onMember: (member: Address) => void,
  ): boolean {
    const { nodes } = this;
    const last = nodes.count(node) - 1;
    if (level > 0) {
      if (!this.freeLastLeaf(words, at, nodes.child(node, last), level - 1, onMember)) return false;
      nodes.dropLast(node);
      if (last > 0) return false;
    } else {
      const first = nodes.membersAt(node);
      loadBlocks(nodes.arena, nodes.arena.u32s[node >>> SEGMENT_SHIFT], first, first + last + 1);
      for (let i = 0; i <= last; i++) onMember(nodes.member(node, i));
      words[at + COUNT] -= last + 1;
    }
    nodes.free(node);
    return true;
  }

  private removeOnPath(): Address {
    const { member } = this.path;
    try {
      this.path.remove();
    } catch (error) {
      // The element is removed. Its nodes only keep more memory than they need.
      if (!(error instanceof CacheError && error.code === 'OUT_OF_MEMORY')) throw error;
    }
    return member;
  }
}
