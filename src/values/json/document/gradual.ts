/**
 * Stores a long text as a document in short steps, for a node that must keep answering while it loads.
 *
 * A long array or object is created empty, and gets its items in runs. Each run passes the parser between brackets of its
 * own, so nothing unchecked is stored. This works only for canonical text, in which the offset of a value is also its
 * reference. That is what this server writes; the caller parses any other text in one piece.
 */
import { Bytes } from '../../../base';
import type { Steps } from '../../../storage/value-type';
import { closerOf, COMMA, DEPTH_MAX, isOpener, OPEN_OBJECT, stringEnd, valueEnd } from '../text/syntax';
import { TextBuffer } from '../text/text-buffer';
import type { JsonDocument } from './document';
import { NONE, ROOT, type Ref } from './reader';

const RUN_BYTES = 32 * 1024;

export class GradualText {
  private readonly run = new TextBuffer();

  constructor(
    private readonly document: JsonDocument,
    private readonly text: Uint8Array,
    private readonly runBytes = RUN_BYTES,
  ) {}

  /** Returns false if the text is no canonical array or object. The document may have a part of it then. */
  *store(): Steps<boolean> {
    const { document, text } = this;
    if (!isOpener(text[ROOT])) return false;
    document.replace(ROOT, Bytes.of(text[ROOT] === OPEN_OBJECT ? '{}' : '[]'));
    return (yield* this.fill(ROOT, 0)) === text.length;
  }

  /** Returns the offset after the container, or NONE. @param depth the number of containers around it */
  private *fill(container: Ref, depth: number): Steps<number> {
    const { text } = this;
    let end = container;
    do {
      yield;
      const start = end + 1;
      end = this.runEnd(container, start);
      if (end === NONE) end = yield* this.addLong(container, depth, start);
      else if (!this.add(container, depth, start, end)) return NONE;
    } while (end !== NONE && text[end] === COMMA);
    return end !== NONE && text[end] === closerOf(text[container]) ? end + 1 : NONE;
  }

  /** Returns the end of the last item that fits into a run; NONE if the first does not. */
  private runEnd(container: Ref, start: number): number {
    const { text } = this;
    const limit = Math.min(text.length, start + this.runBytes);
    for (let last = NONE; ; start = last + 1) {
      const end = valueEnd(text, this.valueStart(container, start, limit), limit);
      if (end >= limit) return last;
      if (text[end] !== COMMA) return end;
      last = end;
    }
  }

  /** Adds one long item. Returns its end, or NONE. */
  private *addLong(container: Ref, depth: number, start: number): Steps<number> {
    const { text } = this;
    const value = this.valueStart(container, start, text.length);
    const closer = closerOf(text[value]);
    if (isOpener(text[value]) && text[value + 1] !== closer)
      return this.add(container, depth, start, value + 1, closer) ? yield* this.fill(value, depth + 1) : NONE;
    const end = valueEnd(text, value, text.length);
    return end < text.length && this.add(container, depth, start, end) ? end : NONE;
  }

  private valueStart(container: Ref, item: number, limit: number): number {
    return this.text[container] === OPEN_OBJECT ? stringEnd(this.text, item, limit) + 1 : item;
  }

  /** Returns whether the items were canonical and are added. @param closer of a last item that is still open */
  private add(container: Ref, depth: number, start: number, end: number, closer?: number): boolean {
    const { document, run, text } = this;
    run.clear().byte(text[container]);
    run.bytes(text, start, end);
    if (closer !== undefined) run.byte(closer);
    run.byte(closerOf(text[container]));
    const checked = document.parser.parse(run.view());
    if (checked === null || !checked.equals(run.view())) return false;
    if (start === end || depth + document.parser.depth > DEPTH_MAX) return false;
    const items = new Bytes(run.buffer, 1, run.length - 1);
    if (text[container] === OPEN_OBJECT && this.hasAnyName(container, items)) return false;
    document.addItems(container, items);
    return true;
  }

  private hasAnyName(object: Ref, { buffer, start, end }: Bytes): boolean {
    const name = new Bytes();
    for (let at = start; at < end;) {
      const colon = stringEnd(buffer, at, end);
      if (this.document.values.member(object, name.set(buffer, at + 1, colon - 1)) !== NONE) return true;
      at = valueEnd(buffer, colon + 1, end) + 1;
    }
    return false;
  }
}
