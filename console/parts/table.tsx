/**
 * Table: rows that can be sorted, filtered and saved as CSV. Its order and its filter are part of the address.
 */
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { cellText, csvOfTable, type Cell, type Unit } from '../../src/parts/documents';
import { saveFile } from '../core/api';
import { param, setParam } from '../core/router';
import { byName } from '../core/words';
import { Time } from './layout';
import { Meter } from './meters';
import { Empty } from './states';

export interface Column<Row> {
  readonly title: string;
  /** For sorting, the filter and CSV. Without it the column has buttons, and its title is hidden. */
  readonly value?: (row: Row) => Cell | undefined;
  readonly unit?: Unit;
  /** By default the value as text. */
  readonly show?: (row: Row) => ComponentChildren;
  /** In proportion to the largest value. */
  readonly hasBar?: boolean;
  /** Left out on a small screen. */
  readonly isOptional?: boolean;
}

interface Props<Row> {
  /** For screen readers, the address and the file: small letters and blanks. */
  name: string;
  rows: readonly Row[];
  columns: readonly Column<Row>[];
  keyOf?: (row: Row) => string | number;
  /** Shown if there are no rows. */
  empty?: ComponentChildren;
  /** Without filter and CSV. */
  isPlain?: boolean;
  shownAtFirst?: number;
}

const FILTER_ROWS_MIN = 12;
const MORE_ROWS = 200;

export function Table<Row>({ columns, empty = 'None.', isPlain, keyOf, name, rows, shownAtFirst = 50 }: Props<Row>) {
  const id = name.toLowerCase().replace(/\W+/g, '-');
  const [filter, order] = [param(`${id}.filter`), param(`${id}.sort`)];
  const [shownCount, setShownCount] = useState(shownAtFirst);
  const found = sorted(filtered(rows, columns, filter), columns, order);
  const steady = useSteadyOrder(found, keyOf);
  if (rows.length === 0) return typeof empty === 'string' ? <Empty>{empty}</Empty> : <>{empty}</>;
  const largest = columns.map(({ hasBar, value }) =>
    hasBar ? Math.max(...rows.map((row) => Number(value!(row)) || 0)) : 0,
  );
  return (
    <div class="table">
      {!isPlain && (rows.length >= FILTER_ROWS_MIN || filter !== '') && (
        <input
          type="search"
          placeholder="Filter"
          aria-label={`Filter ${name}`}
          value={filter}
          onInput={(event) => setParam(`${id}.filter`, event.currentTarget.value)}
        />
      )}
      <div class="scrolling" tabIndex={0} role="group" aria-label={name}>
        <table>
          <thead>
            <tr>
              {columns.map((column) => (
                <Header column={column} order={order} onSort={(next) => setParam(`${id}.sort`, next)} />
              ))}
            </tr>
          </thead>
          <tbody onPointerEnter={steady.hold} onPointerLeave={steady.release}>
            {steady.rows.slice(0, shownCount).map((row, i) => (
              <tr key={keyOf?.(row) ?? i}>
                {columns.map((column, c) => (
                  <td class={classOf(column)}>{cellOf(row, column, largest[c])}</td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {found.length === 0 && <Empty>The filter hides all {rows.length} rows.</Empty>}
      <div class="table-end">
        {found.length > shownCount && (
          <button type="button" class="link" onClick={() => setShownCount(shownCount + MORE_ROWS)}>
            Show more ({shownCount} of {found.length})
          </button>
        )}
        {!isPlain && (
          <button
            type="button"
            class="link save"
            aria-label={`Save as CSV: ${name}`}
            onClick={() => save(id, columns, found)}
          >
            Save as CSV
          </button>
        )}
      </div>
    </div>
  );
}

/** @param order the title of a column; with `-` before it for a descending order */
function Header<Row>({
  column,
  onSort,
  order,
}: {
  column: Column<Row>;
  order: string;
  onSort: (order: string) => void;
}) {
  const { title, value } = column;
  const [first, second] = isNumeric(column) ? [`-${title}`, title] : [title, `-${title}`];
  const direction = order === title ? 'ascending' : order === `-${title}` ? 'descending' : undefined;
  return (
    <th scope="col" class={classOf(column)} aria-sort={direction}>
      {value === undefined ? (
        <span class="hidden">{title}</span>
      ) : (
        <button type="button" onClick={() => onSort(order === first ? second : order === second ? '' : first)}>
          {title}
        </button>
      )}
    </th>
  );
}

/** While the pointer is over the rows they keep their places, so that a click hits the row that was meant. */
function useSteadyOrder<Row>(rows: readonly Row[], keyOf: Props<Row>['keyOf']) {
  const [places, setPlaces] = useState<Map<string | number, number> | null>(null);
  const placeOf = (row: Row): number => places!.get(keyOf!(row)) ?? places!.size;
  return {
    rows: places === null ? rows : [...rows].sort((a, b) => placeOf(a) - placeOf(b)),
    hold: () => keyOf && setPlaces(new Map(rows.map((row, i) => [keyOf(row), i]))),
    release: () => setPlaces(null),
  };
}

function filtered<Row>(rows: readonly Row[], columns: readonly Column<Row>[], filter: string): readonly Row[] {
  const words = filter.toLowerCase().match(/\S+/g);
  if (words === null) return rows;
  return rows.filter((row) => {
    const text = columns
      .map(({ value }) => value?.(row) ?? '')
      .join(' ')
      .toLowerCase();
    return words.every((word) => text.includes(word));
  });
}

/** Unknown values are last in both directions. */
function sorted<Row>(rows: readonly Row[], columns: readonly Column<Row>[], order: string): readonly Row[] {
  const value = columns.find(({ title }) => title === order.replace(/^-/, ''))?.value;
  if (value === undefined) return rows;
  const sign = order.startsWith('-') ? -1 : 1;
  const isUnknown = (cell: Cell | undefined): boolean => cell == null || Number.isNaN(cell);
  return [...rows].sort((one, other) => {
    const [a, b] = [value(one), value(other)];
    if (isUnknown(a) || isUnknown(b)) return Number(isUnknown(a)) - Number(isUnknown(b));
    return sign * (typeof a === 'number' && typeof b === 'number' ? a - b : byName(String(a), String(b)));
  });
}

function cellOf<Row>(
  row: Row,
  { hasBar, show, unit = 'text', value }: Column<Row>,
  largest: number,
): ComponentChildren {
  if (show !== undefined) return show(row);
  const cell = value!(row);
  if (unit === 'time' && typeof cell === 'number') return <Time atMs={cell} />;
  const text = cellText(cell, unit);
  return hasBar ? <Meter share={Number(cell) / largest}>{text}</Meter> : text;
}

function isNumeric<Row>({ unit = 'text' }: Column<Row>): boolean {
  return unit !== 'text' && unit !== 'code' && unit !== 'time';
}

function classOf<Row>(column: Column<Row>): string {
  const kind = column.value === undefined ? 'tools' : isNumeric(column) ? 'number' : (column.unit ?? 'text');
  return column.isOptional ? `${kind} optional` : kind;
}

function save<Row>(id: string, all: readonly Column<Row>[], rows: readonly Row[]): void {
  const columns = all.filter(({ value }) => value !== undefined);
  const cells = rows.map((row) => columns.map(({ value }) => value!(row) ?? null));
  saveFile(
    `${id}.csv`,
    csvOfTable(
      columns.map(({ title, unit = 'text' }) => ({ title, unit })),
      cells,
    ),
  );
}
