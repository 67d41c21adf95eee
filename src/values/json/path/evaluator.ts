/**
 * Evaluator: finds the values of a document that a path matches, in the order in which Redis reports them.
 *
 * It works on the stored text and makes no object for a value. The matches are references in one list. The paths inside a
 * filter put theirs on top of that list, and take them off when the condition is decided.
 */
import type { Keyspace } from '../../../storage';
import { JsonReader, NAME_FRAME_BYTES, NONE, ROOT, type Ref } from '../document/reader';
import { Comparer } from './comparer';
import { MATCHES_MAX, OPEN_STEPS_MAX, PATH_TOO_DEEP, TOO_MANY_MATCHES, type Budget } from './limits';
import { IntList } from './lists';
import type { Comparison, Condition, Operand, Path, Step } from './path';
import type { Routes } from './routes';

/** What it costs to find an element by its index. */
const LOOKUP_STEPS = 8;

export class Evaluator {
  readonly matches = new IntList();
  readonly comparer: Comparer;
  private readonly leftLiteral: JsonReader;
  private readonly rightLiteral: JsonReader;
  /** The way to the current value, as `Routes.add` takes it. */
  private readonly trail = new IntList();
  private routes: Routes | null = null;
  /** What `$` means in a filter. As in Redis, inside a path from `@` it is the start of that path. */
  private root = ROOT;
  /** The step before which the path is taken to end. */
  private stop: Step | null = null;

  constructor(
    keyspace: Keyspace,
    private readonly values: JsonReader,
    private readonly path: Path,
    private readonly budget: Budget,
  ) {
    this.comparer = new Comparer(budget);
    this.leftLiteral = new JsonReader(keyspace);
    this.rightLiteral = new JsonReader(keyspace);
  }

  /** Fills `matches`, and adds the route of each match to `routes`. The steps from `stop` on are left out. */
  select(routes: Routes | null = null, stop: Step | null = null): void {
    this.matches.length = 0;
    if (this.path.isSimple && routes === null) {
      const value = this.find(stop);
      if (value !== NONE) this.matches.push(value);
      return;
    }
    this.trail.length = 0;
    this.routes = routes;
    this.root = ROOT;
    this.stop = stop;
    this.visit(ROOT, this.path.first);
  }

  /** Returns the only match of a simple path, or NONE. */
  find(stop: Step | null = null): Ref {
    const { values, path } = this;
    let value = ROOT;
    for (let step = path.first; step !== null && step !== stop && value !== NONE; step = step.next) {
      const isName = step.kind === 'name';
      if (values.kind(value) !== (isName ? 'object' : 'array')) return NONE;
      value = isName ? values.member(value, path.text(step)) : values.element(value, this.index(value, step.start));
    }
    return value;
  }

  /** As in Redis, an index before the start of an array means its first element. */
  private index(array: Ref, index: number): number {
    return index >= 0 ? index : Math.max(0, this.values.length(array) + index);
  }

  private visit(value: Ref, step: Step | null): void {
    if (step === null || step === this.stop) {
      this.budget.check(this.matches.length + 1, MATCHES_MAX, TOO_MANY_MATCHES);
      this.matches.push(value);
      this.routes?.add(this.values, this.trail);
      return;
    }
    const kind = this.values.kind(value);
    if (kind !== 'array' && kind !== 'object') return;
    switch (step.kind) {
      case 'name':
        if (kind === 'object') this.visitNames(value, step);
        return;
      case 'index':
        if (kind === 'array') this.visitIndexes(value, step);
        return;
      case 'slice':
        if (kind === 'array') this.visitSlice(value, step);
        return;
      case 'descent':
        this.visit(value, step.next);
        return this.visitChildren(value, kind === 'object', null, step);
      case 'all':
      case 'filter':
        return this.visitChildren(value, kind === 'object', step.condition, step.next);
    }
  }

