/**
 * JointUses: notes which commands at the direct port use several slots together, so that no plan divides their database
 * unnoticed. It refuses nothing, because one group has all slots. The rules are those of a proxy in such a cluster
 * (proxy/routing/placement.ts and proxy/commands/transaction-steps.ts), and a test compares the two.
 */
import { parseIntegerAt } from '../../../base';
import type { CommandArguments, CommandSpec } from '../../../commands';
import { ALL_SLOTS, ANY_SLOT, describePlaces, keptPlace, kindOf, placesOf, type Place } from '../../../parts/places';
import { NO_HOME, type CrossSlotUse } from '../../../slots';
import type { DataNode } from '../data-node';
import { REACHES } from '../moves/command-slots';
import type { Session } from '../session';

/** What a client has begun with WATCH or MULTI. */
interface Unit {
  /** All its other places are compared with this one. */
  first: Place | null;
  /** The last database that it selects; null if it has no SELECT. */
  database: number | null;
}

export class JointUses {
  private readonly units = new WeakMap<Session, Unit>();

  constructor(private readonly node: DataNode) {}

  /** Must be called before a command runs or is queued. */
  note(session: Session, spec: CommandSpec, args: CommandArguments): void {
    const { database, transaction, watcher } = session;
    const { name } = spec;
    if (transaction !== null) return transaction.queues(spec) ? this.noteQueued(session, spec, args) : undefined;
    if (watcher === null && (name === 'MULTI' || name === 'WATCH'))
      this.units.set(session, { first: null, database: null });
    const reach = REACHES[spec.id];
    if (reach === 'key' || reach === 'nothing' || spec.fanout === 'by key') return;
    // Most commands of a job queue end here, without an allocation.
    if ((reach === 'keys' || reach === 'script') && !this.isNew(database.index, 'command')) return;
    const places = placesOf(this.node.moves!.rules, database.index, spec, args);
    if (name === 'WATCH') this.join(this.units.get(session)!, name, 'command', places);
    else this.compareAll(name, places);
  }

  private noteQueued(session: Session, spec: CommandSpec, args: CommandArguments): void {
    const unit = this.units.get(session)!;
    const database = unit.database ?? session.database.index;
    const use = session.watcher === null ? 'transaction' : 'command';
    const places = placesOf(this.node.moves!.rules, database, spec, args);
    const kind = kindOf(spec);
    if (spec.name === 'SELECT') {
      const index = parseIntegerAt(args.buffer, args.starts[1], args.ends[1]);
      if (this.node.keyspace.isDatabaseIndex(index)) unit.database = index;
    }
    if ((kind !== 'placed' || places.at(0)?.slot === ALL_SLOTS) && spec.name !== 'SWAPDB') {
      const own = kind === 'placed' || kind === 'everywhere' ? use : 'transaction';
      if (this.isNew(database, own)) this.record(database, own, `${spec.name} within MULTI`);
    }
    if (spec.fanout !== 'by key') this.compareAll(spec.name, places);
    this.join(unit, session.watcher === null ? 'MULTI' : 'WATCH', use, places);
  }

  private compareAll(name: string, places: readonly Place[]): void {
    for (let i = 1; i < places.length; i++) this.compare(name, 'command', places[0], places[i]);
  }

  private join(unit: Unit, name: string, use: CrossSlotUse, places: readonly Place[]): void {
    for (const place of places) {
      if (this.slotOf(place) === ANY_SLOT) continue;
      unit.first ??= keptPlace(place);
      this.compare(name, use, unit.first, place);
    }
  }

  private compare(name: string, use: CrossSlotUse, a: Place, b: Place): void {
    const slot = this.slotOf(a);
    if (slot === this.slotOf(b) && slot !== ALL_SLOTS) return;
    const kind = this.isWhole(a.database) || this.isWhole(b.database) ? 'command' : use;
    for (const { database } of [a, b])
      if (this.isNew(database, kind)) this.record(database, kind, `${name} with ${describePlaces(a, b)}`);
  }

  private slotOf({ database, slot }: Place): number {
    return this.node.moves!.view.databases.slotOf(database, slot);
  }

  private isWhole(database: number): boolean {
    return this.node.moves!.view.databases.homeOf(database) !== NO_HOME;
  }

  private isNew(database: number, use: CrossSlotUse): boolean {
    const { keyspace, moves } = this.node;
    return keyspace.isDatabaseIndex(database) && !this.isWhole(database) && moves!.scriptKeys.uses.isNew(database, use);
  }

  private record(database: number, use: CrossSlotUse, example: string): void {
    this.node.moves!.scriptKeys.uses.note(database, use, example);
  }
}
