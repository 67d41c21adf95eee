export function sum(values: readonly number[]): number;
export function sum<Item>(items: readonly Item[], valueOf: (item: Item, i: number) => number): number;
export function sum<Item>(items: readonly Item[], valueOf: (item: Item, i: number) => number = Number): number {
  return items.reduce((total, item, i) => total + valueOf(item, i), 0);
}

/** Leaves out the items whose key is undefined. */
export function groupBy<Item, Key>(items: Iterable<Item>, keyOf: (item: Item) => Key | undefined): Map<Key, Item[]> {
  const groups = Map.groupBy(items, (item) => keyOf(item));
  groups.delete(undefined);
  return groups as Map<Key, Item[]>;
}

export function appendTo<Key, Item>(lists: Map<Key, Item[]>, key: Key, item: Item): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [item]);
  else list.push(item);
}
