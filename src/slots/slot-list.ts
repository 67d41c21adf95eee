/**
 * Lists of slots as text: numbers and ranges with commas between them, such as `0-15,40`.
 */
import { refuse } from './groups';
import { SLOT_COUNT, type SlotId } from './slot-of';

/** The slots in ascending order, each once. @throws CacheError BAD_VIEW */
export function parseSlots(text: string): SlotId[] {
  const parts = text.split(',', SLOT_COUNT + 1);
  const ranges: [number, number][] = [];
  for (const part of parts) {
    const [, from, to = from] = /^\s*(\d{1,4})(?:-(\d{1,4}))?\s*$/.exec(part) ?? [];
    if (!(Number(from) <= Number(to) && Number(to) < SLOT_COUNT) || parts.length > SLOT_COUNT)
      refuse(`slots are 0 to ${SLOT_COUNT - 1}, written like 17 or 0-15,40`);
    ranges.push([Number(from), Number(to)]);
  }
  const slots: SlotId[] = [];
  for (const [from, to] of ranges.sort(([a], [b]) => a - b))
    for (let slot = Math.max(from, (slots.at(-1) ?? -1) + 1); slot <= to; slot++) slots.push(slot as SlotId);
  return slots;
}

/** The shortest text; '' for no slots. */
export function slotsText(slots: Iterable<number>): string {
  const ranges: [number, number][] = [];
  for (const slot of [...new Set(slots)].sort((a, b) => a - b)) {
    const last = ranges.at(-1);
    if (last?.[1] === slot - 1) last[1] = slot;
    else ranges.push([slot, slot]);
  }
  return ranges.map(([from, to]) => (from === to ? from : `${from}-${to}`)).join(',');
}
