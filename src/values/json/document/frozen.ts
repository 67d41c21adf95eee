/**
 * FrozenDocument: a large document as it was when a snapshot began (storage/snapshot/frozen.ts).
 *
 * Freezing costs nothing. Before a node is first changed or freed, a copy is kept under its address. The walk follows the
 * old tree from its root, and reads each node from its copy if there is one. Only addresses are held across a `yield`.
 *
 * For an RDB, the parts are the text in order, and `length` counts its bytes. As commands, a long value is first created
 * empty and then filled, so that the receiver has no long turn either. That needs paths, and servers disagree about
 * unusual names in them. So an object with such a name is collected in slices and sent in one command.
 */
import { Bytes, readInt32, type Output } from '../../../base';
import type { Address } from '../../../storage/memory/arena';
import { beginPart, writeText } from '../../../storage/snapshot/command-words';
import { NO_TEXT } from '../../../storage/snapshot/format';
import { Frozen, type FrozenSource } from '../../../storage/snapshot/frozen';
import { fixedWord } from '../../../storage/journal';
import { writeBulk } from '../../../resp';
import {
  BACKSLASH,
  closerOf,
  COMMA,
  countValues,
  OPEN_ARRAY,
  OPEN_OBJECT,
  QUOTE,
  SPACE,
  stringEnd,
  valueEnd,
} from '../text/syntax';
import { TextBuffer } from '../text/text-buffer';
import {
  BRANCH,
  BYTES,
  CHILDREN,
  COUNT,
  ENTRIES,
  ENTRY_WORDS,
  HEAD_AT,
  HEAD_BYTES,
  HEADER,
  KIND_MASK,
  LARGE,
  Nodes,
  TEXT_AT,
  TOP,
} from './nodes';

/** The number of a part says which command it is. */
export const SET = 0;
const ADD_ELEMENTS = 1;
const ADD_CHARACTERS = 2;
const COMMANDS = ['JSON.SET', 'JSON.ARRAPPEND', 'JSON.STRAPPEND'].map((name) => fixedWord(name));

/** Each command repeats its path, so a value with a longer one is not divided. */
const PATH_BYTES_MAX = 1024;
/** Redis copies a string for each addition, so a string is sent in at most so many. */
const STRING_PARTS_MAX = 64;

/** Work that can be interrupted at each `yield`. */
type Steps<Result = void> = Generator<void, Result>;

export function writeCommand(out: Output, key: Bytes, path: Bytes, text: Bytes, command: number): void {
  const { buffer, start, end } = text;
  beginPart(out, COMMANDS[command], key, 1 + (command === ADD_ELEMENTS ? countValues(buffer, start, end) : 1));
  writeText(out, path);
  if (command !== ADD_ELEMENTS) return writeText(out, text);
  for (let at = start; at < end;) {
    const next = valueEnd(buffer, at, end);
    writeBulk(out, buffer, at, next);
    at = next + 1;
  }
}

export class FrozenDocument extends Frozen {
  private readonly nodes = new Nodes(this.keyspace.arena);
  readonly length = this.nodes.valueBytes(this.root);
  private readonly kept = new Map<Address, Uint8Array>();
  private keptBytes = 0;
  private readonly steps: Steps;
  /** The text of the next part. */
  private readonly text = new TextBuffer();
  private out = this.aside;

  constructor(
    source: FrozenSource,
    private readonly commandBytes: number,
  ) {
    super(source);
    this.steps = this.format.writesCommands === true ? this.sendDocument() : this.collect(this.root);
  }

  override get asideBytes(): number {
    return this.keptBytes + this.text.length;
  }

  override nodeChanging(node: Address): void {
    if (this.kept.has(node)) return;
    const copy = this.nodes.plainCopy(node);
    this.kept.set(node, copy);
    this.keptBytes += copy.length;
  }

  protected writeRest(out: Output, isTimeUp: () => boolean): boolean {
    this.out = out;
    for (;;) {
      const isDone = this.steps.next().done === true;
      if (this.format.writesCommands !== true) {
        this.format.part!(out, this, NO_TEXT, this.text.view(), SET);
        this.written += this.text.length;
        this.text.clear();
      }
      if (isDone || isTimeUp()) return isDone;
    }
  }

  /** Adds the text of a large value to `text`. */
  private *collect(value: Address): Steps {
    const { text } = this;
    const opener = this.opener(value);
    text.byte(opener);
    for (const piece of this.pieces(value)) {
      yield;
      yield* this.collectPiece(piece);
    }
    if (opener !== QUOTE) text.length--;
    text.byte(closerOf(opener));
  }

  private *collectPiece(piece: Address): Steps {
    this.text.add(this.textOf(piece));
    if (this.kind(piece) !== LARGE) return;
    this.text.length--;
    yield* this.collect(piece);
    this.text.byte(COMMA);
  }

  // ── as commands ──────────────────────────────────────────────────────────────────────────────────────────────

  private *sendDocument(): Steps {
    yield* this.sendValue(this.root, '$', SET, '$');
    this.written = this.length;
  }

