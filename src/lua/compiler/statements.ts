/**
 * Compiles the statements of a function.
 */
import type { Assignable, Block, Expression, FunctionBody, Statement, StatementOf } from '../syntax/tree';
import { ExpressionCompiler, GLOBALS } from './expressions';
import { FunctionWriter, isBoxed, NIL, type Chunk } from './function-writer';
import { isNumber } from './inference';

/** The parts of a numeric `for`, as messages name them. */
const RANGE_PARTS = ['initial value', 'limit', 'step'];

/** Adds a function to the chunk; see `FunctionWriter.finish`. */
export function compileFunction(chunk: Chunk, body: FunctionBody): string {
  const out = new FunctionWriter(chunk, body);
  for (const parameter of body.parameters.filter(isBoxed)) out.initialize(parameter, out.storageOf(parameter));
  if (body.legacyArguments !== null) {
    out.initialize(body.legacyArguments, body.usesVarargs ? NIL : 'new Table(varargs, ["n", varargs.length])');
  }
  new StatementCompiler(out).block(body.block);
  return out.finish();
}

class StatementCompiler extends ExpressionCompiler {
  /** The statement of JavaScript that leaves the innermost loop. */
  private leaveLoop = '';

  block(block: Block): void {
    const { temporaries } = this.out;
    for (const statement of block) {
      this.statement(statement);
      this.out.temporaries = temporaries;
    }
  }

  protected closure(body: FunctionBody): string {
    const upvalues = body.upvalues.map((variable) => this.out.storageOf(variable));
    return `${compileFunction(this.out.chunk, body)}(${upvalues.join()})`;
  }

  private statement(node: Statement): void {
    const { out } = this;
    switch (node.kind) {
      case 'local':
        return this.values(node.values, node.variables.length).forEach((atom, i) =>
          out.initialize(node.variables[i], atom),
        );
      case 'local function':
        if (isBoxed(node.variable)) out.initialize(node.variable, NIL);
        return out.write(`${out.valueOf(node.variable)} = ${this.closure(node.body)};`);
      case 'assignment':
        return this.assignment(node);
      case 'call statement':
        return void this.results(node.call);
      case 'do':
        return this.block(node.block);
      case 'if':
        return this.conditional(node);
      case 'while':
        return this.loop(node.line, () => {
          this.writeIf(node.condition, `{} else ${this.leaveLoop}`);
          this.block(node.block);
        });
      case 'repeat':
        return this.loop(node.line, () => {
          this.block(node.block);
          this.writeIf(node.condition, this.leaveLoop);
        });
      case 'numeric for':
        return this.numericFor(node);
      case 'generic for':
        return this.genericFor(node);
      case 'return':
        return out.write(`return ${this.returned(node.values)};`);
      case 'break':
        return out.write(this.leaveLoop);
    }
  }

  private returned(values: readonly Expression[]): string {
    if (values.length !== 1) return values.length === 0 ? 'NO_RESULTS' : this.array(values);
    const [only] = values;
    if (only.kind === 'call') return this.call(only, 'tail call');
    return only.kind === 'varargs' ? this.results(only) : this.value(only);
  }

  /** Lua evaluates both sides from left to right, and then assigns from right to left. */
  private assignment({ targets, values, line }: StatementOf<'assignment'>): void {
    const assigned = targets.flatMap((target) => (target.kind === 'variable' ? this.out.valueOf(target.variable) : []));
    const keep = (atom: string): string => (assigned.includes(atom) ? this.copy(atom) : atom);
    const setters = targets.map((target) => this.setter(target, line, keep));
    const atoms = this.values(values, targets.length).map(keep);
    for (let i = targets.length - 1; i >= 0; i--) setters[i](atoms[i]);
  }

  /** Evaluates the table and the key of a target. Returns the function that writes the assignment. */
  private setter(target: Assignable, line: number, keep: (atom: string) => string): (value: string) => void {
    const { out } = this;
    if (target.kind !== 'variable' || out.isUpvalue(target.variable)) out.needGenerator();
    if (target.kind === 'variable') return (value) => out.write(`${out.valueOf(target.variable)} = ${value};`);
    const isGlobal = target.kind === 'global';
    const table = isGlobal ? GLOBALS : keep(this.operand(target.object));
    const key = isGlobal ? out.constant(target.name) : keep(this.operand(target.key));
    const site = out.site(line, isGlobal ? null : this.originOf(target.object));
    return (value) => {
      out.operation(out.temporary(), `setIndex(${table}, ${key}, ${value}, ${site})`);
      out.temporaries--;
    };
  }

  private writeIf(condition: Expression, consequence: string): void {
    const { temporaries } = this.out;
    this.out.write(`if (${this.condition(condition)}) ${consequence}`);
    this.out.temporaries = temporaries;
  }

  /** The branches are not nested, because the parser of V8 is recursive and `elseif` has no limit. */
  private conditional({ branches, otherwise }: StatementOf<'if'>): void {
    const { out } = this;
    const label = out.label();
    out.write(`${label}: {`);
    for (const { condition, block } of branches) {
      this.writeIf(condition, '{');
      this.block(block);
      out.write(`break ${label}; }`);
    }
    this.block(otherwise);
    out.write('}');
  }

  private loop(line: number, writeBody: () => void): void {
    const { leaveLoop } = this;
    this.out.loop(line, (label) => {
      this.leaveLoop = `break ${label};`;
      writeBody();
    });
    this.leaveLoop = leaveLoop;
  }

  private numericFor({ variable, range, block, line }: StatementOf<'numeric for'>): void {
    const { out } = this;
    const atoms = range.map((node) => this.value(node));
    const [counter, limit, step] = atoms.map((atom, i) => {
      if (!isNumber(range[i])) return this.copy(`loopNumber(${atom}, "${RANGE_PARTS[i]}", ${out.site(line)})`);
      return i > 0 && range[i].kind === 'constant' ? atom : this.copy(atom);
    });
    // Lua also subtracts the step and adds it again, which can change a fraction.
    out.write(`${counter} -= ${step};`);
    this.loop(line, () => {
      out.write(`${counter} += ${step};`);
      out.write(`if (!(${step} > 0 ? ${counter} <= ${limit} : ${counter} >= ${limit})) ${this.leaveLoop}`);
      out.initialize(variable, counter);
      this.block(block);
    });
  }

  private genericFor({ variables, values, block, line }: StatementOf<'generic for'>): void {
    const { out } = this;
    const iteration = out.temporary();
    const { temporaries } = out;
    out.write(`${iteration} = new Iteration(${this.values(values, 3).join()});`);
    const site = out.site(line, { kind: 'local', name: '(for generator)' }, null, 'iteration');
    this.loop(line, () => {
      const first = this.copy(`${iteration}.advance(${site})`);
      out.write(`if (${first} === PENDING) ${first} = ${iteration}.accept(yield);`);
      out.write(`if (${first} === ${NIL}) ${this.leaveLoop}`);
      const atoms = [first, `${iteration}.second`];
      variables.forEach((variable, i) => out.initialize(variable, atoms[i] ?? `${iteration}.results[${i}]`));
      out.temporaries = temporaries;
      this.block(block);
    });
  }
}
