/**
 * Lists of slots in the notation of cachectl: `0-15,40`.
 */
import { sum } from './words';

export const SLOT_COUNT = 1024;

export function slotCount(text: string): number {
  return sum(text.split(','), (range) => {
    const [first, last = first] = range.split('-').map(Number);
    return last - first + 1;
  });
}

/** @param slots ascending */
export function slotsText(slots: readonly number[]): string {
  const firsts = slots.filter((slot, i) => slots[i - 1] !== slot - 1);
  const lasts = slots.filter((slot, i) => slots[i + 1] !== slot + 1);
  return firsts.map((first, i) => (first === lasts[i] ? first : `${first}-${lasts[i]}`)).join();
}
