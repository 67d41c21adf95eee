/**
 * Finds the moves that would break a database which uses several slots together (databases.ts).
 *
 * A move *divides* if it takes some slots of a group and leaves others. Commands with declared keys of several slots
 * work only while one group owns all slots, so only the first division breaks them. A script finds its undeclared keys
 * wherever they happen to share a group with it, so each division can break it anew.
 */
import { CROSS_SLOT_USES, type CrossSlotUse, type DatabaseEntry } from './databases';
import { parseSlots } from './slot-list';
import type { ClusterView } from './view';

const OTHERS_SHOWN = 16;
const USE_TEXTS: Readonly<Record<CrossSlotUse, string>> = {
  transaction: 'transactions have keys of several slots',
  command: 'commands have keys of several slots',
  script: 'scripts use undeclared keys of other slots',
};

/** Why these moves must not be made, with an example and the choices; null if they may. */
export function whyDivided(view: ClusterView, moves: readonly { readonly slots: string }[]): string | null {
  const [entry, ...others] = view.databases.entries.filter((each) => usesAtRisk(view, each).length > 0);
  if (entry === undefined || !moves.some(({ slots }) => divides(view, slots))) return null;
  const { database, uses } = entry;
  const use = usesAtRisk(view, entry).at(-1)!;
  const effect = use === 'script' ? 'such scripts get an error for keys of other groups' : 'these uses get errors';
  const choices = [
    `keep it in one group: 'slotcache databases set ${database} whole'`,
    ...(use === 'transaction'
      ? [`for a cache, let a MULTI be atomic only within each group: 'slotcache databases set ${database} split'`]
      : []),
    `divide it anyway, so that ${effect}: 'slotcache databases divide ${database}'`,
    `if they have ended: 'slotcache databases forget ${database}'`,
  ];
  const numbers = others.slice(0, OTHERS_SHOWN).map((each) => each.database);
  const more = others.length === 0 ? '' : ` More databases need a choice: ${numbers.join(', ')}.`;
  return (
    `this would divide database ${database}, whose ${USE_TEXTS[use]}, such as: ${uses![use]}.${more} ` +
    `Choose, and try again: ${choices.map((choice, at) => `(${at + 1}) ${choice}`).join('; ')}`
  );
}

function usesAtRisk({ soleOwner }: ClusterView, { mayDivide, mode, uses }: DatabaseEntry): CrossSlotUse[] {
  if (uses === undefined || mode === 'whole' || mayDivide === true) return [];
  const isAtRisk = { transaction: soleOwner !== null && mode !== 'split', command: soleOwner !== null, script: true };
  return CROSS_SLOT_USES.filter((use) => isAtRisk[use] && uses[use] !== undefined);
}

function divides(view: ClusterView, slots: string): boolean {
  const moved = new Set(parseSlots(slots));
  const sources = new Set(Array.from(moved, (slot) => view.ownerOf(slot)));
  return [...sources].some((source) => source !== null && view.slotsOf(source.id).some((slot) => !moved.has(slot)));
}
