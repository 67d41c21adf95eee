/**
 * ExpressionParser: the half of the parser that reads expressions, by precedence climbing (Lua 5.1 manual, 2.5).
 */
import type { Lexer } from './lexer';
import { Scope } from './scope';
import type { Assignable, BinaryOperator, Expression, FunctionBody, NodeOf, TableField } from './tree';

/** From the weakest to the strongest. */
const LEVELS = ['or', 'and', '< <= > >= == ~=', '..', '+ -', '* / %', 'unary', '^'];
const PRECEDENCE = new Map(LEVELS.flatMap((level, i) => level.split(' ').map((operator) => [operator, i + 1])));
const UNARY_PRECEDENCE = PRECEDENCE.get('unary')!;

/** Nested blocks and expressions. */
export const DEPTH_MAX = 200;
export const TOO_DEEP = 'chunk has too many syntax levels';
/** Variables and intermediate values of a function in the virtual machine of Lua; see Scope. */
const REGISTERS_MAX = 249;
/** A table constructor stores its list in parts of this size. */
export const ELEMENTS_PER_PART = 50;

export abstract class ExpressionParser {
  protected scope: Scope;
  protected depth = 0;
  /** Values of the current function that are computed and wait for the rest of their list. */
  protected waitingValues = 0;
  /** The strings that stand alone in brackets. */
  readonly keys: NodeOf<'constant'>[] = [];
  private literals = 0;

  constructor(protected readonly lexer: Lexer) {
    this.scope = new Scope(lexer, null, 0);
  }

  protected abstract functionBody(line: number, isMethod: boolean): FunctionBody;

  protected descend(): void {
    if (++this.depth > DEPTH_MAX) this.lexer.fail(TOO_DEEP, null);
  }

  /** Reads an expression up to an operator whose precedence is at most `limit`. */
  protected expression(limit = 0): Expression {
    const { lexer } = this;
    this.descend();
    let left = this.operand();
    for (let precedence; (precedence = PRECEDENCE.get(lexer.token.type) ?? 0) > limit;) {
      const operator = lexer.advance().type as BinaryOperator;
      this.evaluatedHere(left);
      const right = this.expression(operator === '..' || operator === '^' ? precedence - 1 : precedence);
      left = { kind: 'binary', operator, left, right, line: lexer.lastLine };
    }
    this.depth--;
    return left;
  }

  protected expressionList(): Expression[] {
    const { waitingValues } = this;
    const list = [this.expression()];
    while (this.lexer.accept(',')) {
      this.keep(list.at(-1));
      list.push(this.expression());
    }
    this.keep(list.at(-1));
    this.waitingValues = waitingValues;
    return list;
  }

  /** Lua reads a field only when it knows what follows, and reports the line that it has reached by then. */
  private evaluatedHere(expression: Expression | undefined): void {
    if (expression?.kind === 'index' || expression?.kind === 'global') expression.line = this.lexer.lastLine;
  }

  private keep(expression: Expression | undefined): void {
    this.evaluatedHere(expression);
    if (this.scope.visible.length + ++this.waitingValues > REGISTERS_MAX) {
      this.lexer.fail('function or expression too complex');
    }
  }

  private operand(): Expression {
    const { lexer, scope } = this;
    const { type } = lexer.token;
    switch (type) {
      case '-':
      case 'not':
      case '#':
        lexer.advance();
        return { kind: 'unary', operator: type, operand: this.expression(UNARY_PRECEDENCE), line: lexer.lastLine };
      case '<number>':
      case '<string>':
        return { kind: 'constant', value: lexer.advance().value, literal: this.literals++ };
      case 'nil':
        return { kind: 'constant', value: lexer.advance().value };
      case 'true':
      case 'false':
        lexer.advance();
        return { kind: 'constant', value: type === 'true' };
      case '...':
        if (!scope.isVariadic) lexer.fail("cannot use '...' outside a vararg function");
        lexer.advance();
        scope.usesVarargs = true;
        return { kind: 'varargs' };
      case '{':
        return this.table();
      case 'function':
        lexer.advance();
        return { kind: 'function', body: this.functionBody(lexer.line, false) };
      default:
        return this.suffixed();
    }
  }

