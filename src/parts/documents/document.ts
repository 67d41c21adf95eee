/**
 * Document: a report as facts and tables. Numbers stay numbers, so that HTML can round them and CSV can keep them exact.
 * All strings are plain text, and may come from keys or logs.
 */
import type { Unit } from './units';

/** Null: not known. */
export type Cell = string | number | null;

export interface Column {
  readonly title: string;
  readonly unit: Unit;
  /** Each number also gets a bar, in proportion to the largest of its column. */
  readonly hasBar?: boolean;
}

export interface Fact {
  readonly title: string;
  readonly value: Cell;
  readonly unit: Unit;
}

export interface Section {
  readonly title: string;
  /** How to read the table. */
  readonly note?: string;
  readonly columns: readonly Column[];
  readonly rows: readonly (readonly Cell[])[];
  /** Shown instead of a table without rows. */
  readonly empty?: string;
}

export interface Document {
  readonly title: string;
  readonly facts: readonly Fact[];
  readonly sections: readonly Section[];
}
