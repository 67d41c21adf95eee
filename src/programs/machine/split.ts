/**
 * Split: decides what a machine does about *rivals*, the machines of its cluster that have another generation (recovery.ts).
 *
 * An operator may recover a machine that is only cut off. Then both sides take writes, and only the operator knows which
 * count. So a machine follows a later generation by itself only if its own side has never had a majority without the machine
 * that recovered, and finds none now. Otherwise both sides report the split, until `cachectl machines keep` on one side
 * *overrules* the generation of the other.
 *
 * The daemons of both sides have the same passwords and the same id of the cluster. They stay apart because each machine
 * gives its daemons only the config servers of its own side.
 */
import type { Clock } from '../../base';
import type { Facts } from '../../operations/machines/facts';
import { on, type ConfigSeat } from '../../operations/machines/layout';
import type { Trouble } from '../../parts/views';
import type { Card } from './cards';
import type { MachineRecord } from './record';

/** Config servers that start together, or have just lost their leader, have one again after this time. */
const ELECTION_MS_MAX = 15_000;

export class Split {
  rivals: readonly Card[] = [];
  private leaderlessSinceMs: number | null = null;

  constructor(private readonly clock: Clock) {}

  /**
   * Takes the cards of a round, and returns what the record must learn from them.
   * @param facts null unless the config servers of this side have answered
   */
  see(record: MachineRecord, cards: readonly Card[], facts: Facts | null): Partial<MachineRecord> {
    const { cluster, generation = 0, host, outlived = [], overruled = [] } = record;
    this.rivals = rivalsAmong(record, cards);
    const isUndecided = facts === null && this.rivals.length > 0;
    this.leaderlessSinceMs = isUndecided ? (this.leaderlessSinceMs ?? this.clock.monotonicMs()) : null;
    const fellows = cards.filter((card) => card.cluster === cluster && card.generation === generation);
    const founders = this.rivals.flatMap(({ peers }) => peers);
    const known = facts === null ? outlived : [...facts.hosts, ...facts.gone, ...founders];
    return {
      outlived: [...new Set(known)].filter((each) => each !== host && on(fellows, each).length === 0).sort(),
      overruled: [...new Set([...overruled, ...fellows.flatMap((card) => card.overruled)])],
    };
  }

  /** Returns the card of the side that this machine must join now, or null. */
  winner(record: MachineRecord): Card | null {
    const { configs, generation = 0, overruled = [] } = record;
    // If the operator has kept both sides at the same moment, the earlier generation stays.
    const kept = this.rivals.find(
      (card) =>
        card.overruled.includes(generation) && (card.generation < generation || !overruled.includes(card.generation)),
    );
    if (kept !== undefined) return kept;
    const later = this.laterThan(record);
    if (later === undefined || this.holdsOut(record) || this.leaderlessSinceMs === null) return null;
    const mayHaveMajority = 2 * this.withoutRivals(configs).length > configs.length;
    return mayHaveMajority && this.clock.monotonicMs() - this.leaderlessSinceMs < ELECTION_MS_MAX ? null : later;
  }

  /** Whether this machine refuses to follow a later generation, because its own side has gone on meanwhile. */
  holdsOut(record: MachineRecord): boolean {
    const { configs, outlived = [] } = record;
    const later = this.laterThan(record);
    return later !== undefined && outlived.includes(later.peers[0]) && this.withoutRivals(configs).length > 0;
  }

  /** One for each machine of the other side. @param hasMajority whether the config servers of this side answer */
  troubles(record: MachineRecord, hasMajority: boolean): Trouble[] {
    const { generation = 0, host, overruled = [] } = record;
    const holdsOut = this.holdsOut(record);
    const keep = "run 'slotcache machines keep --force' on";
    const ofOwn = hasMajority
      ? `To go on with this side, ${keep} ${host}`
      : 'To go on with this side, start its machines';
    return this.rivals
      .filter((card) => holdsOut || card.holdsOut || overruled.includes(card.generation))
      .map(({ generation: theirs, host: id, peers }) => ({
        kind: 'split',
        id,
        problem: `The cluster is split since a recovery on ${theirs > generation ? peers[0] : record.peers[0]}. ${id} is on the other side, and each side may have writes that the other lacks.`,
        remedy: `${ofOwn}. To go on with the other side, ${keep} ${id}. The side that is given up sets its data aside.`,
      }));
  }

  /**
   * The config servers that the daemons of this machine may use. A silent machine is left out too while the others are a
   * majority, because it may return as a rival, and its config server may answer before its card does.
   */
  trustedConfigs({ configs, host, outlived = [] }: MachineRecord): ConfigSeat[] {
    const own = this.withoutRivals(configs);
    const present = own.filter((seat) => !outlived.includes(seat.host));
    if (2 * present.length > configs.length) return present;
    // A daemon without any address would run as a single server.
    return own.length > 0 ? own : [{ host, id: 0 }];
  }

  private laterThan({ generation = 0, overruled = [] }: MachineRecord): Card | undefined {
    return this.rivals.find((card) => card.generation > generation && !overruled.includes(card.generation));
  }

  private withoutRivals(configs: readonly ConfigSeat[]): ConfigSeat[] {
    return configs.filter(({ host }) => on(this.rivals, host).length === 0);
  }
}

/** The latest generation comes first. */
export function rivalsAmong({ cluster, generation = 0 }: MachineRecord, cards: readonly Card[]): Card[] {
  return cards
    .filter((card) => card.cluster === cluster && card.generation !== generation)
    .sort((a, b) => b.generation - a.generation);
}

/** The groups whose data node on this machine the other side would empty. It keeps those that may have its only copy. */
export function unwantedGroups(host: string, groups: readonly number[], theirs: Facts): number[] {
  if (theirs.view.groups.length === 0) return [];
  const isMember = (group: number): boolean => on(theirs.members, host).some((each) => each.group === group);
  return groups.filter((group) => !isMember(group) || (theirs.gone.includes(host) && theirs.sizes.has(group)));
}
