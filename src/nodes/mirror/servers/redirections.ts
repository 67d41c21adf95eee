/**
 * Which commands for a key go to another node of a Redis Cluster, and in which form. The key can migrate between two of
 * them. None may run twice or out of order, and a transaction is redirected as a whole.
 */
import type { CommandWords, Outcome } from './server-client';

const REDIRECTED = /^(?:MOVED|ASK|TRYAGAIN) /;

function isRedirected(outcome: Outcome): boolean {
  return outcome instanceof Error && REDIRECTED.test(outcome.message);
}

/** Returns where the commands that must be sent again begin; null if none was redirected, or a later one has run. */
export function firstToResend(
  commands: readonly CommandWords[],
  outcomes: readonly Outcome[],
): { readonly at: number; readonly error: string } | null {
  const first = outcomes.findIndex(isRedirected);
  if (first < 0) return null;
  const starts = unitStarts(commands);
  const at = starts.reduce((last, start) => (start <= first ? start : last));
  const ends = [...starts.filter((start) => start > at), commands.length];
  return ends.every((end) => outcomes[end - 1] instanceof Error)
    ? { at, error: (outcomes[first] as Error).message }
    : null;
}

/** ASKING counts for one command, or for one transaction. */
export function withAsking(commands: readonly CommandWords[]): CommandWords[] {
  const starts = new Set(unitStarts(commands));
  return commands.flatMap((words, i) => (starts.has(i) ? [['ASKING'], words] : [words]));
}

/** Returns the position of each transaction, and of each command that is in none. */
function unitStarts(commands: readonly CommandWords[]): number[] {
  const starts: number[] = [];
  let isInTransaction = false;
  for (const [i, [name]] of commands.entries()) {
    if (!isInTransaction) starts.push(i);
    if (name === 'MULTI' || name === 'EXEC') isInTransaction = name === 'MULTI';
  }
  return starts;
}
