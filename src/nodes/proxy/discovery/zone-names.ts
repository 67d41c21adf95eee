/**
 * ZoneNames: the master names that keep clients of Sentinel in their zone, such as `mymaster-zone-b`.
 *
 * Such a name leads to a proxy of that zone, and to the usual master while the zone has none that is healthy. Both are named
 * with their `zone-port`. So a proxy knows that a client at this port is in its zone, unless it stands in for another zone.
 * When that ends, it closes the clients that have come meanwhile. They ask again, and return to their zone.
 */
import { parseZoneName, zoneNameOf } from '../../../parts/views';
import { closeIfIdle } from '../clients/drain';
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';
import type { Opinion } from './card';
import { Election } from './election';
import type { SiblingLink } from './sibling-link';

/** With so many zones, a card stays below the output limit of a client that has not logged in. */
const ZONES_MAX = 100;
/** The proxies see a change at most this far apart. */
const SKEW_MS = 3000;

export class ZoneNames {
  /** A zone stays known when its proxies are gone, because its names must still lead somewhere. */
  private readonly elections = new Map<string, Election>();
  /** The zones for which this proxy stands in, each with the times at which it began and last did so, monotonic ms. */
  private readonly guests = new Map<string, { readonly sinceMs: number; lastMs: number }>();
  private readonly leaving = new Set<Session>();

  constructor(private readonly node: ProxyNode) {}

  get zones(): string[] {
    return [...this.elections.keys()];
  }

  get choices(): Opinion['zoneChoices'] {
    return [...this.elections].flatMap(([zone, { choice }]) => (choice === null ? [] : { ...choice, zone }));
  }

  /** The names of all zones for these other names. With only one zone, nobody needs them. */
  namesFor(stems: readonly string[]): string[] {
    return this.elections.size < 2
      ? []
      : this.zones.sort().flatMap((zone) => stems.map((stem) => zoneNameOf(stem, zone)));
  }

  /** Splits a name into the zone and the rest. The zone is '' unless it is a known one. */
  parse(name: string): { readonly stem: string; readonly zone: string } {
    const parts = this.node.sentinel.usualNames.includes(name) ? null : parseZoneName(name);
    if (parts === null) return { stem: name, zone: '' };
    return this.elections.has(parts.zone) ? parts : { stem: parts.stem, zone: '' };
  }

  /** The proxy for the clients of a zone; null for this one. */
  masterOf(zone: string): SiblingLink | null {
    const election = this.elections.get(zone);
    return election?.hasWinner === true ? election.master : this.node.sentinel.master;
  }

  hearWorker(opinion: Opinion): void {
    for (const { zone } of opinion.zoneChoices) this.add(zone);
    for (const election of this.elections.values()) election.hearWorker(opinion);
  }

  /** Returns whether a choice has changed. */
  review(others: readonly SiblingLink[]): boolean {
    const { router, settings } = this.node;
    this.add(settings.values['zone']);
    for (const { members } of router.view.groups) for (const { zone } of members) this.add(zone);
    for (const { card } of others)
      for (const { zone } of card === null ? [] : [card, ...card.zoneChoices]) this.add(zone);
    const changed = [...this.elections.values()].filter((election) => election.review(others));
    this.reviewGuests();
    return changed.length > 0;
  }

  /** A client has connected to the zone port. */
  accepted(session: Session): void {
    session.noteZone(this.guests.size === 0 ? 'local' : 'guest');
  }

  private add(zone: string): void {
    const { elections, node } = this;
    if (zone !== '' && !elections.has(zone) && elections.size < ZONES_MAX)
      elections.set(zone, new Election(node, zone));
  }

  private reviewGuests(): void {
    const { guests, leaving, node } = this;
    const nowMs = node.world.clock.monotonicMs();
    const sessionsSince = (sinceMs: number): Session[] =>
      [...node.sessions.values()].filter(({ createdMs, zoneStatus }) => zoneStatus !== null && createdMs >= sinceMs);
    for (const [zone, { hasWinner }] of this.elections) {
      const guest = guests.get(zone);
      const standsIn = !hasWinner && node.sentinel.master === null && zone !== node.settings.values['zone'];
      if (guest === undefined && standsIn) {
        guests.set(zone, { sinceMs: nowMs - SKEW_MS, lastMs: nowMs });
        for (const session of sessionsSince(nowMs - SKEW_MS)) session.noteZone('guest');
      } else if (guest !== undefined && !hasWinner) {
        guest.lastMs = nowMs;
      } else if (guest !== undefined && nowMs - guest.lastMs >= SKEW_MS) {
        guests.delete(zone);
        for (const session of sessionsSince(guest.sinceMs)) leaving.add(session);
      }
    }
    for (const session of leaving) if (session.isClosed || closeIfIdle(session)) leaving.delete(session);
  }
}
