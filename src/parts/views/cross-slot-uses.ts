/**
 * CrossSlotUses: tells the config servers that a database has used several slots together, so that no plan divides it
 * unnoticed (slots/databases.ts). Proxies and data nodes each have one.
 *
 * A use is sent at once, and again until a view has it. So it survives a lost connection, and waits for config servers
 * that are too old for it. When an operator lets the cluster forget a use, the next one is reported again.
 */
import { ClusterView, CROSS_SLOT_USES, type CrossSlotUse } from '../../slots';
import type { Words } from './config-connection';

export const EXAMPLE_CHARS_MAX = 300;

export class CrossSlotUses {
  private view = ClusterView.empty;
  private readonly unconfirmed = new Map<number, { database: number; use: CrossSlotUse; example: string }>();

  /** @param send may drop the request */
  constructor(private readonly send: (words: Words) => void) {}

  /** Whether `note` has anything to tell. Allocates nothing, so a caller words an example only once. */
  isNew(database: number, use: CrossSlotUse): boolean {
    return !this.isInView(database, use) && !this.unconfirmed.has(idOf(database, use));
  }

  /** @param example printable text with the command and two keys, but no values */
  note(database: number, use: CrossSlotUse, example: string): void {
    this.unconfirmed.set(idOf(database, use), { database, use, example: example.slice(0, EXAMPLE_CHARS_MAX) });
    this.repeat();
  }

  follow(view: ClusterView): void {
    this.view = view;
    for (const [id, { database, use }] of this.unconfirmed)
      if (this.isInView(database, use)) this.unconfirmed.delete(id);
  }

  /** Must be called regularly. */
  repeat(): void {
    for (const { database, example, use } of this.unconfirmed.values())
      this.send(['DATABASES', 'NOTE', database, use, example]);
  }

  private isInView(database: number, use: CrossSlotUse): boolean {
    return this.view.databases.entryOf(database)?.uses?.[use] !== undefined;
  }
}

function idOf(database: number, use: CrossSlotUse): number {
  return database * CROSS_SLOT_USES.length + CROSS_SLOT_USES.indexOf(use);
}
