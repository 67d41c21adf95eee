/**
 * Prefixes as rows, which are easy to add and to sort, and the tree of the largest rows that a result has.
 */
import { TYPE_NAMES, type TypeName } from '../../values';
import type { PrefixNode } from './results';

/** Without the nodes `(other)`. */
export const LISTED_PREFIXES_MAX = 3000;

interface Sums {
  keys: number;
  bytes: number;
  keysWithoutTtl: number;
  /** In the order of TYPE_NAMES. */
  types: number[];
}

export interface PrefixRow extends Sums {
  readonly prefix: string;
  readonly parent: PrefixRow | null;
}

/** @param rows each parent before its children. The sort keeps it so, because no child is larger than its parent. */
export function treeOf(rows: readonly PrefixRow[]): PrefixNode {
  const largest = [...rows].sort((a, b) => b.bytes - a.bytes).slice(0, LISTED_PREFIXES_MAX);
  const childrenOf = new Map(largest.map((row): [PrefixRow | null, PrefixRow[]] => [row, []]));
  for (const row of largest) childrenOf.get(row.parent)?.push(row);
  const branchOf = (row: PrefixRow): PrefixNode => {
    const listed = childrenOf.get(row)!;
    const rest = { ...row };
    for (const child of listed) add(rest, child, -1);
    const children = listed.map(branchOf);
    if (rest.keys > 0 && (listed.length > 0 || row.parent === null))
      children.push(nodeOf(`${row.prefix}(other)`, true, rest, []));
    return nodeOf(row.prefix, false, row, children);
  };
  return branchOf(largest[0]);
}

export function mergeTrees(roots: readonly PrefixNode[]): PrefixNode {
  const rows = new Map<string, PrefixRow>();
  const visit = (node: PrefixNode, parent: PrefixRow | null): void => {
    if (node.isOther) return;
    const { bytes, keys, keysWithoutTtl, prefix } = node;
    const row = rows.get(prefix) ?? { prefix, parent, keys: 0, bytes: 0, keysWithoutTtl: 0, types: [] };
    rows.set(prefix, row);
    add(row, { keys, bytes, keysWithoutTtl, types: TYPE_NAMES.map((type) => node.types[type] ?? 0) }, 1);
    for (const child of node.children) visit(child, row);
  };
  for (const root of roots) visit(root, null);
  return treeOf([...rows.values()]);
}

function add(sums: Sums, more: Sums, sign: 1 | -1): void {
  sums.keys += sign * more.keys;
  sums.bytes += sign * more.bytes;
  sums.keysWithoutTtl += sign * more.keysWithoutTtl;
  sums.types = more.types.map((keys, type) => (sums.types[type] ?? 0) + sign * keys);
}

function nodeOf(prefix: string, isOther: boolean, sums: Sums, children: PrefixNode[]): PrefixNode {
  const { bytes, keys, keysWithoutTtl } = sums;
  const types: Partial<Record<TypeName, number>> = {};
  TYPE_NAMES.forEach((name, type) => sums.types[type] > 0 && (types[name] = sums.types[type]));
  return { prefix, isOther, keys, bytes, keysWithoutTtl, types, children };
}
