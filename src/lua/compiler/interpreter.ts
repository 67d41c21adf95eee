/**
 * Interpreter: runs a chunk without loops and functions directly from its syntax tree.
 *
 * Such a chunk does each operation at most once, so compiling pays only if it is called again. The interpreter uses the
 * same runtime as compiled code, and must give the same results and messages. Its methods are generators, so that it can be
 * interrupted in the same way (runtime/machine.ts).
 */
import { apply, callee, spread } from '../runtime/calls';
import { getIndex, setIndex, setRaw } from '../runtime/indexing';
import { enter, mustPause } from '../runtime/machine';
import { arithmetic, concat, equals, lengthOf, lessOrEqual, lessThan } from '../runtime/operators';
import { Site, type Origin } from '../runtime/site';
import { Table } from '../runtime/table';
import {
  firstOf,
  isTruthy,
  NO_RESULTS,
  PENDING,
  type Activation,
  type LuaValue,
  type Outcome,
  type Results,
} from '../runtime/values';
import { ELEMENTS_PER_PART } from '../syntax/expression-parser';
import type { Block, Expression, NodeOf, Statement, StatementOf, TableField } from '../syntax/tree';
import type { Environment } from './compile';
import { EVENTS, isShortList, isSmallRecord, namedOperandOf, originOf } from './expressions';

/** Each level of the tree takes room on the stack of JavaScript. */
const DEPTH_MAX = 40;
/** The result of a block that has not returned. */
const GO_ON = Symbol('go on');

type Steps<Result> = Generator<unknown, Result, Results>;

export function canInterpret(nodes: readonly (Statement | Expression | null)[], depth = 0): boolean {
  const inner = (each: typeof nodes): boolean => depth < DEPTH_MAX && canInterpret(each, depth + 1);
  return nodes.every((node) => {
    switch (node?.kind) {
      case undefined:
      case 'constant':
      case 'variable':
      case 'global':
        return true;
      case 'index':
        return inner([node.object, node.key]);
      case 'table':
        return node.fields.every(({ key, value }) => inner([key, value]));
      case 'parentheses':
        return inner([node.inner]);
      case 'unary':
        return inner([node.operand]);
      case 'binary':
        return inner([node.left, node.right]);
      case 'call':
        return inner([node.target]) && inner(node.args);
      case 'local':
      case 'return':
        return inner(node.values);
      case 'assignment':
        return inner(node.targets) && inner(node.values);
      case 'call statement':
        return inner([node.call]);
      case 'do':
        return inner(node.block);
      case 'if':
        return (
          node.branches.every(({ block, condition }) => inner([condition]) && inner(block)) && inner(node.otherwise)
        );
      default:
        return false;
    }
  });
}

/** Calls a chunk that `canInterpret` has accepted. */
export function interpret(block: Block, name: string, environment: Environment): Outcome {
  return enter(new Interpreter(name, environment).run(block));
}

class Interpreter {
  private readonly locals: LuaValue[] = [];

  constructor(
    private readonly name: string,
    private readonly environment: Environment,
  ) {}

  *run(block: Block): Activation {
    const outcome = yield* this.block(block);
    return outcome === GO_ON ? NO_RESULTS : outcome;
  }

  private *block(block: Block): Steps<Outcome | typeof GO_ON> {
    for (const node of block) {
      if (node.kind === 'return') {
        if (node.values.length !== 1) return yield* this.list(node.values);
        const [only] = node.values;
        return only.kind === 'call' ? yield* this.call(only, 'tail call') : yield* this.value(only);
      } else if (node.kind === 'local') {
        const values = yield* this.list(node.values);
        node.variables.forEach(({ slot }, i) => (this.locals[slot] = values[i]));
      } else if (node.kind === 'assignment') {
        yield* this.assign(node);
      } else if (node.kind === 'call statement') {
        yield* this.value(node.call);
      } else if (node.kind === 'do' || node.kind === 'if') {
        const outcome = yield* this.block(node.kind === 'do' ? node.block : yield* this.branchOf(node));
        if (outcome !== GO_ON) return outcome;
      }
    }
    return GO_ON;
  }

  private *branchOf({ branches, otherwise }: StatementOf<'if'>): Steps<Block> {
    for (const { block, condition } of branches) if (isTruthy(yield* this.value(condition))) return block;
    return otherwise;
  }

  /** Lua evaluates both sides from left to right, and then assigns from right to left. */
  private *assign({ line, targets, values }: StatementOf<'assignment'>): Steps<void> {
    const places: LuaValue[][] = [];
    for (const target of targets)
      places.push(target.kind === 'index' ? [yield* this.value(target.object), yield* this.value(target.key)] : []);
    const assigned = yield* this.list(values);
    for (let i = targets.length - 1; i >= 0; i--) {
      const target = targets[i];
      if (target.kind === 'variable') {
        this.locals[target.variable.slot] = assigned[i];
        continue;
      }
      const [table, key] = target.kind === 'global' ? [this.environment.globals, target.name] : places[i];
      const site = this.site(line, target.kind === 'global' ? null : target.object);
      if (setIndex(table, key, assigned[i], site) === PENDING) yield;
    }
  }

