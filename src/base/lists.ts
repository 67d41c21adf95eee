export function sum(values: readonly number[]): number;
export function sum<Item>(items: readonly Item[], valueOf: (item: Item, i: number) => number): number;
export function sum<Item>(items: readonly Item[], valueOf: (item: Item, i: number) => number = Number): number {
  return items.reduce((total, item, i) => total + valueOf(item, i), 0);
}

/** Leaves out the items whose key is undefined. */
export function groupBy<Item, Key>(items: Iterable<Item>, keyOf: (item: Item) => Key | undefined): Map<Key, Item[]> {
  const groups = new Map<Key, Item[]>();
  for (const item of items) {
    const key = keyOf(item);
    if (key !== undefined) appendTo(groups, key, item);
  }
  return groups;
}

export function appendTo<Key, Item>(lists: Map<Key, Item[]>, key: Key, item: Item): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [item]);
  else list.push(item);
}
