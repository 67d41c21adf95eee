/**
 * TablePart: the next entries of a table that is being walked. They are in order of hash, so the walk can stop after any
 * of them and continue from a position. Entries with the same hash share that position, and are written together.
 */
import type { Output } from '../../base';
import type { Address } from '../memory/arena';
import { STEP_BYTES } from './frozen';
import type { Marks } from './marks';

/** A part has about so many entries. They are fetched from main memory together. */
export const PART_ENTRIES = 64;

export class TablePart {
  /** `Tables.collect` fills these two, and returns `end`: the position after the part. */
  readonly addresses: Address[] = [];
  readonly hashes: number[] = [];
  end = 0;

  /** @param write returns false if the entry has left work that must come before the next one */
  constructor(private readonly write: (out: Output, entry: Address) => boolean) {}

  /** Writes the entries that are not marked, until `isTimeUp`. Returns the position of the first one that is left. */
  writeTo(out: Output, marks: Marks | null, isTimeUp: () => boolean): number {
    const { addresses, hashes } = this;
    let stepEnd = out.length + STEP_BYTES;
    let mayGoOn = true;
    for (let i = 0; i < addresses.length; i++) {
      if ((!mayGoOn || out.length > stepEnd) && hashes[i] !== hashes[i - 1]) {
        if (!mayGoOn || isTimeUp()) return hashes[i];
        stepEnd = out.length + STEP_BYTES;
      }
      if (marks === null || !marks.has(hashes[i])) mayGoOn = this.write(out, addresses[i]);
    }
    return this.end;
  }
}
