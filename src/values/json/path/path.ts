/**
 * Path: a parsed JSONPath or legacy path, as a chain of steps.
 *
 * One Path serves all commands, and reuses its first steps and the buffer of its names. So a path without a filter
 * allocates nothing, and needs no cache.
 */
import { Bytes } from '../../../base';
import { TextBuffer } from '../text/text-buffer';

export type StepKind = 'name' | 'index' | 'slice' | 'all' | 'descent' | 'filter';

/** A range of `Path.texts`. */
interface TextRange {
  readonly start: number;
  readonly end: number;
}

export class Step {
  kind: StepKind = 'all';
  /** The range of a name in `Path.texts`, or the bounds of a slice. An index has only a start. */
  start = 0;
  end = 0;
  stride = 1;
  condition: Condition | null = null;
  /** The next name or index in the same brackets. */
  alternative: Step | null = null;
  next: Step | null = null;
}

/** An operator stands before those that are its beginning. */
export const OPERATORS = ['==', '!=', '<=', '>=', '<', '>', '=~'] as const;
export type Operator = (typeof OPERATORS)[number];

export type Operand =
  { readonly kind: 'current' | 'root'; readonly first: Step | null } | ({ readonly kind: 'literal' } & TextRange);

export interface Comparison {
  readonly kind: 'comparison';
  readonly operator: Operator;
  readonly left: Operand;
  readonly right: Operand;
}

export type Condition =
  | { readonly kind: '&&' | '||'; readonly parts: readonly Condition[] }
  | { readonly kind: 'exists'; readonly operand: Operand }
  | Comparison;

const STEPS_KEPT = 32;

export class Path {
  /** A legacy path yields one result or an error, and a JSONPath one result for each match. */
  isLegacy = true;
  /** Whether every step is one name or one index. */
  isSimple = true;
  /** The reply to a malformed path. Redis sends it only when the path is used. */
  error: string | null = null;
  first: Step | null = null;
  last: Step | null = null;
  /** The names with canonical escapes, and the literals of filters as JSON. */
  readonly texts = new TextBuffer();
  private readonly view = new Bytes();
  private readonly kept = Array.from({ length: STEPS_KEPT }, () => new Step());
  private stepCount = 0;

  get isRoot(): boolean {
    return this.first === null && this.error === null;
  }

  /** Makes this the path of the root. */
  reset(isLegacy: boolean): void {
    for (let i = Math.min(this.stepCount, STEPS_KEPT) - 1; i >= 0; i--) {
      const step = this.kept[i];
      step.condition = step.alternative = step.next = null;
    }
    this.isLegacy = isLegacy;
    this.isSimple = true;
    this.error = this.first = this.last = null;
    this.stepCount = 0;
    this.texts.clear();
  }

  newStep(kind: StepKind, start = 0, end = 0): Step {
    const step = this.stepCount < STEPS_KEPT ? this.kept[this.stepCount] : new Step();
    this.stepCount++;
    step.kind = kind;
    step.start = start;
    step.end = end;
    if (kind !== 'name' && kind !== 'index') this.isSimple = false;
    return step;
  }

  /** Returns a name or a literal. The view is valid until the next call. */
  text({ start, end }: TextRange): Bytes {
    return this.view.set(this.texts.buffer, start, end);
  }
}
