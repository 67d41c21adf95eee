/**
 * Review: looks in each round for what is wrong or worth knowing, and changes nothing. The first machine speaks for the whole
 * cluster too, so that each thing is said once.
 */
import { ENDLESS_MINUTES, GIB } from '../../base';
import { capacityAdvice, capacityOf } from '../../operations/machines/capacity';
import { wantedLayoutOf, type Facts } from '../../operations/machines/facts';
import { firstHostOf, on, type Layout } from '../../operations/machines/layout';
import type { Plan } from '../../operations/machines/placement';
import { bytesText } from '../../parts/documents';
import type { Card, NoCard } from './cards';
import { clockTrouble, memoryTroubles, placementNotes, placementTroubles, replicaTroubles } from './self-check';
import type { Site } from './site';
import type { Troubles } from './troubles';

/** A machine is short of memory if less than both of these is available. */
const AVAILABLE_MIN = { share: 0.05, bytes: GIB };

export class Review {
  /** It is null until a round has looked for all troubles. */
  notes: readonly string[] | null = null;
  /** These notes take long to compute, so that is done only when their basis changes. */
  private capacity = { basis: '', notes: [] as string[] };

  constructor(
    private readonly site: Site,
    private readonly troubles: Troubles,
  ) {}

  /** @param promisedBytes the limits of all data nodes of this machine */
  ofMemory(layout: Layout, promisedBytes: number, memory: { totalBytes: number; availableBytes: number }): void {
    const { site, troubles } = this;
    for (const trouble of memoryTroubles(site, layout, promisedBytes)) troubles.note(trouble);
    if (memory.availableBytes >= Math.min(AVAILABLE_MIN.share * memory.totalBytes, AVAILABLE_MIN.bytes)) return;
    const problem = `${site.host} has only ${bytesText(memory.availableBytes)} of memory left, so its kernel may kill a daemon.`;
    const remedy = 'Stop other programs there, or give it more memory.';
    troubles.note({ kind: 'machine-memory-low', id: site.host, problem, remedy }, true);
  }

  ofCluster(facts: Facts, layout: Layout, plan: Plan, missing: readonly NoCard[]): void {
    const { site, troubles } = this;
    for (const { host: id, reason } of missing.filter(({ host }) => on(facts.machines, host).at(0)?.release)) {
      const remedy = `Open port ${site.ports.card} between all machines.`;
      troubles.note({ kind: 'machine-unreachable', id, problem: `For ${site.host}, ${id} ${reason}.`, remedy }, true);
    }
    this.notes = [];
    if (firstHostOf(layout) !== site.host) return;
    for (const trouble of placementTroubles(layout, plan)) troubles.note(trouble);
    for (const trouble of replicaTroubles(site, layout)) troubles.note(trouble);
    const isCalm = !facts.isMoving && plan.seats.length === facts.members.length && missing.length === 0;
    const wanted = isCalm ? wantedLayoutOf(facts) : null;
    const replaced = facts.machines.filter(({ state }) => state === 'replaced').map(({ host }) => host);
    const basis = JSON.stringify([wanted?.hosts, facts.groups, facts.replicas, facts.draining, replaced]);
    if (basis !== this.capacity.basis) this.capacity = { basis, notes: wanted ? capacityNotes(wanted, replaced) : [] };
    this.notes = [...placementNotes(layout), ...this.capacity.notes];
  }

  /** This is only a note, because the machines get their flags one after the other. @param everyMinutes the setting of the cluster */
  ofBackups(cards: readonly Card[], everyMinutes: number): void {
    const { host, options } = this.site;
    if (
      options['backup-destination'] === '' &&
      everyMinutes > 0 &&
      everyMinutes < ENDLESS_MINUTES &&
      cards.every(({ backup }) => !backup)
    ) {
      const remedy = "Give all machines a --backup-destination, or run 'slotcache settings set backup-every 0'.";
      this.troubles.note(
        { kind: 'backup-fails', id: '', problem: 'Backups have a schedule, but no destination.', remedy },
        true,
      );
    }
    if (on(cards, host)[0].backup === undefined && cards.some(({ backup }) => backup !== undefined))
      this.notes = [...this.notes!, `${host} takes no backups. Give it the --backup flags of the other machines.`];
  }

  ofClocks(cards: readonly Card[]): void {
    const trouble = clockTrouble(this.site.host, cards);
    if (trouble !== null) this.troubles.note(trouble, true);
  }
}

/** Rebuilt copies share the memory of the other machines, so the cluster may hold less than its operator has planned. */
function capacityNotes(layout: Layout, replaced: readonly string[]): string[] {
  const bytes = replaced.length === 0 ? 0 : capacityOf(layout);
  const notes = bytes === 0 ? [] : [`Without ${replaced.join(' and ')}, the cluster holds ${bytesText(bytes)}.`];
  return notes.concat(capacityAdvice(layout) ?? []);
}
