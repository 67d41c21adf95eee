/**
 * JsonDocument: the cursor of JSON documents. A small document is its canonical text in the record. A large one is a tree
 * of pieces of that text (nodes.ts), so the cost of a change depends on the depth and hardly on the size.
 *
 * A change of a value keeps all smaller references valid (reader.ts), and its own unless the value is removed. So a
 * command with many matches applies them in descending order. The methods refuse nothing: the command must first check
 * kinds, indexes, DEPTH_MAX and DOCUMENT_BYTES_MAX. All texts must be canonical, and must not point into the document.
 */
import { Bytes, copyBytes } from '../../../base';
import { Collection } from '../../../storage/collection';
import type { Recoder } from '../../../storage/compression/parts';
import type { Database } from '../../../storage/database';
import type { Keyspace } from '../../../storage/keyspace';
import type { Address } from '../../../storage/memory/arena';
import type { ReclaimJob } from '../../../storage/memory/reclaimer';
import { ENCODING_RAW, ENCODING_ROOT, TYPE_JSON } from '../../../storage/memory/record-kinds';
import { NO_TEXT } from '../../../storage/snapshot/format';
import { JsonParser } from '../text/parser';
import { BACKSLASH, COLON, COMMA, OPEN_ARRAY, QUOTE, valueEnd } from '../text/syntax';
import { TextBuffer } from '../text/text-buffer';
import type { Finger } from './finger';
import { SHAPE, type Nodes } from './nodes';
import { JsonReader, NONE, ROOT, type Ref } from './reader';
import { Tree } from './tree';

/** Eviction and snapshots judge a value by its number of elements. So much text counts as one. */
const ELEMENT_BYTES = 40;
const FEW_PIECES = 128;
export const EMPTY_ARRAY = Bytes.of('[]');
export const EMPTY_OBJECT = Bytes.of('{}');

export class JsonDocument extends Collection {
  /** It reads the document, if that exists. */
  readonly values: JsonReader;
  readonly parser: JsonParser;
  private readonly tree: Tree;
  private readonly nodes: Nodes;
  private readonly finger: Finger;
  private readonly added = new TextBuffer();
  private readonly whole = new TextBuffer();

  constructor(
    keyspace: Keyspace,
    readonly shape = SHAPE,
  ) {
    super(keyspace, TYPE_JSON);
    this.tree = new Tree(keyspace, TYPE_JSON, shape, this);
    this.nodes = this.tree.nodes;
    this.finger = this.tree.finger;
    this.values = new JsonReader(keyspace, this.nodes, this.finger, this.tree.names);
    this.parser = new JsonParser(keyspace.hash);
  }

  override open(database: Database, key: Bytes, record: Address): void {
    super.open(database, key, record);
    this.values.release();
    if (this.root !== 0) this.finger.overTree(this.root);
    else if (record !== 0) this.finger.overText(this.bytes());
  }

  get length(): number {
    return this.exists ? Math.ceil(this.values.size(ROOT) / ELEMENT_BYTES) : 0;
  }

  /** Replacing ROOT also creates the key. An expiry is kept. */
  replace(value: Ref, text: Bytes): void {
    if (value === ROOT) return this.store(text);
    if (this.finger.seekLarge(value) === 0) return this.replaceText(value, this.values.end(value), text);
    this.touch();
    this.tree.replaceLarge(text);
    this.settle();
  }

  /** Adds a last member. The name has canonical escapes and no quotes, and must be new in the object. */
  addMember(object: Ref, name: Bytes, text: Bytes): void {
    const { values } = this;
    const isLarge = this.finger.seekLarge(object) !== 0;
    const added = this.added.clear();
    if (!isLarge && values.first(object) !== NONE) added.byte(COMMA);
    added.byte(QUOTE);
    added.add(name);
    added.byte(QUOTE);
    added.byte(COLON);
    added.add(text);
    if (isLarge) this.insertItems(values.length(object), true);
    else this.insertText(values.end(object) - 1);
  }

  /** Adds last elements or members, which are joined by commas. Names must be new in their object. */
  addItems(container: Ref, items: Bytes): void {
    const { values } = this;
    const isLarge = this.finger.seekLarge(container) !== 0;
    const added = this.added.clear();
    if (!isLarge && values.first(container) !== NONE) added.byte(COMMA);
    added.add(items);
    if (isLarge) this.insertItems(values.length(container), false);
    else this.insertText(values.end(container) - 1);
  }

  /** Inserts one or more values, which are joined by commas. The index may be the length of the array. */
  insert(array: Ref, index: number, texts: Bytes): void {
    const { values } = this;
    const added = this.added.clear();
    if (this.finger.seekLarge(array) !== 0) {
      added.add(texts);
      return this.insertItems(index, valueEnd(texts.buffer, texts.start, texts.end) === texts.end);
    }
    const next = values.element(array, index);
    if (next === NONE && index > 0) added.byte(COMMA);
    added.add(texts);
    if (next !== NONE) added.byte(COMMA);
    this.insertText(next === NONE ? values.end(array) - 1 : next);
  }

  removeRange(array: Ref, index: number, count: number): void {
    const { finger, values } = this;
    if (count === 0) return this.touch();
    if (finger.seekLarge(array) === 0) {
      return this.removeText(values.element(array, index), values.end(values.element(array, index + count - 1)));
    }
    if (count === values.length(array)) return this.replace(array, EMPTY_ARRAY);
    this.touch();
    for (;;) {
      count -= this.tree.remove(finger.enterItem(index), count);
      if (count === 0) return this.settle();
      finger.leave();
    }
  }