  /** A name or an expression in parentheses, with the fields and calls that follow. */
  protected suffixed(): Expression {
    const { lexer } = this;
    let result = lexer.is('<name>') ? this.name() : this.parentheses();
    for (;;) {
      if (lexer.accept('.')) {
        result = this.field(result);
      } else if (lexer.is('[')) {
        result = { kind: 'index', object: result, key: this.bracketedKey(), line: lexer.lastLine };
      } else if (lexer.accept(':')) {
        result = this.call(result, { name: lexer.expectName(), line: lexer.lastLine });
      } else if (lexer.is('(') || lexer.is('{') || lexer.is('<string>')) {
        result = this.call(result, null);
      } else {
        return result;
      }
    }
  }

  protected name(): Assignable {
    const name = this.lexer.expectName();
    const variable = this.scope.resolve(name);
    return variable === null ? { kind: 'global', name, line: this.lexer.lastLine } : { kind: 'variable', variable };
  }

  protected field(object: Expression): Assignable {
    const { lexer } = this;
    return { kind: 'index', object, key: { kind: 'constant', value: lexer.expectName() }, line: lexer.lastLine };
  }

  private bracketedKey(): Expression {
    this.lexer.advance();
    const key = this.expression();
    this.lexer.expect(']');
    let inner = key;
    while (inner.kind === 'parentheses') inner = inner.inner;
    if (inner.kind === 'constant' && typeof inner.value === 'string') this.keys.push(inner);
    return key;
  }

  private parentheses(): Expression {
    const { lexer } = this;
    const { line } = lexer;
    if (!lexer.accept('(')) lexer.fail('unexpected symbol');
    const inner = this.expression();
    lexer.expectClosing(')', '(', line);
    this.evaluatedHere(inner);
    return { kind: 'parentheses', inner };
  }

  private call(target: Expression, method: NodeOf<'call'>['method']): Expression {
    const { waitingValues } = this;
    const { line } = this.lexer;
    if (method !== null) this.waitingValues++;
    this.keep(target);
    const args = this.callArguments(line);
    this.waitingValues = waitingValues;
    return { kind: 'call', target, method, args, line };
  }

  private callArguments(line: number): Expression[] {
    const { lexer } = this;
    if (lexer.is('{') || lexer.is('<string>')) return [this.operand()];
    if (!lexer.is('(')) lexer.fail('function arguments expected');
    if (line !== lexer.lastLine) lexer.fail('ambiguous syntax (function call x new statement)');
    lexer.advance();
    const args = lexer.is(')') ? [] : this.expressionList();
    lexer.expectClosing(')', '(', line);
    this.evaluatedHere(args.at(-1));
    return args;
  }

  private table(): Expression {
    const { lexer } = this;
    const { line } = lexer;
    const fields: TableField[] = [];
    const withTable = ++this.waitingValues;
    const keepLastElement = (): void => {
      const last = fields.at(-1);
      if (last?.key === null) this.keep(last.value);
      if (this.waitingValues === withTable + ELEMENTS_PER_PART) this.waitingValues = withTable;
    };
    lexer.advance();
    while (!lexer.is('}')) {
      keepLastElement();
      fields.push(this.tableField());
      if (!lexer.accept(',') && !lexer.accept(';')) break;
    }
    lexer.expectClosing('}', '{', line);
    keepLastElement();
    this.waitingValues = withTable - 1;
    return { kind: 'table', fields };
  }

  private tableField(): TableField {
    const { lexer } = this;
    let key: Expression | null = null;
    if (lexer.is('[')) key = this.bracketedKey();
    else if (lexer.is('<name>') && lexer.peek().type === '=') key = { kind: 'constant', value: lexer.expectName() };
    if (key !== null) lexer.expect('=');
    return { key, value: this.expression(), line: lexer.lastLine };
  }
}