  private enter(child: Ref, turn: number, step: Step | null): void {
    this.trail.push(turn);
    this.budget.check(this.trail.length, OPEN_STEPS_MAX, PATH_TOO_DEEP);
    this.visit(child, step);
    this.trail.length--;
  }

  private visitNames(object: Ref, step: Step): void {
    const { values, budget } = this;
    for (let name: Step | null = step; name !== null; name = name.alternative) {
      const nameBytes = name.end - name.start;
      const child = values.member(object, this.path.text(name));
      budget.read(nameBytes);
      budget.skip(child === NONE ? values.size(object) : child - object);
      if (child !== NONE) this.enter(child, ~(child - nameBytes - NAME_FRAME_BYTES), step.next);
    }
  }

  private visitIndexes(array: Ref, step: Step): void {
    const size = this.values.size(array);
    for (let each: Step | null = step; each !== null; each = each.alternative) {
      this.budget.skip(size);
      const index = this.index(array, each.start);
      const child = this.values.element(array, index);
      if (child !== NONE) this.enter(child, index, step.next);
    }
  }

  private visitSlice(array: Ref, { start, end, stride, next }: Step): void {
    const { values, budget } = this;
    budget.skip(values.size(array));
    const stop = Math.min(this.index(array, end), values.length(array));
    let child = NONE;
    for (let index = this.index(array, start); index < stop; index += stride) {
      if (stride > 1) budget.spend(LOOKUP_STEPS);
      child = stride === 1 && child !== NONE ? values.next(child) : values.element(array, index);
      budget.skip(values.size(child));
      this.enter(child, index, next);
    }
  }

  private visitChildren(container: Ref, isObject: boolean, condition: Condition | null, step: Step | null): void {
    const { values } = this;
    for (let item = values.first(container), index = 0; item !== NONE; index++) {
      const child = isObject ? values.valueAfter(item) : item;
      if (condition === null || this.holds(condition, child)) this.enter(child, isObject ? ~item : index, step);
      const next = values.next(child);
      this.budget.skip((next === NONE ? values.end(child) : next) - item);
      item = next;
    }
  }

  private holds(condition: Condition, current: Ref): boolean {
    const { matches } = this;
    const base = matches.length;
    switch (condition.kind) {
      case '&&':
        for (const part of condition.parts) if (!this.holds(part, current)) return false;
        return true;
      case '||':
        for (const part of condition.parts) if (this.holds(part, current)) return true;
        return false;
      case 'exists': {
        this.collect(condition.operand, current);
        const exists = matches.length > base;
        matches.length = base;
        return exists;
      }
      case 'comparison': {
        const isFound = this.hasPair(condition, current);
        matches.length = base;
        return isFound !== (condition.operator === '!=');
      }
    }
  }

  /** Whether the operator holds for any value on its left and any on its right. For `!=` it looks for equal ones. */
  private hasPair({ operator, left, right }: Comparison, current: Ref): boolean {
    const { matches, comparer } = this;
    const base = matches.length;
    this.collect(left, current);
    const middle = matches.length;
    if (middle === base) return false;
    this.collect(right, current);
    const test = operator === '!=' ? '==' : operator;
    for (let i = base; i < middle; i++) {
      for (let j = middle; j < matches.length; j++) {
        const a = this.readerOf(left, this.leftLiteral);
        const b = this.readerOf(right, this.rightLiteral);
        if (comparer.holds(test, a, matches.items[i], b, matches.items[j])) return true;
      }
    }
    return false;
  }

  private readerOf(operand: Operand, forLiteral: JsonReader): JsonReader {
    if (operand.kind !== 'literal') return this.values;
    this.budget.read(operand.end - operand.start);
    return forLiteral.overText(this.path.text(operand));
  }

  private collect(operand: Operand, current: Ref): void {
    this.budget.spend(1);
    if (operand.kind === 'literal') return this.matches.push(ROOT);
    const { root, routes } = this;
    if (operand.kind === 'current') this.root = current;
    this.routes = null;
    this.visit(this.root, operand.first);
    this.root = root;
    this.routes = routes;
  }
}
