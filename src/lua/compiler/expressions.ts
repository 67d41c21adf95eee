/**
 * ExpressionCompiler: writes one statement of JavaScript for each operation, in Lua's order of evaluation.
 *
 * Its methods return an *atom*: a constant, a variable or a temporary, which can be read several times without an
 * effect. A temporary stays reserved until the enclosing expression or statement is complete.
 */
import type { ArithmeticEvent } from '../runtime/operators';
import type { Origin } from '../runtime/site';
import { SHORT_STRING_MAX, untilZero } from '../runtime/strings';
import { UNINDEXED_ENTRIES_MAX } from '../runtime/table';
import { ELEMENTS_PER_PART } from '../syntax/expression-parser';
import type { ArithmeticOperator, Expression, FunctionBody, NodeOf, OrderOperator, TableField } from '../syntax/tree';
import { isBoxed, NIL, type FunctionWriter } from './function-writer';
import { isBoolean, isNumber } from './inference';

export const EVENTS: Readonly<Record<ArithmeticOperator, ArithmeticEvent>> = {
  '+': '__add',
  '-': '__sub',
  '*': '__mul',
  '/': '__div',
  '%': '__mod',
  '^': '__pow',
};

export const GLOBALS = 'environment.globals';

export abstract class ExpressionCompiler {
  constructor(protected readonly out: FunctionWriter) {}

  /** Compiles an inner function, and returns the code that makes a closure of it. */
  protected abstract closure(body: FunctionBody): string;

  /** The first value of an expression. Expressions that are evaluated later cannot change it. */
  protected value(node: Expression): string {
    const { out } = this;
    if (node.kind === 'constant') return out.literal(node);
    if (node.kind === 'parentheses') return this.value(node.inner);
    if (node.kind === 'variable' && !isBoxed(node.variable)) return out.valueOf(node.variable);
    const target = out.temporary();
    this.store(target, node);
    return target;
  }

  /** The same, but a local variable is read only when the operator runs, as in Lua. */
  protected operand(node: Expression): string {
    if (node.kind === 'parentheses') return this.operand(node.inner);
    const isLocal = node.kind === 'variable' && !this.out.isUpvalue(node.variable);
    return isLocal ? this.out.valueOf(node.variable) : this.value(node);
  }

  /** A condition of JavaScript that holds if the expression is neither nil nor false. */
  protected condition(node: Expression): string {
    return truthOf(node, this.value(node));
  }

  protected copy(code: string): string {
    const target = this.out.temporary();
    this.out.write(`${target} = ${code};`);
    return target;
  }

  /** Exactly `count` values of a list of expressions. */
  protected values(nodes: readonly Expression[], count: number): string[] {
    const isExpanded = nodes.length < count && endsOpen(nodes);
    const atoms = (isExpanded ? nodes.slice(0, -1) : nodes).map((node) => this.value(node));
    const rest = isExpanded ? this.copy(`allOf(${this.results(nodes.at(-1)!)})`) : null;
    return Array.from({ length: count }, (_, i) => atoms[i] ?? (rest === null ? NIL : `${rest}[${i - atoms.length}]`));
  }

  /** The code of a new array with the atoms in `before` and all values of a list of expressions. */
  protected array(nodes: readonly Expression[], before: readonly string[] = []): string {
    const isOpen = endsOpen(nodes);
    const atoms = [...before, ...(isOpen ? nodes.slice(0, -1) : nodes).map((node) => this.value(node))];
    return isOpen ? `spread([${atoms.join()}], ${this.results(nodes.at(-1)!)})` : `[${atoms.join()}]`;
  }

  /** All results of a call, or `...`. */
  protected results(node: Expression): string {
    if (node.kind !== 'call') return 'varargs';
    const target = this.out.temporary();
    this.out.operation(target, this.call(node, 'call'));
    return target;
  }

  /** Evaluates the function and its arguments, and returns the code of the call. */
  protected call({ target, method, args, line }: NodeOf<'call'>, kind: 'call' | 'tail call'): string {
    const { out } = this;
    out.needGenerator();
    const subject = this.value(target);
    const called = method === null ? subject : out.temporary();
    if (method !== null) this.field(called, subject, method.name, out.site(method.line, this.originOf(target)));
    const origin: Origin | null = method === null ? this.originOf(target) : { kind: 'method', name: method.name };
    const callee = `callee(${called}, ${out.site(line, origin, null, kind)})`;
    const self = method === null ? [] : [subject];
    if (endsOpen(args)) return `apply(${callee}, ${this.array(args, self)})`;
    return `${callee}(${[...self, ...args.map((node) => this.value(node))].join()})`;
  }

