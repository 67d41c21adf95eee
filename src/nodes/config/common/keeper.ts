/**
 * CommonKeeper: makes all servers have the common settings and libraries (slots/common.ts). It works on the leader only.
 * A cache-server sees to its settings itself (server/settings/shared-settings.ts), so for it the rest concerns only libraries.
 *
 * Each member is supplied when it is new, has restarted, is back or has another role, and when an entry changes. Proxies
 * wait for that before they use a new connection to a master, and before they confirm a change.
 *
 * Servers are also changed without the config servers: by an operator, an older proxy, or a mirror. So the masters are
 * compared in regular rounds:
 * - What has changed alike at all masters that own slots is adopted. So is a library without an entry that they all have.
 *   Settings are not replicated, so a master that is new since the last round need not have the change.
 * - Any other change of an entry is undone if the next round still finds it.
 * - Nothing is removed because it has no entry.
 *
 * A cluster without entries and libraries has no rounds.
 */
import { routesOutside, type CommonEntry } from '../../../slots';
import {
  commonEntryOf,
  commonKeyOf,
  entryValueOf,
  type CommonName,
  type CommonValue,
  type SettingFault,
} from '../../../parts/views';
import type { ControlHost, ControlPart } from '../control-host';
import type { Monitor } from '../failover/monitor';
import { contentOf } from './changes';
import { proposeIfNeeded } from './commands';
import { Supplier } from './supplier';

const ROUND_EVERY_MS = 5000;
const WAIT_MS_MAX = 1000;

export class CommonKeeper implements ControlPart {
  private suppliers = new Map<string, Supplier>();
  /** The changes that the last round has found and not adopted. */
  private strays = new Set<string>();
  /** The owners of slots in the last round, with their tenures. */
  private lastOwners = new Map<Supplier, string>();
  private cancelRounds: (() => void) | null = null;

  constructor(
    private readonly host: ControlHost,
    private readonly monitor: Monitor,
  ) {
    monitor.listeners.push((memberId) => this.suppliers.get(memberId)?.review());
  }

  start(): void {
    this.leadershipChanged();
  }

  stop(): void {
    this.cancelRounds?.();
    this.cancelRounds = null;
    for (const supplier of this.suppliers.values()) supplier.stop();
    this.suppliers.clear();
    this.strays.clear();
    this.lastOwners.clear();
  }

  leadershipChanged(): void {
    this.stop();
    this.stateChanged();
  }

  stateChanged(): void {
    const { host, monitor, suppliers: before } = this;
    if (!host.isLeader) return;
    this.cancelRounds ??= host.world.timers.every(ROUND_EVERY_MS, () => this.beginRound());
    this.suppliers = new Map();
    for (const group of host.state.view.groups) {
      for (const member of group.members) {
        const supplier = before.get(member.id) ?? new Supplier(host, monitor, group, member);
        this.suppliers.set(member.id, supplier);
        supplier.group = group;
        supplier.review();
      }
    }
    for (const [id, supplier] of before) if (!this.suppliers.has(id)) supplier.stop();
  }

  /** Calls `done` when this member, or else each reachable one, has been supplied, or when that takes too long. */
  awaitSupply(memberId: string | null, done: () => void): void {
    const isAwaited = (each: Supplier): boolean => (memberId === null ? each.isReachable : each.member.id === memberId);
    this.visit([...this.suppliers.values()].filter(isAwaited), done);
  }

  faultOf(memberId: string): SettingFault | null {
    return this.suppliers.get(memberId)?.fault ?? null;
  }

  lackOf(memberId: string, entry: CommonEntry): string | null {
    const supplier = this.suppliers.get(memberId);
    return supplier === undefined ? '' : supplier.lackOf(entry);
  }

  private visit(suppliers: readonly Supplier[], done: () => void): void {
    if (suppliers.length === 0) return done();
    let missing = suppliers.length;
    const end = (): void => {
      missing = Infinity;
      for (const cancel of cancellations) cancel();
      done();
    };
    const visited = (): void => {
      missing--;
      if (missing === 0) end();
    };
    const cancellations = [this.host.world.timers.after(WAIT_MS_MAX, end)];
    for (const supplier of suppliers) cancellations.push(supplier.awaitVisit(visited));
  }

  private beginRound(): void {
    const { common, version } = this.host.state.view;
    const masters = [...this.suppliers.values()].filter(({ isMaster }) => isMaster);
    if (common.length === 0 && !masters.some(({ member }) => this.monitor.info(member.id)?.hasLibraries)) return;
    this.visit(masters, () => this.cancelRounds !== null && this.compare(masters, version));
  }

  /** @param version that of the view before the masters were read */
  private compare(masters: readonly Supplier[], version: number): void {
    const { state, world } = this.host;
    const { view } = state;
    const owners = masters.filter(({ group }) => view.slotsOf(group.id).length > 0);
    const adoptIfAlike = (name: CommonName, witnesses = owners): boolean => {
      const [content = null, ...others] = witnesses.map(({ inventory }) => inventory?.contentOf(name) ?? null);
      return content !== null && others.every((each) => each === content) && this.adopt({ ...name, content }, version);
    };
    for (const library of owners.at(0)?.inventory?.libraryValues ?? [])
      if (commonEntryOf(view, library) === null) adoptIfAlike(library);
    const former = [...this.lastOwners.keys()];
    const lasting = owners.filter((each) => former.length === 0 || this.lastOwners.get(each) === each.tenure);
    this.lastOwners = new Map(owners.map((each) => [each, each.tenure]));
    const before = this.strays;
    this.strays = new Set();
    for (const entry of view.common) {
      const isSetting = entry.kind === 'setting';
      const changed = [...owners, ...(isSetting ? former : [])].filter((each) => each.hasChanged(entry));
      if ((isSetting ? lasting : owners).every((each) => changed.includes(each)) && adoptIfAlike(entry, changed))
        continue;
      if (contentOf(state, entry) === null) {
        const copies = masters.map(({ inventory }) => ({ ...entry, content: inventory?.contentOf(entry) ?? '' }));
        const original = copies.find((copy) => entryValueOf(copy) === entry.value);
        if (original !== undefined) this.adopt(original, version);
        continue;
      }
      // A master that could not be read may have the same change.
      if (owners.some(({ group, inventory }) => inventory === null || group.state !== 'serving')) continue;
      if (entry.kind === 'library' && routesOutside(view.dualWrite)) continue;
      for (const master of masters.filter((each) => each.hasChanged(entry))) {
        const stray = `${master.member.id} ${entry.version}`;
        this.strays.add(stray);
        if (!before.has(stray)) continue;
        world.log('warning', `The ${commonKeyOf(entry)} is reset at ${master.member.id}: change it through a proxy`);
        master.giveAgain(entry);
      }
    }
  }

  /** Returns whether it has proposed a change. */
  private adopt({ content, kind, name }: CommonValue, unchangedSince: number): boolean {
    const reply = proposeIfNeeded(this.host.state, { does: 'set-common', kind, name, content, unchangedSince });
    if (reply.kind === 'propose') this.host.propose(reply.command, 'the masters', () => {});
    return reply.kind === 'propose';
  }
}
