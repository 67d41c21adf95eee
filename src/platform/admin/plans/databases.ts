/**
 * What the modes of databases mean for a plan. The functions are pure.
 *
 * The config servers keep the modes, and operators may set them there too. So a plan changes only the databases that its
 * request names, and compares them with the view and not with the former spec.
 */
import { sum } from '../../../base';
import { divisionOf, Problem, whyRulesAreLost } from '../../../operations';
import { type ClusterView, parseSlots, whyDivided, type SlotId } from '../../../slots';
import type { Backup, WholeDatabase } from '../backups/records';
import type { SlotMeasures } from '../clusters/control';
import type { ClusterSpec } from '../clusters/records';
import type { ModeChange, SlotTransfer } from './plan';

export function modeChangesOf({ databases }: ClusterView, wanted: ClusterSpec['databases'] = {}): ModeChange[] {
  return Object.entries(wanted)
    .map(([number, to]) => ({ database: Number(number), from: databases.modeOf(Number(number)), to }))
    .filter(({ from, to }) => from !== to);
}

/** Refuses what the config servers would refuse later, when the new nodes run already. @throws Problem refused */
export function requireUndivided(
  { name }: ClusterSpec,
  view: ClusterView,
  transfers: readonly SlotTransfer[],
  modes: readonly ModeChange[],
): void {
  const reason = whyDivided(withModes(view, modes), transfers);
  if (reason === null) return;
  const hints = [`one of these with --cluster ${name}`, 'name the mode in this plan: --database <number>=<mode>'];
  throw new Problem('refused', reason, { hints });
}

/** @throws Problem refused */
export function requireRestorable(backup: Backup, spec: ClusterSpec): void {
  const { databases, groups } = spec;
  const lost = spec['cluster-clients'] === true ? whyRulesAreLost(backup) : null;
  if (lost !== null) throw new Problem('refused', lost, { hints: ['--cluster-clients no'] });
  const division = groups === 1 ? null : divisionOf(backup, (database) => databases?.[database]);
  if (division !== null)
    throw new Problem('refused', division.reason, { hints: [`--database ${division.database}=whole`, '--groups 1'] });
}

/** The homes are not chosen yet, and any slot stands in for them. */
function withModes(view: ClusterView, modes: readonly ModeChange[]): ClusterView {
  const databases = view.databases.entries.map(({ home = 0, ...entry }) => {
    const mode = modes.find(({ database }) => database === entry.database)?.to ?? entry.mode;
    return { ...entry, mode, ...(mode === 'whole' && { home }) };
  });
  return view.with({ databases });
}

export function wholesOf(view: ClusterView, measures: SlotMeasures | null): WholeDatabase[] {
  const { databases } = view;
  return databases.entries.flatMap(({ database, home }) => {
    if (home === undefined || measures === null) return [];
    const group = view.ownerOf(home as SlotId)?.id ?? 1;
    return { database, group, bytes: measures.bytes[home] / databases.at(home).length };
  });
}

/** A whole database keeps its group if the cluster keeps its size. Otherwise the largest goes to the emptiest group. */
export function restoredWholes(backup: Backup, { databases, groups }: ClusterSpec): WholeDatabase[] {
  const wholes = (backup.wholeDatabases ?? []).filter(({ database }) => databases?.[database] === 'whole');
  if (groups === backup.spec.groups && wholes.every(({ group }) => group <= groups)) return wholes;
  const filled = Array<number>(groups).fill(0);
  return wholes
    .sort((a, b) => b.bytes - a.bytes)
    .map((whole) => {
      const index = filled.indexOf(Math.min(...filled));
      filled[index] += Math.max(1, whole.bytes);
      return { ...whole, group: index + 1 };
    });
}

/** The part of all data that the fullest group has after the transfers. */
export function fullestShare(view: ClusterView, { bytes }: SlotMeasures, transfers: readonly SlotTransfer[]): number {
  const targets = new Map<number, number>(
    transfers.flatMap(({ slots, to }) => parseSlots(slots).map((slot) => [slot, to])),
  );
  const totals = new Map<number | undefined, number>();
  for (const [slot, size] of bytes.entries()) {
    const group = targets.get(slot) ?? view.ownerOf(slot as SlotId)?.id;
    totals.set(group, (totals.get(group) ?? 0) + size);
  }
  return Math.max(...totals.values()) / Math.max(1, sum(bytes));
}

/** What the fullest group holds, if all but the whole databases is spread evenly. */
export function fullestBytes(usedBytes: number, groups: number, wholes: readonly WholeDatabase[]): number {
  const bytesIn = (group: number): number => sum(wholes, (each) => (each.group === group ? each.bytes : 0));
  const spreadBytes = Math.max(0, usedBytes - sum(wholes, ({ bytes }) => bytes));
  return Math.min(usedBytes, spreadBytes / groups + Math.max(0, ...wholes.map(({ group }) => bytesIn(group))));
}
