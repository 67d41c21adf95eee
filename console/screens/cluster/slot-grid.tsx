/**
 * SlotGrid: the 1,024 slots as 32 × 32 cells, coloured by owner or by a figure. Arrow keys move, and Shift extends.
 */
import { useRef } from 'preact/hooks';
import { SLOT_COUNT } from '../../core/slots';
import { groupColor } from '../../parts/meters';

export interface Selection {
  /** Where the selection began, and where it ends now. */
  readonly anchor: number;
  readonly focus: number;
}

interface Props {
  owners: readonly number[];
  /** Colours the cells instead of the owners. */
  heat: readonly number[] | null;
  moving: ReadonlyMap<number, { readonly to: number; readonly isQueued: boolean }>;
  labelOf: (slot: number) => string;
  selection: Selection | null;
  onSelect: (selection: Selection) => void;
}

const SIDE = 32;
const ROWS = Array.from({ length: SIDE }, (_, row) => Array.from({ length: SIDE }, (_, column) => row * SIDE + column));
const STEPS: Readonly<Record<string, number>> = {
  ArrowLeft: -1,
  ArrowRight: 1,
  ArrowUp: -SIDE,
  ArrowDown: SIDE,
  Home: -SLOT_COUNT,
  End: SLOT_COUNT,
};

/** The square root keeps ordinary slots visible beside a very hot one. */
export function heatColor(share: number): string {
  return `color-mix(in oklab, var(--accent) ${Math.round(100 * Math.sqrt(share))}%, var(--sunk))`;
}

export function SlotGrid({ heat, labelOf, moving, onSelect, owners, selection }: Props) {
  const isDragging = useRef(false);
  const hottest = Math.max(...(heat ?? [])) || 1;
  const [first, last] = selection === null ? [-1, -1] : [selection.anchor, selection.focus].sort((a, b) => a - b);
  const select = (slot: number, extend: boolean): void =>
    onSelect({ anchor: extend ? (selection?.anchor ?? slot) : slot, focus: slot });
  const onKeyDown = (event: KeyboardEvent): void => {
    if (!Object.hasOwn(STEPS, event.key)) return;
    event.preventDefault();
    select(
      selection === null ? 0 : Math.min(SLOT_COUNT - 1, Math.max(0, selection.focus + STEPS[event.key])),
      event.shiftKey,
    );
  };
  const onPointer = (event: PointerEvent): void => {
    const { id } = event.target as Element;
    isDragging.current = event.type === 'pointerdown' || (isDragging.current && event.buttons === 1);
    if (id.startsWith('slot-') && isDragging.current)
      select(Number(id.slice(5)), event.shiftKey || event.type !== 'pointerdown');
  };
  const cellOf = (slot: number) => {
    const [owner, move, isSelected] = [owners[slot], moving.get(slot), slot >= first && slot <= last];
    const fill =
      heat === null ? `color-mix(in oklab, ${groupColor(owner)} 40%, var(--page))` : heatColor(heat[slot] / hottest);
    const label = labelOf(slot);
    return (
      <div
        id={`slot-${slot}`}
        role="gridcell"
        title={label}
        aria-label={label}
        aria-selected={isSelected}
        class={owner === 0 ? 'unowned' : move && (move.isQueued ? 'queued' : 'moving')}
        data-owner={heat === null && owner !== 0 && owner !== owners[slot - 1] && !move ? owner : undefined}
        style={{ '--fill': fill }}
      />
    );
  };
  return (
    <div
      class="slot-grid"
      role="grid"
      aria-label="Slots"
      aria-multiselectable
      aria-activedescendant={selection === null ? undefined : `slot-${selection.focus}`}
      tabIndex={0}
      onKeyDown={onKeyDown}
      onPointerDown={onPointer}
      onPointerOver={onPointer}
    >
      {ROWS.map((slots, row) => (
        <div role="row" data-first={row % 4 === 0 ? slots[0] : undefined}>
          {slots.map(cellOf)}
        </div>
      ))}
    </div>
  );
}