  /** Creates a large value by a command on `target`. Afterwards it is at `path`. */
  private *sendValue(value: Address, path: string, command: number, target: string): Steps {
    const opener = this.opener(value);
    const isLong = this.isLong(value) && path.length <= PATH_BYTES_MAX;
    if (!isLong || (opener === OPEN_OBJECT && !(yield* this.hasPlainNames(value)))) {
      this.text.reserve(this.word(value, BYTES));
      yield* this.collect(value);
      return this.send(command, target);
    }
    this.text.byte(opener);
    this.text.byte(closerOf(opener));
    this.send(command, target);
    if (opener === OPEN_OBJECT) yield* this.sendMembers(value, path);
    else if (opener === OPEN_ARRAY) yield* this.sendElements(value, path);
    else yield* this.sendCharacters(value, path);
  }

  private *sendMembers(object: Address, path: string): Steps {
    for (const piece of this.pieces(object)) {
      yield;
      for (const { name, value } of this.members(piece)) {
        const inner = `${path}[${name.toString()}]`;
        if (value === null) {
          yield* this.sendValue(piece, inner, SET, inner);
        } else {
          this.text.add(value);
          this.send(SET, inner);
        }
      }
    }
  }

  private *sendElements(array: Address, path: string): Steps {
    let index = 0;
    for (const piece of this.pieces(array)) {
      yield;
      if (this.kind(piece) === LARGE) {
        yield* this.sendValue(piece, `${path}[${index}]`, ADD_ELEMENTS, path);
      } else {
        this.text.add(this.textOf(piece));
        this.send(ADD_ELEMENTS, path);
      }
      index += this.word(piece, COUNT);
    }
  }

  private *sendCharacters(string: Address, path: string): Steps {
    const { text } = this;
    let left = this.word(this.word(string, TOP), BYTES);
    const partBytes = Math.max(this.commandBytes, left / STRING_PARTS_MAX);
    for (const chunk of this.pieces(string)) {
      yield;
      if (text.length === 0) text.byte(QUOTE);
      text.add(this.textOf(chunk));
      left -= this.word(chunk, BYTES);
      if (left > 0 && text.length < partBytes) continue;
      text.byte(QUOTE);
      this.send(ADD_CHARACTERS, path);
    }
  }

  private send(command: number, path: string): void {
    this.format.part!(this.out, this, Bytes.of(path), this.text.view(), command);
    this.text.clear();
  }

  private isLong(value: Address): boolean {
    return this.word(value, BYTES) > this.commandBytes;
  }

  private *hasPlainNames(object: Address): Steps<boolean> {
    for (const piece of this.pieces(object)) {
      yield;
      if (!this.members(piece).every(({ name }) => isPlainName(name))) return false;
    }
    return true;
  }

  // ── the old tree ─────────────────────────────────────────────────────────────────────────────────────────────

  private *pieces(value: Address): Generator<Address> {
    const pending = [this.word(value, TOP)];
    for (let node = pending.pop(); node !== undefined; node = pending.pop()) {
      if (this.kind(node) !== BRANCH) {
        yield node;
        continue;
      }
      for (let i = this.word(node, CHILDREN) - 1; i >= 0; i--) pending.push(this.word(node, ENTRIES + i * ENTRY_WORDS));
    }
  }

  /** The names have their quotes. The value is null if it is the piece itself. */
  private members(piece: Address): { name: Bytes; value: Bytes | null }[] {
    const { buffer, start, end } = this.textOf(piece);
    if (this.kind(piece) === LARGE)
      return [{ name: new Bytes(buffer, start, stringEnd(buffer, start, end)), value: null }];
    const members = [];
    for (let at = start; at < end;) {
      const name = new Bytes(buffer, at, stringEnd(buffer, at, end));
      const value = new Bytes(buffer, name.end + 1, valueEnd(buffer, name.end + 1, end));
      members.push({ name, value });
      at = value.end + 1;
    }
    return members;
  }

  /** Returns the text of a leaf or chunk, or the head of a large value. */
  private textOf(piece: Address): Bytes {
    const copy = this.kept.get(piece);
    const isLarge = this.kind(piece) === LARGE;
    const start = copy === undefined ? this.nodes.textAt(piece) : isLarge ? HEAD_AT : TEXT_AT;
    return new Bytes().set(copy ?? this.nodes.u8(piece), start, start + this.word(piece, isLarge ? HEAD_BYTES : BYTES));
  }

  private opener(value: Address): number {
    const head = this.textOf(value);
    return head.at(head.length - 1);
  }

  private kind(node: Address): number {
    return this.word(node, HEADER) & KIND_MASK;
  }

  private word(node: Address, word: number): number {
    const copy = this.kept.get(node);
    return copy === undefined ? this.nodes.get(node, word) : readInt32(copy, 4 * word) >>> 0;
  }
}

/** Whether all servers understand a quoted name in a path. Redis skips spaces after the opening quote. */
function isPlainName({ buffer, start, end }: Bytes): boolean {
  if (end - start > PATH_BYTES_MAX || buffer[start + 1] === QUOTE || buffer[start + 1] === SPACE) return false;
  for (let at = start; at < end; at++) if (buffer[at] === BACKSLASH) return false;
  return true;
}