  protected originOf(node: Expression): Origin | null {
    return originOf(node, this.out);
  }

  /** Evaluates an expression into the newest temporary. */
  private store(target: string, node: Expression): void {
    const { out } = this;
    const { temporaries } = out;
    // The first operand may use the same temporary. So a long chain such as `a + b + c` needs only one.
    if (node.kind === 'index' || node.kind === 'call' || node.kind === 'binary') out.temporaries--;
    this.evaluate(target, node);
    out.temporaries = temporaries;
  }

  private evaluate(target: string, node: Expression): void {
    const { out } = this;
    switch (node.kind) {
      case 'constant':
        return out.write(`${target} = ${out.literal(node)};`);
      case 'variable':
        return out.write(`${target} = ${out.valueOf(node.variable)};`);
      case 'varargs':
        return out.write(`${target} = varargs[0];`);
      case 'function':
        return out.write(`${target} = ${this.closure(node.body)};`);
      case 'parentheses':
        return this.store(target, node.inner);
      case 'global':
        return this.field(target, GLOBALS, node.name, out.site(node.line));
      case 'index':
        return this.index(target, node);
      case 'call':
        out.operation(target, this.call(node, 'call'));
        return out.write(`${target} = firstOf(${target});`);
      case 'table':
        return this.table(target, node.fields);
      case 'unary':
        return this.unary(target, node);
      case 'binary':
        return this.binary(target, node);
    }
  }

  private field(target: string, object: string, name: string, site: string): void {
    const read = name.length > SHORT_STRING_MAX ? 'getIndex' : 'getField';
    this.out.operation(target, `${read}(${object}, ${this.out.constant(name)}, ${site})`);
  }

  private index(target: string, { object, key, line }: NodeOf<'index'>): void {
    const table = this.operand(object);
    const site = this.out.site(line, this.originOf(object));
    const name = stringOf(key);
    if (name === null) this.out.operation(target, `getIndex(${table}, ${this.operand(key)}, ${site})`);
    else this.field(target, table, name, site);
  }

  // ── operators ────────────────────────────────────────────────────────────────────────────────────────────────

  private unary(target: string, { operator, operand, line }: NodeOf<'unary'>): void {
    const { out } = this;
    if (operator === 'not') return out.write(`${target} = !(${this.condition(operand)});`);
    const atom = this.operand(operand);
    const site = out.site(line, this.originOf(operand));
    if (operator === '#') return out.write(`${target} = lengthOf(${atom}, ${site});`);
    this.numeric(target, isNumber(operand) ? [] : [atom], `-${atom}`, `arithmetic("__unm", ${atom}, ${atom}, ${site})`);
  }

  private binary(target: string, node: NodeOf<'binary'>): void {
    const { out } = this;
    const { operator, left, right } = node;
    if (operator === 'and' || operator === 'or') return this.logical(node);
    const a = operator === '..' ? this.value(left) : this.operand(left);
    const b = this.operand(right);
    if (operator === '==' || operator === '~=') return this.equality(target, node, a, b);
    const site = out.site(node.line, this.originOf(left), this.originOf(namedOperandOf(node)));
    if (operator === '..') return out.operation(target, `concat(${a}, ${b}, ${site})`);
    const unknown = [...(isNumber(left) ? [] : [a]), ...(isNumber(right) ? [] : [b])];
    this.numeric(target, unknown, onNumbers(operator, a, b), onAnyValues(operator, a, b, site));
  }

  /** Uses the `fast` code if all `unknown` atoms are numbers. */
  private numeric(target: string, unknown: readonly string[], fast: string, general: string): void {
    if (unknown.length === 0) return this.out.write(`${target} = ${fast};`);
    const test = unknown.map((atom) => `typeof ${atom} === "number"`).join(' && ');
    this.out.operation(target, general, `if (${test}) ${target} = ${fast}; else `);
  }

  private equality(target: string, { operator, left, right, line }: NodeOf<'binary'>, a: string, b: string): void {
    const { out } = this;
    if (isSmallPrimitive(left) || isSmallPrimitive(right)) out.write(`${target} = ${a} === ${b};`);
    else out.operation(target, `equals(${a}, ${b}, ${out.site(line)})`);
    if (operator === '~=') out.write(`${target} = !${target};`);
  }

  private logical({ operator, left, right }: NodeOf<'binary'>): void {
    const { out } = this;
    const target = out.temporary();
    this.store(target, left);
    out.write(`if (${operator === 'or' ? '!' : ''}(${truthOf(left, target)})) {`);
    this.store(target, right);
    out.write('}');
  }

