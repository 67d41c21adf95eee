/**
 * Builds the columns and rows of a section from one list, so that a heading stands beside its value in the source.
 */
import type { Cell, Section } from './document';
import type { Unit } from './units';

export type ColumnOf<Item> = readonly [title: string, unit: Unit, cellOf: (item: Item) => Cell, bar?: 'bar'];

export function tableOf<Item>(
  items: readonly Item[],
  columns: readonly ColumnOf<NoInfer<Item>>[],
): Pick<Section, 'columns' | 'rows'> {
  return {
    columns: columns.map(([title, unit, , bar]) => ({ title, unit, ...(bar && { hasBar: true }) })),
    rows: items.map((item) => columns.map(([, , cellOf]) => cellOf(item))),
  };
}
