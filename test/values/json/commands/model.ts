/** A plain model of documents and paths: trees of objects, and random paths that come with their meaning as a function. */
import type { Random } from '../../../../src/base';

export type Value = null | boolean | number | string | Place[] | Map<string, Place>;

/** A value keeps its place when it is replaced. */
export interface Place {
  value: Value;
}

type Select = (place: Place, root: Place) => Place[];
type Holds = (place: Place, root: Place) => boolean;

const NAMES = ['a', 'b', 'c', '2', 'é"\\', ''];
const SCALARS = [null, true, false, 0, 1, 2, -7, 0.5, 'x', 'xy', 'é"', '],'];

export function textOf({ value }: Place): string {
  if (Array.isArray(value)) return `[${value.map(textOf).join(',')}]`;
  if (!(value instanceof Map)) return JSON.stringify(value);
  return `{${[...value].map(([name, place]) => `${JSON.stringify(name)}:${textOf(place)}`).join(',')}}`;
}

export function childrenOf({ value }: Place): Place[] {
  return Array.isArray(value) || value instanceof Map ? [...value.values()] : [];
}

/** A place and all below it, in the order of the text. */
export function within(place: Place): Place[] {
  return [place, ...childrenOf(place).flatMap(within)];
}

export function areEqual(a: Value, b: Value | undefined): boolean {
  if (Array.isArray(a) && Array.isArray(b))
    return a.length === b.length && a.every((x, i) => areEqual(x.value, b[i].value));
  if (!(a instanceof Map && b instanceof Map)) return a === b;
  return a.size === b.size && [...a].every(([name, x]) => areEqual(x.value, b.get(name)?.value));
}

const isLess = (a: Value, b: Value): boolean => typeof a === typeof b && typeof a !== 'object' && a < (b as typeof a);
const isAtMost = (a: Value, b: Value): boolean => isLess(a, b) || (a === b && (a === null || typeof a !== 'object'));
const RELATIONS = Object.entries<(a: Value, b: Value) => boolean>({
  '==': areEqual,
  '!=': areEqual,
  '<': isLess,
  '<=': isAtMost,
  '>': (a, b) => isLess(b, a),
  '>=': (a, b) => isAtMost(b, a),
});

export class Generator {
  constructor(readonly random: Random) {}

  pick<T>(choices: readonly T[]): T {
    return choices[this.random.below(choices.length)];
  }

  index(): number {
    return this.random.below(8) - 4;
  }

  /** A value that has about so many values in it. */
  place(size: number): Place {
    const { random } = this;
    if (size < 1) return { value: random.below(300) === 0 ? 'long'.repeat(300) : this.pick(SCALARS) };
    const length = random.below(size > 100 ? 40 : 5) + Number(size > 5);
    const children = Array.from({ length }, () => this.place((2 * size * random.fraction()) / length - 1));
    if (random.below(2) === 0) return { value: children };
    return { value: new Map(children.map((child, i) => [i < 6 ? this.pick(NAMES) : `n${i}`, child])) };
  }

  /** The steps of a path, without its start. */
  steps(count: number, hasFilters = true): [string, Select] {
    if (count === 0) return ['', (place) => [place]];
    const [text, select] = this.step(hasFilters);
    const [restText, rest] = this.steps(count - 1, hasFilters);
    const all: Select = (place, root) => select(place, root).flatMap((child) => rest(child, root));
    if (!hasFilters || this.random.below(3) > 0) return [text + restText, all];
    return [text.replace(/^\.?/, '..') + restText, (place, root) => within(place).flatMap((each) => all(each, root))];
  }

  private step(hasFilters: boolean): [string, Select] {
    const length = this.pick([1, 1, 3]);
    const kind = this.random.below(hasFilters ? 5 : 4);
    if (kind === 0) return [this.pick(['.*', '[*]', '.[ * ]']), childrenOf];
    if (kind === 1) {
      const names = Array.from({ length }, () => this.pick(NAMES));
      const text = /^\w$/.test(names.join(',')) ? `.${names[0]}` : JSON.stringify(names);
      return [text, ({ value }) => names.flatMap((name) => (value instanceof Map ? (value.get(name) ?? []) : []))];
    }
    if (kind === 2) {
      const indexes = Array.from({ length }, () => this.index());
      return [
        `[${indexes.join(', ')}]`,
        ({ value }) => indexes.flatMap((i) => (Array.isArray(value) ? value.slice(i).slice(0, 1) : [])),
      ];
    }
    if (kind === 3) {
      const start = this.pick([undefined, this.index()]);
      const end = this.pick([undefined, this.index()]);
      return [
        `[${start ?? ''}:${end ?? ''}:${length}]`,
        ({ value }) => (Array.isArray(value) ? value.slice(start, end).filter((_, i) => i % length === 0) : []),
      ];
    }
    const [text, holds] = this.condition();
    return [`[?${text}]`, (place, root) => childrenOf(place).filter((child) => holds(child, root))];
  }

  private condition(): [string, Holds] {
    const kind = this.random.below(6);
    if (kind === 0) {
      const [a, b, c] = Array.from({ length: 3 }, () => this.condition());
      return [`(${a[0]} || ${b[0]}&&${c[0]})`, (...at) => a[1](...at) || (b[1](...at) && c[1](...at))];
    }
    const [leftText, left] = this.operand();
    if (kind === 1) return [leftText, (...at) => left(...at).length > 0];
    const [rightText, right] = this.operand();
    const [sign, relation] = this.pick(RELATIONS);
    return [
      leftText + sign + rightText,
      (...at) => left(...at).some((a) => right(...at).some((b) => relation(a.value, b.value))) !== (sign === '!='),
    ];
  }

  private operand(): [string, Select] {
    const start = this.pick(['@', '@', '$', '']);
    const value = this.pick(SCALARS);
    if (start === '') return [JSON.stringify(value), () => [{ value }]];
    const [text, select] = this.steps(this.random.below(2), false);
    return [start + text, (place, root) => select(start === '@' ? place : root, root)];
  }
}
