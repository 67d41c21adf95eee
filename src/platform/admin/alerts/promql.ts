/**
 * Parses the part of PromQL that the rules use, and refuses everything else:
 *
 *     name{a="x", b=~"y|z", c!~"w"}       rate, increase, changes and max_over_time of name{…}[5m] offset 15m    time()
 *     sum, min, max, avg and count by (…)      + - * / < > ==      and or unless      on (…)      group_left ()
 *     label_replace(…), only in the form of `byInstance`
 */
import { assert, HOUR_MS } from '../../../base';

export type Labels = Readonly<Record<string, string>>;

export interface Selector {
  readonly name: string;
  readonly matches: (labels: Labels) => boolean;
  /** Both are 0 for the current value. */
  readonly rangeMs: number;
  readonly offsetMs: number;
}

const RANGE_FUNCTIONS = ['rate', 'increase', 'changes', 'max_over_time'] as const;
const AGGREGATIONS = ['sum', 'min', 'max', 'avg', 'count'] as const;
/** The levels go from the lowest precedence to the highest. */
const OPERATORS = [['or'], ['and', 'unless'], ['<', '>', '=='], ['+', '-'], ['*', '/']] as const;

export type RangeFunction = (typeof RANGE_FUNCTIONS)[number];
export type Aggregation = (typeof AGGREGATIONS)[number];
export type Operator = (typeof OPERATORS)[number][number];

export interface Binary {
  readonly kind: 'binary';
  readonly operator: Operator;
  readonly left: Expression;
  readonly right: Expression;
  /** The labels by which the sides are matched; null for all. */
  readonly on: readonly string[] | null;
  readonly isGroupLeft: boolean;
}

export type Expression =
  | { readonly kind: 'number'; readonly value: number }
  | { readonly kind: 'time' }
  | { readonly kind: 'instant'; readonly selector: Selector }
  | { readonly kind: 'range'; readonly does: RangeFunction; readonly selector: Selector }
  | { readonly kind: 'aggregate'; readonly does: Aggregation; readonly by: readonly string[]; readonly of: Expression }
  | { readonly kind: 'by-instance'; readonly of: Expression }
  | Binary;

const TOKEN = /"[^"\\]*"|\d+(?:\.\d+)?(?:e\d+|[smh])?|\w+|==|=~|!~|\S/g;
const NAME = /^[a-z_]\w*$/i;
const UNIT_MS: Readonly<Record<string, number>> = { s: 1000, m: 60_000, h: HOUR_MS };

const BY_INSTANCE = ', "instance", "$1", "node", "([^/]*).*"';

/** Gives each sample the `instance` of the node that its label `node` names. A worker there stands for its proxy. */
export function byInstance(text: string): string {
  return `label_replace(${text}${BY_INSTANCE})`;
}

/** Returns the tree, and all selectors in it. The texts are constants, so a wrong one fails an assertion. */
export function parsePromql(text: string): { expression: Expression; selectors: Selector[] } {
  const parser = new Parser(text);
  const expression = parser.binary(0);
  parser.check(parser.tokens.length === 0 && !isScalar(expression));
  return { expression, selectors: parser.selectors };
}

export function durationMs(text: string): number {
  const match = /^(\d+)([smh])$/.exec(text);
  assert(match !== null, `'${text}' is no duration`);
  return Number(match[1]) * UNIT_MS[match[2]];
}

function isScalar({ kind }: Expression): boolean {
  return kind === 'number' || kind === 'time';
}

class Parser {
  readonly tokens: string[];
  readonly selectors: Selector[] = [];

  constructor(private readonly text: string) {
    this.tokens = text.match(TOKEN) ?? [];
  }

  binary(level: number): Expression {
    if (level === OPERATORS.length) return this.operand();
    let left = this.binary(level + 1);
    for (let operator; (operator = this.accept(...OPERATORS[level])) !== null;) {
      const isSet = operator === 'and' || operator === 'or' || operator === 'unless';
      const on = this.accept('on') === null ? null : this.names();
      const isGroupLeft = on !== null && !isSet && this.accept('group_left') !== null;
      if (isGroupLeft) this.expect('(', ')');
      const right = this.binary(level + 1);
      const scalars = [left, right].filter(isScalar).length;
      this.check(scalars <= (isSet || on !== null ? 0 : 1));
      left = { kind: 'binary', operator, left, right, on, isGroupLeft };
    }
    return left;
  }

  check(isRight: boolean): void {
    assert(isRight, `unsupported PromQL before '${this.tokens.join(' ')}' in: ${this.text}`);
  }

  private operand(): Expression {
    if (this.tokens[0] === '(') return this.enclosed(() => this.binary(0));
    if (/^\d/.test(this.tokens[0])) return { kind: 'number', value: Number(this.take(/\d$/)) };
    if (this.accept('time') !== null) return this.enclosed(() => ({ kind: 'time' }));
    if (this.accept('label_replace') !== null)
      return this.enclosed(() => {
        const of = this.binary(0);
        this.expect(...BY_INSTANCE.match(TOKEN)!);
        return { kind: 'by-instance', of };
      });
    const range = this.accept(...RANGE_FUNCTIONS);
    if (range !== null) return { kind: 'range', does: range, selector: this.enclosed(() => this.selector(true)) };
    const does = this.accept(...AGGREGATIONS);
    if (does === null) return { kind: 'instant', selector: this.selector(false) };
    this.expect('by');
    const by = this.names();
    const of = this.enclosed(() => this.binary(0));
    this.check(!isScalar(of));
    return { kind: 'aggregate', does, by, of };
  }

  private selector(isRange: boolean): Selector {
    const name = this.take(NAME);
    const matchers = this.tokens[0] === '{' ? this.enclosed(() => this.list(() => this.matcher()), '{}') : [];
    const rangeMs = isRange ? this.enclosed(() => durationMs(this.take(/./)), '[]') : 0;
    const offsetMs = isRange && this.accept('offset') !== null ? durationMs(this.take(/./)) : 0;
    const selector = { name, matches: (labels: Labels) => matchers.every((each) => each(labels)), rangeMs, offsetMs };
    this.selectors.push(selector);
    return selector;
  }

  /** A pattern is a list of words, because the regular expressions of Go and JavaScript differ. */
  private matcher(): (labels: Labels) => boolean {
    const label = this.take(NAME);
    const operator = this.take(/^(=|=~|!~)$/);
    const value = this.take(operator === '=' ? /^".*"$/ : /^"[\w|-]*"$/).slice(1, -1);
    const values = operator === '=' ? [value] : value.split('|');
    return (labels) => values.includes(labels[label] ?? '') !== (operator === '!~');
  }

  private names(): string[] {
    return this.enclosed(() => (this.tokens[0] === ')' ? [] : this.list(() => this.take(NAME))));
  }

  private list<Item>(read: () => Item): Item[] {
    const items = [read()];
    while (this.accept(',') !== null) items.push(read());
    return items;
  }

  private enclosed<Inner>(read: () => Inner, brackets = '()'): Inner {
    this.expect(brackets[0]);
    const inner = read();
    this.expect(brackets[1]);
    return inner;
  }

  private accept<Token extends string>(...choices: readonly Token[]): Token | null {
    return choices.includes(this.tokens[0] as Token) ? (this.tokens.shift() as Token) : null;
  }

  private expect(...tokens: readonly string[]): void {
    for (const token of tokens) this.check(this.accept(token) !== null);
  }

  private take(pattern: RegExp): string {
    this.check(pattern.test(this.tokens[0] ?? ''));
    return this.tokens.shift()!;
  }
}
