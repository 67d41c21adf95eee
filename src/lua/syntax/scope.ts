/**
 * Scope: the variables of the function that is being parsed.
 *
 * It has the limits of Lua, although JavaScript does not need them: code that compiles here must also compile in a
 * Redis that loads our files.
 */
import type { Lexer } from './lexer';
import type { Block, FunctionBody, Variable } from './tree';

const LOCALS_MAX = 200;
const UPVALUES_MAX = 60;

export class Scope {
  /** The visible variables, in the order of their declaration. */
  readonly visible: Variable[] = [];
  readonly parameters: Variable[] = [];
  isVariadic = false;
  usesVarargs = false;
  legacyArguments: Variable | null = null;
  /** The number of loops around the current statement. */
  loops = 0;
  private usesLegacyArguments = false;
  private readonly declared: Variable[] = [];
  private readonly upvalues: Variable[] = [];
  private slots = 0;

  /** @param line where the function begins; 0 for a chunk */
  constructor(
    private readonly lexer: Lexer,
    private readonly outer: Scope | null,
    private readonly line: number,
  ) {}

  /** Declares a variable, which is not visible before `activate`. */
  declare(name: string): Variable {
    const slot = this.visible.length + this.declared.length;
    this.checkLimit(slot + 1, LOCALS_MAX, 'local variables');
    this.slots = Math.max(this.slots, slot + 1);
    const variable = { name, slot, isCaptured: false, isAssigned: false, sources: [] };
    this.declared.push(variable);
    return variable;
  }

  activate(): void {
    this.visible.push(...this.declared.splice(0));
  }

  /** Returns the variable that a name means here; null for a global. */
  resolve(name: string): Variable | null {
    for (let i = this.visible.length - 1; i >= 0; i--) {
      if (this.visible[i].name !== name) continue;
      if (this.visible[i] === this.legacyArguments) this.usesLegacyArguments = true;
      return this.visible[i];
    }
    const variable = this.outer?.resolve(name) ?? null;
    if (variable !== null && !this.upvalues.includes(variable)) {
      variable.isCaptured = true;
      this.checkLimit(this.upvalues.push(variable), UPVALUES_MAX, 'upvalues');
    }
    return variable;
  }

  checkLimit(count: number, limit: number, what: string): void {
    if (count <= limit) return;
    const subject = this.line === 0 ? 'main function' : `function at line ${this.line}`;
    this.lexer.fail(`${subject} has more than ${limit} ${what}`, null);
  }

  finish(block: Block): FunctionBody {
    const { parameters, usesVarargs, upvalues, slots } = this;
    const legacyArguments = this.usesLegacyArguments ? this.legacyArguments : null;
    return { parameters, legacyArguments, usesVarargs, upvalues, slots, block };
  }
}
