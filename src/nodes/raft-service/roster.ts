/**
 * Roster: the members of a group, as a part of its replicated state. These are pure functions.
 *
 * A program knows a member by its `id`. Raft knows it by its `number`, which belongs to one disk: a founder begins with its id,
 * and each later disk gets a number that was never used. So no member votes under a number whose votes it has forgotten.
 */
import { demand } from '../../base';
import { ASSIGNED_ID_MIN } from '../../parts/peers';

export interface Seat {
  readonly id: number;
  readonly number: number;
  readonly address: string;
  /** The incarnation of its disk; '' if that is unknown. */
  readonly disk: string;
}

export interface Roster {
  readonly seats: readonly Seat[];
  readonly lastNumber: number;
}

export type RosterChange =
  | { readonly kind: 'begin'; readonly seats: readonly Seat[] }
  | { readonly kind: 'note-disk' | 'replace-disk'; readonly number: number; readonly disk: string }
  | { readonly kind: 'add'; readonly id: number; readonly address: string }
  | { readonly kind: 'remove'; readonly id: number };

export function firstRoster(seats: readonly Seat[]): Roster {
  return { seats, lastNumber: ASSIGNED_ID_MIN };
}

/** Each change may be repeated. @throws CacheError BAD_SETTING if `add` or `remove` does not fit */
export function changedRoster(roster: Roster | null, change: RosterChange): Roster | null {
  if (change.kind === 'begin') return roster ?? firstRoster(change.seats);
  if (roster === null) return null;
  const { seats } = roster;
  let number = roster.lastNumber + 1;
  while (seats.some((seat) => seat.id === number)) number++;
  switch (change.kind) {
    case 'note-disk':
      return {
        ...roster,
        seats: seats.map((seat) =>
          seat.number === change.number ? { ...seat, disk: seat.disk || change.disk } : seat,
        ),
      };
    case 'replace-disk':
      return {
        lastNumber: number,
        seats: seats.map((seat) => (seat.number === change.number ? { ...seat, number, disk: change.disk } : seat)),
      };
    case 'add': {
      const { address, id } = change;
      const twin = seats.find((seat) => seat.id === id || seat.address === address);
      if (twin === undefined) return { lastNumber: number, seats: [...seats, { id, number, address, disk: '' }] };
      demand(
        twin.id === id && twin.address === address,
        `member ${twin.id} has the address ${twin.address}; remove it first`,
      );
      return roster;
    }
    case 'remove': {
      const left = seats.filter(({ id }) => id !== change.id);
      demand(left.length > 0, 'the last member cannot be removed');
      return { ...roster, seats: left };
    }
  }
}
