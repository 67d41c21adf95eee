/**
 * PrefixTree: counts keys by their first segments, in fixed memory and without allocating.
 *
 * A segment ends with a delimiter or with the key. An id at its end is folded to `*`, so `user:17:cart` is counted under
 * `user:`, `user:*:` and `user:*:cart`. A key is added only to its deepest node, and parents are summed at the end.
 *
 * A node that finds no room never gets it later. So each node that exists is exact, and all other keys of its parent are
 * under `(other)`. The limits on children keep ids that are not recognized from taking all nodes.
 */
import { randomBytes } from 'node:crypto';
import type { Bytes } from '../../base';
import { TYPE_NAMES } from '../../values';
import { keyText } from './key-text';
import { LISTED_PREFIXES_MAX, treeOf, type PrefixRow } from './prefix-rows';
import type { AnalysisOptions, PrefixNode } from './results';

const PREFIXES_MAX = 100_000;
/** Children of one node that end with a delimiter, and those that end with their key. */
const BRANCHES_MAX = 5000;
const LEAVES_MAX = 500;
/** Of a segment, so many bytes count. The rest of a name is for `…`, or `*}`, and the delimiter. */
const SEGMENT_BYTES_MAX = 56;
/** A label identifies a node: a word with its parent and the length of its name, and then the name. */
const LABEL_WORDS = 16;
const TABLE_MASK = 2 ** 18 - 1;

/** The sums of a node, followed by its keys of each type. */
const BYTES = 0;
const WITHOUT_TTL = 1;
const TYPES = 2;
const SUMS = TYPES + TYPE_NAMES.length;

/** Kinds of bytes. An id may begin after a separator. */
const DIGIT = 1;
const HYPHEN = 2;
const HEX_LETTER = 4;
const LETTER = 8;
const SIGN = 16;
const SEPARATOR = 32;
const DELIMITER = 64;
const KINDS = [
  [/\d/, DIGIT],
  [/-/, HYPHEN],
  [/[a-f]/i, HEX_LETTER],
  [/[g-z]/i, LETTER],
  [/[_={]/, SEPARATOR],
  [/[^}]/, SIGN],
] as const;
const HEX_ID_BYTES_MIN = 8;
const TOKEN_BYTES_MIN = 20;
const STAR = 42;
const CLOSING_BRACE = 125;
const ELLIPSIS = Buffer.from('…');

export class PrefixTree {
  /** Node 0 is the root. A parent has a lower number than its children. */
  private count = 1;
  /** For each node, the number of its leaves and of its branches. */
  private readonly children = new Uint16Array(2 * PREFIXES_MAX);
  private readonly sums = new Float64Array(SUMS * PREFIXES_MAX);
  private readonly labels = new Int32Array(LABEL_WORDS * PREFIXES_MAX);
  /** Nodes by the hash of their label, with linear probing. Above each node are the other bits of its hash. */
  private readonly table = new Int32Array(TABLE_MASK + 1);
  /** The label of the current segment. */
  private readonly label = new Int32Array(LABEL_WORDS);
  private readonly name = new Uint8Array(this.label.buffer, 4);
  private readonly kinds: Uint8Array;
  private readonly depth: number;
  /** So that nobody can choose keys that collide. It does not change the result. */
  private readonly seed = randomBytes(4).readInt32LE();

  constructor({ delimiters, depth }: AnalysisOptions) {
    this.depth = depth;
    this.kinds = Uint8Array.from({ length: 256 }, (_, byte) => {
      const character = String.fromCharCode(byte);
      return delimiters.includes(character) ? DELIMITER : (KINDS.find(([kind]) => kind.test(character))?.[1] ?? 0);
    });
  }

  add(key: Bytes, type: number, bytes: number, hasTtl: boolean): void {
    const at = SUMS * this.nodeOf(key);
    this.sums[at + BYTES] += bytes;
    this.sums[at + TYPES + type]++;
    if (!hasTtl) this.sums[at + WITHOUT_TTL]++;
  }

  /** May be called once. */
  finish(): PrefixNode {
    const { count, sums } = this;
    for (let node = count - 1; node > 0; node--)
      for (let i = 0; i < SUMS; i++) sums[SUMS * this.parentOf(node) + i] += sums[SUMS * node + i];
    const sizes = new Float64Array(count).map((_, node) => sums[SUMS * node + BYTES]);
    const leastBytes = sizes.slice().sort()[Math.max(0, count - LISTED_PREFIXES_MAX)];
    const rows = new Map<number, PrefixRow>();
    let ties = 0;
    for (let node = 0; node < count; node++) {
      if (sizes[node] < leastBytes || (sizes[node] === leastBytes && ++ties > LISTED_PREFIXES_MAX)) continue;
      const parent = node === 0 ? null : rows.get(this.parentOf(node));
      if (parent === undefined) continue;
      const row = this.rowOf(node, parent);
      // Among too many leaves, a single key is only an arbitrary example.
      const isExample = node > 0 && row.keys === 1 && this.children[2 * this.parentOf(node)] === LEAVES_MAX;
      if (!isExample) rows.set(node, row);
    }
    return treeOf([...rows.values()]);
  }

