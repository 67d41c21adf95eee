/**
 * Routes: the names and indexes that lead from the root to each of some values.
 *
 * A reference is lost when something before it changes, but a route can still be followed. JSON.MSET and JSON.MERGE need
 * that, because they choose all their places first, and one change may replace what is around the next. A route is kept as
 * a JSON array, such as `["a",0]`.
 */
import { Bytes } from '../../../base';
import { NONE, ROOT, type JsonReader, type Ref } from '../document/reader';
import { CLOSE_ARRAY, COMMA, DOCUMENT_BYTES_MAX, OPEN_ARRAY } from '../text/syntax';
import { TextBuffer } from '../text/text-buffer';
import { escapedName } from './comparer';
import { TOO_MANY_MATCHES, type Budget } from './limits';
import { IntList } from './lists';

export class Routes {
  private readonly texts = new TextBuffer();
  private readonly ends = new IntList();
  private readonly view = new Bytes();

  constructor(
    private readonly reader: JsonReader,
    private readonly budget: Budget,
  ) {}

  get length(): number {
    return this.ends.length;
  }

  clear(): void {
    if (this.texts.length === 0) return;
    this.reader.overText(this.view.set(this.texts.clear().buffer, 0, 0));
    this.ends.clear();
  }

  /** Each item of the trail is an index, or the complement of the reference of a name. */
  add(values: JsonReader, trail: IntList): void {
    const { texts } = this;
    const start = texts.length;
    texts.byte(OPEN_ARRAY);
    for (let i = 0; i < trail.length; i++) {
      const turn = trail.items[i];
      if (i > 0) texts.byte(COMMA);
      if (turn < 0) values.write(~turn, texts);
      else texts.integer(turn);
    }
    texts.byte(CLOSE_ARRAY);
    this.ends.push(texts.length);
    this.budget.spend(trail.length);
    this.budget.read(texts.length - start);
    this.budget.check(texts.length, DOCUMENT_BYTES_MAX, TOO_MANY_MATCHES);
  }

  /** Returns the value to which a route leads at present, or NONE. */
  follow(route: number, values: JsonReader): Ref {
    const reader = this.open(route);
    let value = ROOT;
    for (let turn = reader.first(ROOT); turn !== NONE && value !== NONE; turn = reader.next(turn)) {
      const isName = reader.kind(turn) === 'string';
      if (values.kind(value) !== (isName ? 'object' : 'array')) return NONE;
      value = isName ? values.member(value, escapedName(reader, turn)) : values.element(value, reader.number(turn));
    }
    return value;
  }

  /**
   * Whether Redis would change the array at route `a` before that at `b`. It takes inner ones first, names in ascending
   * order, and indexes in descending order.
   */
  precedes(a: number, b: number): boolean {
    for (let level = 0; ; level++) {
      const x = this.turn(a, level);
      const y = this.turn(b, level);
      if (x === null || y === null) return x !== null;
      if (x !== y) return typeof x === 'number' ? typeof y === 'number' && x > y : typeof y === 'number' || x < y;
    }
  }

  /** A name of digits counts as an index. */
  private turn(route: number, level: number): string | number | null {
    const reader = this.open(route);
    this.budget.read(this.view.length);
    const turn = reader.element(ROOT, level);
    if (turn === NONE) return null;
    if (reader.kind(turn) !== 'string') return reader.number(turn);
    const name = reader.string(turn).toLatin1();
    return /^\d{1,15}$/.test(name) ? Number(name) : name;
  }

  private open(route: number): JsonReader {
    const { items } = this.ends;
    return this.reader.overText(this.view.set(this.texts.buffer, route === 0 ? 0 : items[route - 1], items[route]));
  }
}