  // ── table constructors ───────────────────────────────────────────────────────────────────────────────────────

  private table(target: string, fields: readonly TableField[]): void {
    const { out } = this;
    if (fields.length === 0) {
      out.write(`${target} = new Table();`);
    } else if (isShortList(fields)) {
      out.write(`${target} = new Table(${this.array(fields.map(({ value }) => value))});`);
    } else if (isSmallRecord(fields)) {
      const entries = fields.flatMap(({ key, value }) => [this.value(key!), this.value(value)]);
      out.write(`${target} = new Table(${NIL}, [${entries.join()}]);`);
    } else {
      out.write(`${target} = new Table();`);
      this.fillTable(target, fields);
    }
  }

  private fillTable(table: string, fields: readonly TableField[]): void {
    const { out } = this;
    const { temporaries } = out;
    let offset = 0;
    let waiting: string[] = [];
    const storeWaiting = (last: readonly Expression[]): void => {
      out.write(`${table}.fill(${offset}, ${this.array(last, waiting)});`);
      out.temporaries = temporaries;
      offset += waiting.length;
      waiting = [];
    };
    for (const [i, { key, value, line }] of fields.entries()) {
      if (key !== null) {
        const reserved = out.temporaries;
        out.write(`setRaw(${table}, ${this.operand(key)}, ${this.operand(value)}, ${out.site(line)});`);
        out.temporaries = reserved;
      } else if (i === fields.length - 1) {
        storeWaiting([value]);
      } else if (waiting.push(this.value(value)) === ELEMENTS_PER_PART) {
        storeWaiting([]);
      }
    }
    if (waiting.length > 0) storeWaiting([]);
  }
}

/** How an error message names the value of an expression. */
export function originOf(node: Expression, scope?: Pick<FunctionWriter, 'isUpvalue'>): Origin | null {
  switch (node.kind) {
    case 'variable':
      return { kind: scope?.isUpvalue(node.variable) === true ? 'upvalue' : 'local', name: node.variable.name };
    case 'global':
      return { kind: 'global', name: node.name };
    case 'index':
      return { kind: 'field', name: untilZero(stringOf(node.key) ?? '?') };
    case 'parentheses':
      return originOf(node.inner, scope);
    default:
      return null;
  }
}

/** The expression after which the right operand is named. In `a .. b .. c`, Lua gives `b .. c` the name of `b`. */
export function namedOperandOf({ operator, right }: NodeOf<'binary'>): Expression {
  return operator === '..' && right.kind === 'binary' && right.operator === '..' ? right.left : right;
}

function onNumbers(operator: ArithmeticOperator | OrderOperator, a: string, b: string): string {
  if (operator === '%') return `modulo(${a}, ${b})`;
  return operator === '^' ? `power(${a}, ${b})` : `${a} ${operator} ${b}`;
}

function onAnyValues(operator: ArithmeticOperator | OrderOperator, a: string, b: string, site: string): string {
  if (operator === '<') return `lessThan(${a}, ${b}, ${site})`;
  if (operator === '>') return `lessThan(${b}, ${a}, ${site})`;
  if (operator === '<=') return `lessOrEqual(${a}, ${b}, ${site})`;
  if (operator === '>=') return `lessOrEqual(${b}, ${a}, ${site})`;
  return `arithmetic("${EVENTS[operator]}", ${a}, ${b}, ${site})`;
}

function truthOf(node: Expression, atom: string): string {
  return isBoolean(node) ? atom : `${atom} !== ${NIL} && ${atom} !== false`;
}

/** Whether the last expression of a list can have any number of values. */
function endsOpen(nodes: readonly Expression[]): boolean {
  const kind = nodes.at(-1)?.kind;
  return kind === 'call' || kind === 'varargs';
}

function stringOf(node: Expression | null): string | null {
  if (node?.kind === 'parentheses') return stringOf(node.inner);
  return node?.kind === 'constant' && typeof node.value === 'string' ? node.value : null;
}

/** Whether a comparison with this value is fast and calls no metamethod. */
function isSmallPrimitive(node: Expression): boolean {
  return node.kind === 'constant' ? (stringOf(node) ?? '').length <= SHORT_STRING_MAX : isNumber(node);
}

export function isShortList(fields: readonly TableField[]): boolean {
  return fields.length <= ELEMENTS_PER_PART && fields.every(({ key }) => key === null);
}

export function isSmallRecord(fields: readonly TableField[]): boolean {
  if (fields.length > UNINDEXED_ENTRIES_MAX) return false;
  const names = new Set(fields.map(({ key }) => stringOf(key)));
  return names.size === fields.length && !names.has(null);
}
