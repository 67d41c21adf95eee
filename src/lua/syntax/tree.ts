/**
 * The syntax tree. Names are resolved: a use of a local variable points at its declaration.
 * `line` is the line that Lua reports if the operation fails.
 */

export interface Variable {
  readonly name: string;
  /** Its number among the variables of its function that are in scope together. */
  readonly slot: number;
  /** An inner function uses it. */
  isCaptured: boolean;
  /** It gets a value after its declaration. */
  isAssigned: boolean;
  /** All expressions that give it a value; null for a value without one, such as an argument. */
  readonly sources: (Expression | null)[];
}

export interface FunctionBody {
  readonly parameters: readonly Variable[];
  /** The variable `arg` of Lua 5.0, if it is used. It is nil if `...` is used too. */
  readonly legacyArguments: Variable | null;
  readonly usesVarargs: boolean;
  readonly upvalues: readonly Variable[];
  readonly slots: number;
  readonly block: Block;
}

export type ArithmeticOperator = '+' | '-' | '*' | '/' | '%' | '^';
export type OrderOperator = '<' | '<=' | '>' | '>=';
export type BinaryOperator = ArithmeticOperator | OrderOperator | '==' | '~=' | '..' | 'and' | 'or';

export interface TableField {
  /** Null for an element of the list. */
  readonly key: Expression | null;
  readonly value: Expression;
  readonly line: number;
}

export type Assignable =
  | { kind: 'variable'; variable: Variable }
  | { kind: 'global'; name: string; line: number }
  | { kind: 'index'; object: Expression; key: Expression; line: number };

export type Expression =
  | Assignable
  /** `literal` is the position of a string or number among all those in the source. */
  | { kind: 'constant'; value: undefined | boolean | number | string; literal?: number }
  | { kind: 'varargs' }
  | { kind: 'function'; body: FunctionBody }
  | { kind: 'table'; fields: TableField[] }
  | { kind: 'parentheses'; inner: Expression }
  | { kind: 'unary'; operator: '-' | 'not' | '#'; operand: Expression; line: number }
  | { kind: 'binary'; operator: BinaryOperator; left: Expression; right: Expression; line: number }
  | {
      kind: 'call';
      target: Expression;
      method: { name: string; line: number } | null;
      args: Expression[];
      line: number;
    };

export type Statement =
  | { kind: 'local'; variables: Variable[]; values: Expression[] }
  | { kind: 'local function'; variable: Variable; body: FunctionBody }
  | { kind: 'assignment'; targets: Assignable[]; values: Expression[]; line: number }
  | { kind: 'call statement'; call: NodeOf<'call'> }
  | { kind: 'do'; block: Block }
  | { kind: 'if'; branches: { condition: Expression; block: Block }[]; otherwise: Block }
  | { kind: 'while'; condition: Expression; block: Block; line: number }
  | { kind: 'repeat'; block: Block; condition: Expression; line: number }
  | { kind: 'numeric for'; variable: Variable; range: Expression[]; block: Block; line: number }
  | { kind: 'generic for'; variables: Variable[]; values: Expression[]; block: Block; line: number }
  | { kind: 'return'; values: Expression[] }
  | { kind: 'break' };

export type Block = readonly Statement[];

export type NodeOf<Kind extends Expression['kind']> = Extract<Expression, { kind: Kind }>;
export type StatementOf<Kind extends Statement['kind']> = Extract<Statement, { kind: Kind }>;
