/**
 * Pattern: the regular expression of `=~`, in time that is linear in the text.
 *
 * The pattern becomes a nondeterministic automaton, and all states that it can be in advance together over each character
 * (Thompson's method). Every visit of a state is paid from the budget, which neither RegExp nor a library would allow.
 */
import { PATTERN_STATES_MAX, PATTERN_TOO_LARGE, type Budget } from './limits';
import { EDGE, parsePattern, type Term } from './pattern-syntax';

interface State {
  /** What must hold to leave the state; null for a fork. */
  readonly term: Extract<Term, { kind: 'character' | 'position' }> | null;
  next: State | null;
  readonly other: State | null;
  /** The last round in which the state was visited. */
  round: number;
}

/** What it costs to compile one character of a pattern, or to make one state. */
const COMPILE_STEPS = 8;
const VISIT_STEPS = 1 / 3;

export class Pattern {
  private readonly accept: State = { term: null, next: null, other: null, round: 0 };
  /** Null if the pattern is malformed. Then it matches nothing, as in Redis. */
  private readonly start: State | null;
  private size = 0;
  private round = 0;

  constructor(
    source: string,
    private readonly budget: Budget,
  ) {
    budget.spend((4 + source.length) * COMPILE_STEPS);
    const term = parsePattern(source, budget);
    this.start = term === null ? null : this.compile(term, this.accept);
  }

  /** Whether the pattern occurs anywhere in the UTF-8 text `bytes[at, end)`. */
  occursIn(bytes: Uint8Array, at: number, end: number): boolean {
    if (this.start === null) return false;
    let current: State[] = [];
    let following: State[] = [];
    for (let before = EDGE; ;) {
      const code = at < end ? codePointAt(bytes, at) : EDGE;
      current.push(this.start);
      if (this.advance(current, following, before, code)) return true;
      if (code === EDGE) return false;
      [current, following] = [following, current];
      before = code;
      at += code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
    }
  }

  /** Empties `current`, and puts the states after the character `code` into `following`. True if the pattern has ended. */
  private advance(current: State[], following: State[], before: number, code: number): boolean {
    const round = ++this.round;
    for (let state = current.pop(); state !== undefined; state = current.pop()) {
      if (state === this.accept) return true;
      if (state.round === round) continue;
      state.round = round;
      this.budget.spend(VISIT_STEPS);
      const { term } = state;
      if (term === null) current.push(state.next!, state.other!);
      else if (term.kind === 'position') {
        if (term.holds(before, code)) current.push(state.next!);
      } else if (code !== EDGE && term.has(code)) following.push(state.next!);
    }
    return false;
  }

  /** Returns the state from which `term` leads to `next`. */
  private compile(term: Term, next: State): State {
    this.budget.spend(COMPILE_STEPS);
    switch (term.kind) {
      case 'character':
      case 'position':
        return this.state(term, next, null);
      case 'sequence':
        return term.terms.reduceRight((rest, each) => this.compile(each, rest), next);
      case 'choice':
        return term.terms.map((each) => this.compile(each, next)).reduce((a, b) => this.state(null, a, b));
      case 'repetition': {
        let first = next;
        if (term.max === Infinity) {
          first = this.state(null, null, next);
          first.next = this.compile(term.term, first);
        } else {
          for (let i = term.min; i < term.max; i++) first = this.state(null, this.compile(term.term, first), next);
        }
        for (let i = 0; i < term.min; i++) first = this.compile(term.term, first);
        return first;
      }
    }
  }

  private state(term: State['term'], next: State | null, other: State | null): State {
    this.size++;
    this.budget.check(this.size, PATTERN_STATES_MAX, PATTERN_TOO_LARGE);
    return { term, next, other, round: 0 };
  }
}

function codePointAt(bytes: Uint8Array, at: number): number {
  const first = bytes[at];
  if (first < 0x80) return first;
  const length = Math.clz32(~first << 24);
  let code = first & (0x7f >> length);
  for (let i = 1; i < length; i++) code = (code << 6) | (bytes[at + i] & 0x3f);
  return code;
}
