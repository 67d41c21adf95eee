/**
 * The parser: statements and functions (Lua 5.1 manual, 2.4). It also records how each variable is used, so that the
 * compiler needs only one pass over the tree.
 */
import { DEPTH_MAX, ExpressionParser } from './expression-parser';
import { Lexer } from './lexer';
import { Scope } from './scope';
import type { Assignable, Block, Expression, FunctionBody, Statement, Variable } from './tree';

const ENDS_BLOCK: ReadonlySet<string> = new Set(['else', 'elseif', 'end', 'until', '<eof>']);
const ONE: Expression = { kind: 'constant', value: 1 };
/** Lua keeps the state of a `for` in so many variables, which count against its limit. */
const LOOP_STATE_VARIABLES = 3;

/** @throws LuaError */
export function parse(source: string, chunk: string): { body: FunctionBody; keys: ExpressionParser['keys'] } {
  const parser = new Parser(new Lexer(source, chunk));
  return { body: parser.chunk(), keys: parser.keys };
}

class Parser extends ExpressionParser {
  chunk(): FunctionBody {
    this.scope.isVariadic = true;
    const block = this.statements();
    this.lexer.expect('<eof>');
    return this.scope.finish(block);
  }

  protected functionBody(line: number, isMethod: boolean): FunctionBody {
    const { lexer, scope: outer, waitingValues } = this;
    const scope = (this.scope = new Scope(lexer, outer, line));
    this.waitingValues = 0;
    lexer.expect('(');
    if (isMethod) scope.parameters.push(scope.declare('self'));
    if (!lexer.is(')')) this.parameters();
    scope.activate();
    recordSources(scope.visible, []);
    lexer.expect(')');
    const block = this.statements();
    lexer.expectClosing('end', 'function', line);
    this.scope = outer;
    this.waitingValues = waitingValues;
    return scope.finish(block);
  }

  private parameters(): void {
    const { lexer, scope } = this;
    do {
      if (lexer.accept('...')) {
        scope.isVariadic = true;
        scope.legacyArguments = scope.declare('arg');
        return;
      }
      if (!lexer.is('<name>')) lexer.fail("<name> or '...' expected");
      scope.parameters.push(scope.declare(lexer.expectName()));
    } while (lexer.accept(','));
  }

  private statements(): Block {
    const block: Statement[] = [];
    this.descend();
    while (!ENDS_BLOCK.has(this.lexer.token.type)) {
      const statement = this.statement();
      block.push(statement);
      this.lexer.accept(';');
      if (statement.kind === 'return' || statement.kind === 'break') break;
    }
    this.depth--;
    return block;
  }

  /** Variables that `read` declares are not visible afterwards. */
  private scoped<T>(read: () => T): T {
    const { length } = this.scope.visible;
    const result = read();
    this.scope.visible.length = length;
    return result;
  }

  private block(): Block {
    return this.scoped(() => this.statements());
  }

  private loopBody(opening: string, line: number): Block {
    this.scope.activate();
    this.scope.loops++;
    const block = this.statements();
    this.scope.loops--;
    this.lexer.expectClosing(opening === 'repeat' ? 'until' : 'end', opening, line);
    return block;
  }

  private statement(): Statement {
    const { lexer } = this;
    const { line } = lexer;
    if (lexer.accept('local')) return lexer.accept('function') ? this.localFunction() : this.local();
    if (lexer.accept('if')) return this.conditional(line);
    if (lexer.accept('for')) return this.scoped(() => this.forLoop(line));
    if (lexer.accept('while')) return this.scoped(() => this.whileLoop(line));
    if (lexer.accept('repeat')) return this.scoped(() => this.repeatLoop(line));
    if (lexer.accept('function')) return this.namedFunction(line);
    if (lexer.accept('break')) return this.scope.loops > 0 ? { kind: 'break' } : lexer.fail('no loop to break');
    if (lexer.accept('return')) {
      return { kind: 'return', values: ENDS_BLOCK.has(lexer.token.type) || lexer.is(';') ? [] : this.expressionList() };
    }
    if (lexer.accept('do')) {
      const block = this.block();
      lexer.expectClosing('end', 'do', line);
      return { kind: 'do', block };
    }
    const first = this.suffixed();
    return first.kind === 'call' ? { kind: 'call statement', call: first } : this.assignment(first);
  }

