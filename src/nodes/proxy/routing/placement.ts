/**
 * Placement: decides by the view whether places (parts/places) may be used together, and which server has them.
 *
 *     one slot, or one whole database   always
 *     a split database                  in a transaction without WATCH, which is then divided
 *     a cluster of one group            always; the use is noted, so that no plan divides the database unnoticed
 *     two whole databases               while one group has both
 *
 * It is never enough that two slots happen to have one owner, because a rebalance would then break an application.
 * A custom gateway has only the first rule.
 */
import { DB_OUT_OF_RANGE, type CommandSpec } from '../../../commands';
import { ALL_SLOTS, ANY_SLOT, describePlaces, type Place } from '../../../parts/places';
import { NO_HOME, type ClusterView, type CrossSlotUse, type DatabaseMode, type SlotId } from '../../../slots';
import { CROSS_SLOT } from '../error-replies';
import type { ProxyNode } from '../proxy-node';
import type { Backend } from '../servers/backend';
import type { Lane } from '../servers/lanes';
import { slotRuleHintFor } from './plan-errors';

export class Placement {
  private hasSoleOwner = false;

  constructor(private readonly node: ProxyNode) {}

  /** @param view that of the cluster. A dual write that routes to one external server does not make it one group */
  follow(view: ClusterView): void {
    this.hasSoleOwner = view.soleOwner !== null;
  }

  get isOneGroup(): boolean {
    return this.hasSoleOwner && this.node.dispatch.hooks === null;
  }

  isWhole(database: number): boolean {
    return this.node.route.databases.homeOf(database) !== NO_HOME;
  }

  /** The slot that decides where the place is; it is negative if there is no single one. */
  slotOf({ database, slot }: Place): number {
    return this.node.route.databases.slotOf(database, slot);
  }

  isAnywhere(place: Place): boolean {
    return this.slotOf(place) === ANY_SLOT;
  }

  /** Returns why one server may not run a command with these places, or null. */
  refusalOf(spec: CommandSpec, places: readonly Place[]): string | null {
    const [first] = places;
    for (let i = 1; i < places.length; i++) {
      const refusal = this.conflictOf(spec.name, 'command', first, places[i]);
      if (refusal !== null) return refusal;
    }
    return spec.isWrite && places.length === 2 ? this.transferRefusal(first, places[1]) : null;
  }

  /** Returns why two places may not be used together, or null. @param name of the command, for the example */
  conflictOf(name: string, use: CrossSlotUse, a: Place, b: Place): string | null {
    const { dispatch, router } = this.node;
    const slot = this.slotOf(a);
    if (slot === this.slotOf(b) && slot !== ALL_SLOTS) return null;
    const hasHome = this.isWhole(a.database) || this.isWhole(b.database);
    const kind = hasHome ? 'command' : use;
    const example = (): string => `${name} with ${describePlaces(a, b)}`;
    const refusing = [a, b].find(({ database }) => !this.accepts(database, kind, example));
    const ownerOf = (place: Place): unknown => router.groupOf(this.slotOf(place) as SlotId);
    if (refusing === undefined && (!hasHome || this.isOneGroup || ownerOf(a) === ownerOf(b))) return null;
    const sentence = CROSS_SLOT + slotRuleHintFor(a);
    if (dispatch.hooks !== null) return sentence;
    if (Math.max(a.database, b.database) >= this.node.settings.values['databases']) return DB_OUT_OF_RANGE;
    const remedy = hasHome
      ? this.remedyForTwo(a.database, b.database)
      : this.remedy(refusing!.database, use === 'transaction' ? 'split' : 'whole');
    return `${sentence}; to use ${describePlaces(a, b)} together, ${remedy}`;
  }

  /** Whether a database accepts this use of several slots. In a cluster of one group, the use is noted. */
  accepts(database: number, use: CrossSlotUse, example: () => string): boolean {
    const { controlPlane, route, settings } = this.node;
    const mode = route.databases.modeOf(database);
    if (mode === 'whole') return true;
    if (!this.isOneGroup) return mode === 'split' && use === 'transaction';
    if (database < settings.values['databases'] && controlPlane?.uses.isNew(database, use) === true)
      controlPlane.uses.note(database, use, example());
    return true;
  }

  /** Says how a database gets a mode. */
  remedy(database: number, mode: DatabaseMode, group?: number): string {
    if (this.node.isFollower)
      return `run 'slotcache databases set ${database} ${mode}${group === undefined ? '' : ` --group ${group}`}'`;
    return `give each proxy the setting database-mode "${database} ${mode}${group === undefined ? '' : ` ${group}`}"`;
  }

  private remedyForTwo(a: number, b: number): string {
    const { isFollower, route, router } = this.node;
    const [whole, other] = this.isWhole(a) ? [a, b] : [b, a];
    const group = router.groupOf(route.databases.homeOf(whole) as SlotId)?.id;
    const remedy =
      isFollower && this.isWhole(other)
        ? `run 'slotcache databases move ${other} ${group}'`
        : this.remedy(other, 'whole', group);
    return `both databases must be whole in one group: ${remedy}`;
  }

  /** Keys must not pass to another database and slot while the copy of a move has only one of the two. */
  private transferRefusal(from: Place, to: Place): string | null {
    if (from.database === to.database) return null;
    const { external, localCache, router } = this.node;
    const { leftovers, moves } = router.view;
    const isSwap = from.slot === ALL_SLOTS;
    // Servers send no invalidations for a swap.
    if (isSwap && localCache.mode !== 'off') return "ERR SWAPDB needs 'local-cache off'";
    if (isSwap && external.group !== null) return 'ERR SWAPDB is not possible during a dual write';
    const isUnsafe = isSwap
      ? moves.length + leftovers.length > 0
      : moves.length > 0 && this.slotOf(from) !== this.slotOf(to);
    return isUnsafe
      ? `TRYAGAIN keys cannot pass between the databases ${from.database} and ${to.database} while slots move`
      : null;
  }

  /**
   * Returns the master for places that may be used together, or the stand-in if any of them is held.
   * @param database decides if there is no place
   */
  serverOf(places: readonly Place[], database: number, lane: Lane): Backend | null {
    const { backends } = this.node;
    const held = backends.held(lane);
    if (held !== null && places.some((place) => this.serverAt(place, lane) === held)) return held;
    const first = places.find((place) => !this.isAnywhere(place));
    return first === undefined ? backends.at(database, backends.firstSlot, lane) : this.serverAt(first, lane);
  }

  serverAt(place: Place, lane: Lane): Backend | null {
    const { backends } = this.node;
    const { database, slot } = place;
    const held = slot === ALL_SLOTS ? backends.held(lane) : null;
    return held ?? backends.at(database, slot < 0 ? backends.firstSlot : slot, lane);
  }

  /** Returns the error for a database that would hide keys (fixed-modes.ts), or null. */
  faultOf(database: number): string | null {
    const fault = this.node.fixedModes.faults.get(database);
    return fault === undefined ? null : `ERR ${fault.reason}`;
  }
}