  /** Removes an element, or the member that has this value. */
  remove(value: Ref): void {
    const { finger, nodes, values } = this;
    if (values.depth(value) > finger.depth) return this.removeText(this.itemStart(value), values.end(value));
    if (nodes.length(finger.owner) === 1) {
      const empty = nodes.opener(finger.owner) === OPEN_ARRAY ? EMPTY_ARRAY : EMPTY_OBJECT;
      return this.replace(finger.starts[finger.depth - 1], empty);
    }
    this.touch();
    this.tree.remove(nodes.itemAt(finger.piece, value - finger.from), 1);
    this.settle();
  }

  /** Appends the contents of another string, whose text has its quotes. */
  append(string: Ref, { buffer, start, end }: Bytes): void {
    const { added, finger, values } = this;
    added.clear().bytes(buffer, start + 1, end - 1);
    if (finger.seekLarge(string) === 0) return this.insertText(values.end(string) - 1);
    this.touch();
    finger.enterItem(values.length(string) - 1);
    this.tree.append(added.view());
    added.clear();
    this.settle();
  }

  reclaimJob(root: Address): ReclaimJob {
    return this.tree.reclaimJob(root);
  }

  /** @internal */
  override relocate(position: number): number {
    return this.isFrozen ? Infinity : this.tree.relocate(this.relocateRoot(this.nodes.blockSize(this.root)), position);
  }

  /** @internal */
  override recode(position: number, recoder: Recoder): number {
    return this.isFrozen ? recoder.postpone() : this.tree.recode(this.root, position, recoder);
  }

  /** @internal */
  override recodePart(part: number, recoder: Recoder): void {
    this.recode(part, recoder);
  }

  /** @internal */
  override get hasFewParts(): boolean {
    return this.nodes.valueBytes(this.root) <= FEW_PIECES * this.shape.pieceBytes;
  }

  /** The copy is made from the text, so its pieces are full again. */
  duplicate(root: Address): Address {
    const { builder } = this.tree;
    try {
      const copy = builder.root(this.textOf(root));
      builder.commit();
      return copy;
    } finally {
      builder.rollBack();
      this.whole.clear();
    }
  }

  private store(text: Bytes): void {
    if (text.length > this.shape.pieceBytes) return this.storeLarge(text);
    const stored = this.place(ENCODING_RAW, text.length, false);
    copyBytes(text.buffer, text.start, text.end, stored.buffer, stored.start);
    this.root = 0;
    this.finger.overText(stored);
  }

  private storeLarge(text: Bytes): void {
    const { builder } = this.tree;
    try {
      this.placeRoot(ENCODING_ROOT, builder.root(text));
      builder.commit();
    } finally {
      builder.rollBack();
      this.whole.clear();
    }
    this.finger.overTree(this.root);
  }

  /** Replaces a range in the window of the finger. */
  private replaceText(from: number, to: number, text: Bytes): void {
    const { finger, whole } = this;
    const { buffer, shift } = finger;
    if (this.root !== 0) {
      this.touch();
      this.tree.splice(from - finger.from, to - finger.from, text);
      this.settle();
    } else if (text.length === to - from && !this.records.isCompressed(this.record)) {
      this.touch();
      copyBytes(text.buffer, text.start, text.end, buffer, from + shift);
    } else {
      whole.clear().bytes(buffer, shift, from + shift);
      whole.add(text);
      whole.bytes(buffer, to + shift, finger.limit);
      this.store(whole.view());
    }
  }

  /** Inserts `added` into the window of the finger. */
  private insertText(at: number): void {
    this.replaceText(at, at, this.added.view());
    this.added.clear();
  }

  /** Inserts `added` into the large value at the finger. */
  private insertItems(index: number, isSingle: boolean): void {
    const { added, finger } = this;
    added.byte(COMMA);
    this.touch();
    this.tree.insert(index === 0 ? finger.enterItem(0) : finger.enterItem(index - 1) + 1, added.view(), isSingle);
    added.clear();
    this.settle();
  }

  /** Removes items of a plain array or object, and a comma beside them. */
  private removeText(from: number, to: number): void {
    const { buffer, shift } = this.finger;
    if (buffer[to + shift] === COMMA) to++;
    else if (buffer[from - 1 + shift] === COMMA) from--;
    this.replaceText(from, to, NO_TEXT);
  }

  /** Returns where the name of a value in a plain object begins, or else the value. */
  private itemStart(value: Ref): number {
    const { buffer, shift } = this.finger;
    if (buffer[value - 1 + shift] !== COLON) return value;
    // A quote inside the name follows a backslash, and the opening one never does.
    let at = value + shift - '":'.length - 1;
    while (buffer[at] !== QUOTE || buffer[at - 1] === BACKSLASH) at--;
    return at - shift;
  }

  /** Ends a change of the tree. The outermost large value around it that has become short turns into plain text. */
  private settle(): void {
    const { finger, nodes } = this;
    const { depth, owners, starts } = finger;
    let short = depth;
    while (short > 0 && 2 * nodes.valueBytes(owners[short - 1]) <= this.shape.pieceBytes) short--;
    finger.overTree(this.root);
    if (short < depth) this.replace(starts[short], this.textOf(owners[short]));
  }

  private textOf(large: Address): Bytes {
    this.whole.clear().reserve(this.nodes.valueBytes(large));
    this.nodes.writeValue(large, this.whole);
    return this.whole.view();
  }
}