  private rowOf(node: number, parent: PrefixRow | null): PrefixRow {
    const { labels, sums } = this;
    const [bytes, keysWithoutTtl] = [sums[SUMS * node + BYTES], sums[SUMS * node + WITHOUT_TTL]];
    const types = TYPE_NAMES.map((_, type) => sums[SUMS * node + TYPES + type]);
    const name = Buffer.from(labels.buffer, 4 * (LABEL_WORDS * node + 1), labels[LABEL_WORDS * node] & 0xff);
    const keys = types.reduce((sum, each) => sum + each);
    return { prefix: (parent?.prefix ?? '') + keyText(name), parent, keys, bytes, keysWithoutTtl, types };
  }

  private nodeOf({ buffer, end, start }: Bytes): number {
    const { kinds, name } = this;
    let node = 0;
    for (let level = this.depth; level > 0 && start < end; level--) {
      let at = start;
      let wordStart = start;
      let seen = 0;
      for (; at < end; at++) {
        const kind = kinds[buffer[at]];
        if (kind < SEPARATOR) seen |= kind;
        else if (kind === DELIMITER) break;
        else {
          wordStart = at + 1;
          seen = 0;
        }
      }
      const idEnd = buffer[at - 1] === CLOSING_BRACE ? at - 1 : at;
      const idStart = (seen & DIGIT) === 0 ? idEnd : this.startOfId(buffer, wordStart, idEnd, seen);
      const keptEnd = idStart < idEnd ? idStart : at;
      let length = 0;
      while (start < keptEnd && length < SEGMENT_BYTES_MAX) name[length++] = buffer[start++];
      if (start < keptEnd) for (let i = 0; i < ELLIPSIS.length; i++) name[length++] = ELLIPSIS[i];
      else if (idStart < idEnd) {
        name[length++] = STAR;
        if (idEnd < at) name[length++] = CLOSING_BRACE;
      }
      if (at < end) name[length++] = buffer[at];
      const child = this.childOf(node, length, at < end);
      if (child === 0) break;
      node = child;
      start = at + 1;
    }
    return node;
  }

  /** Where the id at the end of a word begins; `end` if there is none. @param seen the kinds of its bytes */
  private startOfId(buffer: Uint8Array, start: number, end: number, seen: number): number {
    if (seen < HEX_LETTER || (seen < LETTER && end - start >= HEX_ID_BYTES_MIN)) return start;
    if (seen < SIGN && (seen & HYPHEN) === 0 && end - start >= TOKEN_BYTES_MIN) return start;
    let at = end;
    while (at > start && this.kinds[buffer[at - 1]] === DIGIT) at--;
    // One digit after a letter is part of a name, such as `v2`.
    return at === end - 1 && this.kinds[buffer[at - 1]] !== HYPHEN ? end : at;
  }

  /** Finds or makes the child with the current name. Returns 0 if there is no room for it. */
  private childOf(parent: number, length: number, isBranch: boolean): number {
    const { label, labels, name, table } = this;
    label[0] = (parent << 8) | length;
    while ((length & 3) !== 0) name[length++] = 0;
    const words = 1 + (length >> 2);
    let hash = this.seed;
    for (let i = 0; i < words; i++) hash = Math.imul(hash ^ (hash >>> 15) ^ label[i], 0x9e3779b1);
    let place = (hash ^ (hash >>> 14)) & TABLE_MASK;
    for (; table[place] !== 0; place = (place + 1) & TABLE_MASK) {
      if (((table[place] ^ hash) & ~TABLE_MASK) !== 0) continue;
      const node = table[place] & TABLE_MASK;
      let same = 0;
      while (same < words && labels[LABEL_WORDS * node + same] === label[same]) same++;
      if (same === words) return node;
    }
    const counter = 2 * parent + (isBranch ? 1 : 0);
    if (this.count === PREFIXES_MAX || this.children[counter] === (isBranch ? BRANCHES_MAX : LEAVES_MAX)) return 0;
    const node = this.count++;
    table[place] = (hash & ~TABLE_MASK) | node;
    this.children[counter]++;
    labels.set(label, LABEL_WORDS * node);
    return node;
  }

  private parentOf(node: number): number {
    return this.labels[LABEL_WORDS * node] >> 8;
  }
}