  private local(): Statement {
    const variables = this.variables(this.lexer.expectName());
    const values = this.lexer.accept('=') ? this.expressionList() : [];
    this.scope.activate();
    recordSources(variables, values);
    return { kind: 'local', variables, values };
  }

  private variables(firstName: string): Variable[] {
    const variables = [this.scope.declare(firstName)];
    while (this.lexer.accept(',')) variables.push(this.scope.declare(this.lexer.expectName()));
    return variables;
  }

  private localFunction(): Statement {
    const variable = this.scope.declare(this.lexer.expectName());
    this.scope.activate();
    const body = this.functionBody(this.lexer.line, false);
    // A recursive function captures its variable before that has a value.
    if (variable.isCaptured) variable.isAssigned = true;
    variable.sources.push(null);
    return { kind: 'local function', variable, body };
  }

  private namedFunction(line: number): Statement {
    let target = this.name();
    while (this.lexer.accept('.')) target = this.field(target);
    const isMethod = this.lexer.accept(':');
    if (isMethod) target = this.field(target);
    return assignmentOf([target], [{ kind: 'function', body: this.functionBody(line, isMethod) }], line);
  }

  private assignment(first: Expression): Statement {
    const { lexer } = this;
    const targets = [this.assignable(first)];
    while (lexer.accept(',')) {
      const target = this.suffixed();
      this.scope.checkLimit(targets.length, DEPTH_MAX - this.depth, 'variables in assignment');
      targets.push(this.assignable(target));
    }
    lexer.expect('=');
    return assignmentOf(targets, this.expressionList(), lexer.lastLine);
  }

  private assignable(target: Expression): Assignable {
    const isAssignable = target.kind === 'variable' || target.kind === 'global' || target.kind === 'index';
    return isAssignable ? target : this.lexer.fail('syntax error');
  }

  private conditional(line: number): Statement {
    const { lexer } = this;
    const branches = [];
    do {
      const condition = this.expression();
      lexer.expect('then');
      branches.push({ condition, block: this.block() });
    } while (lexer.accept('elseif'));
    const otherwise = lexer.accept('else') ? this.block() : [];
    lexer.expectClosing('end', 'if', line);
    return { kind: 'if', branches, otherwise };
  }

  private whileLoop(line: number): Statement {
    const condition = this.expression();
    this.lexer.expect('do');
    return { kind: 'while', condition, block: this.loopBody('while', line), line };
  }

  private repeatLoop(line: number): Statement {
    return { kind: 'repeat', block: this.loopBody('repeat', line), condition: this.expression(), line };
  }

  private forLoop(line: number): Statement {
    const { lexer } = this;
    const name = lexer.expectName();
    if (!lexer.is('=') && !lexer.is(',') && !lexer.is('in')) lexer.fail("'=' or 'in' expected");
    for (let i = 0; i < LOOP_STATE_VARIABLES; i++) this.scope.declare('');
    return lexer.is('=') ? this.numericFor(name, line) : this.genericFor(name, line);
  }

  private numericFor(name: string, line: number): Statement {
    const { lexer } = this;
    const variable = this.scope.declare(name);
    lexer.advance();
    const start = this.expression();
    lexer.expect(',');
    const range = [start, this.expression(), lexer.accept(',') ? this.expression() : ONE];
    lexer.expect('do');
    return { kind: 'numeric for', variable, range, line: lexer.lastLine, block: this.loopBody('for', line) };
  }

  private genericFor(name: string, line: number): Statement {
    const { lexer } = this;
    const variables = this.variables(name);
    recordSources(variables, []);
    lexer.expect('in');
    const lineOfValues = lexer.line;
    const values = this.expressionList();
    lexer.expect('do');
    return { kind: 'generic for', variables, values, line: lineOfValues, block: this.loopBody('for', line) };
  }
}

function recordSources(variables: readonly Variable[], values: readonly Expression[]): void {
  variables.forEach((variable, i) => variable.sources.push(values.at(i) ?? null));
}

function assignmentOf(targets: Assignable[], values: Expression[], line: number): Statement {
  targets.forEach((target, i) => {
    if (target.kind !== 'variable') return;
    target.variable.isAssigned = true;
    target.variable.sources.push(values.at(i) ?? null);
  });
  return { kind: 'assignment', targets, values, line };
}
