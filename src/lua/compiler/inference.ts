/**
 * Inference: which expressions are always numbers or booleans. Their code needs no checks and no `yield`, and V8 keeps
 * the variables of a loop in registers only if the loop has no `yield`.
 */
import type { BinaryOperator, Expression, Variable } from '../syntax/tree';

const ARITHMETIC: ReadonlySet<BinaryOperator> = new Set(['+', '-', '*', '/', '%', '^']);
const COMPARISON: ReadonlySet<BinaryOperator> = new Set(['<', '<=', '>', '>=', '==', '~=']);
/** An expression that depends on more nodes counts as unknown. This keeps the time of a compilation linear. */
const NODES_MAX = 100;

export function isNumber(expression: Expression): boolean {
  const open: (Expression | null)[] = [expression];
  // A variable is a number if all its sources are. A source that uses the variable itself changes nothing about that.
  const seen: Variable[] = [];
  for (let i = 0; i < open.length; i++) {
    const node = open[i];
    if (node === null || open.length > NODES_MAX) return false;
    if (node.kind === 'constant') {
      if (typeof node.value !== 'number') return false;
    } else if (node.kind === 'variable') {
      if (!seen.includes(node.variable)) open.push(...node.variable.sources.slice(0, NODES_MAX));
      seen.push(node.variable);
    } else if (node.kind === 'parentheses') {
      open.push(node.inner);
    } else if (node.kind === 'unary' && node.operator !== 'not') {
      if (node.operator === '-') open.push(node.operand);
    } else if (node.kind === 'binary' && ARITHMETIC.has(node.operator)) {
      open.push(node.left, node.right);
    } else {
      return false;
    }
  }
  return true;
}

export function isBoolean(expression: Expression): boolean {
  if (expression.kind === 'parentheses') return isBoolean(expression.inner);
  if (expression.kind === 'unary') return expression.operator === 'not';
  return expression.kind === 'binary' && COMPARISON.has(expression.operator);
}
