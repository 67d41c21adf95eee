/**
 * Compares two analyses of the same data: which prefixes have grown or shrunk, are new or are gone.
 */
import { requireAlike } from './merge';
import type { Amount, Analysis, Comparison, PrefixChange, PrefixNode } from './results';

/** One side of a prefix: its node, or else the most that `(other)` can contain of it. */
type Side = PrefixNode | { readonly hidden: Amount };

/** @throws CacheError BAD_SETTING if they were made with different options */
export function compare(newer: Analysis, older: Analysis): Comparison {
  requireAlike(newer, older);
  const prefixes = [...changesBelow(newer.prefixes, older.prefixes, 1)];
  return {
    older: { savedAtMs: older.savedAtMs, totals: older.totals },
    newer: { savedAtMs: newer.savedAtMs, totals: newer.totals },
    growth: minus(newer.totals, older.totals),
    prefixes: prefixes.sort((a, b) => Math.abs(b.growth.bytes) - Math.abs(a.growth.bytes)),
  };
}

function* changesBelow(newer: Side, older: Side, depth: number): Iterable<PrefixChange> {
  const [now, before] = [childrenOf(newer), childrenOf(older)];
  for (const prefix of new Set([...now.listed.keys(), ...before.listed.keys()])) {
    const sides = [now.listed.get(prefix) ?? now, before.listed.get(prefix) ?? before] as const;
    const [a, b] = sides.map((side) => ('hidden' in side ? null : { keys: side.keys, bytes: side.bytes }));
    const growth = minus(a ?? now.hidden, b ?? before.hidden);
    const isUnlisted = (a === null && now.hidden.keys > 0) || (b === null && before.hidden.keys > 0);
    const change = isUnlisted ? 'unlisted' : a === null ? 'gone' : b === null ? 'new' : 'changed';
    if (!isUnlisted) {
      if (growth.bytes !== 0 || growth.keys !== 0) yield { prefix, depth, change, older: b, newer: a, growth };
    } else {
      const certain = (difference: number): number => (a === null ? Math.min : Math.max)(0, difference);
      const least = { keys: certain(growth.keys), bytes: certain(growth.bytes) };
      if (least.bytes !== 0) yield { prefix, depth, change, older: b, newer: a, growth: least };
    }
    yield* changesBelow(...sides, depth + 1);
  }
}

function childrenOf(side: Side): { listed: Map<string, PrefixNode>; hidden: Amount } {
  if ('hidden' in side) return { listed: new Map(), hidden: side.hidden };
  const listed = side.children.filter(({ isOther }) => !isOther);
  return { listed: new Map(listed.map((node) => [node.prefix, node])), hidden: listed.reduce<Amount>(minus, side) };
}

function minus(a: Amount, b: Amount): Amount {
  return { keys: a.keys - b.keys, bytes: a.bytes - b.bytes };
}
