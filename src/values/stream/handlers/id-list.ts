/** IdList: any number of stream IDs, without an object for each. */
import { NumberList } from '../../../storage';
import type { StreamId } from '../stream-id';

const HALVES_PER_ID = 4;

export class IdList {
  private readonly halves = new NumberList();

  get length(): number {
    return this.halves.length / HALVES_PER_ID;
  }

  push({ msHigh, msLow, seqHigh, seqLow }: StreamId): void {
    for (const half of [msHigh, msLow, seqHigh, seqLow]) this.halves.push(half >>> 0);
  }

  read(i: number, into: StreamId): StreamId {
    const first = i * HALVES_PER_ID;
    into.msHigh = this.halves.at(first) | 0;
    into.msLow = this.halves.at(first + 1) | 0;
    into.seqHigh = this.halves.at(first + 2) | 0;
    into.seqLow = this.halves.at(first + 3) | 0;
    return into;
  }
}