  /** Appends the first value of each expression, and all values of a call at the end. */
  private *list(nodes: readonly Expression[], values: LuaValue[] = []): Steps<LuaValue[]> {
    for (let i = 0; i < nodes.length; i++) {
      const node = nodes[i];
      if (node.kind === 'call' && i === nodes.length - 1) {
        const outcome = yield* this.call(node, 'call');
        return spread(values, outcome === PENDING ? yield outcome : outcome);
      }
      values.push(node.kind === 'constant' ? node.value : yield* this.value(node));
    }
    return values;
  }

  private *value(node: Expression): Steps<LuaValue> {
    let outcome: Outcome;
    if (mustPause(1)) yield;
    if (node.kind === 'constant') return node.value;
    if (node.kind === 'variable') return this.locals[node.variable.slot];
    if (node.kind === 'parentheses') return yield* this.value(node.inner);
    if (node.kind === 'table') return yield* this.table(node.fields);
    if (node.kind === 'global') outcome = getIndex(this.environment.globals, node.name, this.site(node.line));
    else if (node.kind === 'index')
      outcome = getIndex(
        yield* this.value(node.object),
        yield* this.value(node.key),
        this.site(node.line, node.object),
      );
    else if (node.kind === 'call') outcome = yield* this.call(node, 'call');
    else if (node.kind === 'unary') outcome = this.unary(node, yield* this.value(node.operand));
    else if (node.kind === 'binary') outcome = yield* this.binary(node);
    return firstOf(outcome === PENDING ? yield outcome : outcome);
  }

  private *call({ args, line, method, target }: NodeOf<'call'>, kind: 'call' | 'tail call'): Steps<Outcome> {
    const subject = yield* this.value(target);
    let called = method === null ? subject : getIndex(subject, method.name, this.site(method.line, target));
    if (called === PENDING) called = firstOf(yield called);
    const values = yield* this.list(args, method === null ? [] : [subject]);
    const origin: Origin | null = method === null ? originOf(target) : { kind: 'method', name: method.name };
    return apply(callee(called, new Site(this.name, line, kind, origin)), values);
  }

  private unary({ line, operand, operator }: NodeOf<'unary'>, value: LuaValue): Outcome {
    if (operator === 'not') return !isTruthy(value);
    const site = this.site(line, operand);
    return operator === '#' ? lengthOf(value, site) : arithmetic('__unm', value, value, site);
  }

  private *binary(node: NodeOf<'binary'>): Steps<Outcome> {
    const { left, line, operator, right } = node;
    const a = yield* this.value(left);
    if (operator === 'and' || operator === 'or')
      return isTruthy(a) === (operator === 'or') ? a : yield* this.value(right);
    const b = yield* this.value(right);
    if (operator === '==' || operator === '~=') {
      const outcome = equals(a, b, this.site(line));
      return (outcome === PENDING ? yield outcome : outcome) === (operator === '==');
    }
    const site = this.site(line, left, namedOperandOf(node));
    if (operator === '..') return concat(a, b, site);
    if (operator === '<') return lessThan(a, b, site);
    if (operator === '>') return lessThan(b, a, site);
    if (operator === '<=') return lessOrEqual(a, b, site);
    return operator === '>=' ? lessOrEqual(b, a, site) : arithmetic(EVENTS[operator], a, b, site);
  }

  /** The order of `pairs`, and the length of a list with holes, depend on these steps. They are those of compiled code. */
  private *table(fields: readonly TableField[]): Steps<Table> {
    if (fields.length === 0) return new Table();
    if (isShortList(fields)) return new Table(yield* this.list(fields.map(({ value }) => value)));
    let waiting: LuaValue[] = [];
    if (isSmallRecord(fields)) {
      for (const { key, value } of fields) waiting.push(yield* this.value(key!), yield* this.value(value));
      return new Table(undefined, waiting);
    }
    const table = new Table();
    let offset = 0;
    for (const [i, { key, line, value }] of fields.entries()) {
      const isLast = i === fields.length - 1;
      if (key !== null) setRaw(table, yield* this.value(key), yield* this.value(value), this.site(line));
      else if (isLast) yield* this.list([value], waiting);
      else waiting.push(yield* this.value(value));
      if (waiting.length < (isLast ? Number(key !== null) : ELEMENTS_PER_PART)) continue;
      table.fill(offset, waiting);
      offset += ELEMENTS_PER_PART;
      waiting = [];
    }
    return table;
  }

  private site(line: number, first: Expression | null = null, second: Expression | null = null): Site {
    return new Site(this.name, line, 'operator', first && originOf(first), second && originOf(second));
  }
}
