/**
 * Ledger: all that went wrong for the clients of a scenario, and whether a promise allows it.
 *
 * Nothing is allowed unless the scenario says so, for certain groups and a certain time. So the crash of one master
 * excuses nothing in another group or in another round.
 */
import { groupBy } from '../../src/base';

const KINDS = [
  'errors',
  'lost writes',
  'doubled writes',
  'lost jobs',
  'doubled jobs',
  'refused writes that ran',
] as const;

export interface Incident {
  readonly kind: (typeof KINDS)[number];
  /** The text of the error, or the command that is concerned. */
  readonly text: string;
  /** The group that owned the key when the traffic began. */
  readonly group: number;
  readonly atMs: number;
}

export interface Allowance {
  readonly groups: readonly number[];
  readonly fromMs: number;
  readonly toMs: number;
  readonly allows: (incident: Incident) => boolean;
}

/** What the client knows about a command, and since when. */
export interface Outcome {
  readonly state: 'acknowledged' | 'refused' | 'unknown';
  readonly atMs: number;
}

export class Ledger {
  readonly incidents: Incident[] = [];
  readonly allowances: Allowance[] = [];

  isAllowed(incident: Incident): boolean {
    const { group, atMs } = incident;
    return this.allowances.some(
      ({ groups, fromMs, toMs, allows }) =>
        groups.includes(group) && atMs >= fromMs && atMs <= toMs && allows(incident),
    );
  }

  get counts(): Record<string, number> {
    return Object.fromEntries(KINDS.map((kind) => [kind, this.incidents.filter((each) => each.kind === kind).length]));
  }

  get figures(): string[] {
    const counts = Object.entries(this.counts).map(([kind, count]) => `${count} ${kind}`);
    const allowed = summarize(this.incidents.filter((each) => this.isAllowed(each)));
    return [counts.join(', '), ...allowed.map((line) => `allowed ${line}`)];
  }

  get failures(): string[] {
    return summarize(this.incidents.filter((each) => !this.isAllowed(each)));
  }
}

/** Compares the unique values that were sent with those that were stored or delivered. */
export function audit(
  what: 'writes' | 'jobs',
  sent: ReadonlyMap<string, Outcome>,
  found: readonly string[],
): Pick<Incident, 'kind' | 'atMs'>[] {
  const copies = groupBy(found, (value) => value);
  return [...sent].flatMap(([value, { state, atMs }]): ReturnType<typeof audit> => {
    const count = copies.get(value)?.length ?? 0;
    if (count > 1) return [{ kind: `doubled ${what}`, atMs }];
    if (count === 0 && state === 'acknowledged') return [{ kind: `lost ${what}`, atMs }];
    return count === 1 && state === 'refused' ? [{ kind: 'refused writes that ran', atMs }] : [];
  });
}

/** The time of day, by which an incident can be found in the logs. */
export function timeOf(atMs: number): string {
  return new Date(performance.timeOrigin + atMs).toISOString().slice(11);
}

function summarize(incidents: readonly Incident[]): string[] {
  return Array.from(groupBy(incidents, ({ kind, text }) => `${kind} ${text}`).values(), (same) => {
    const { kind, text, group, atMs } = same[0];
    return `${kind}: ${same.length} × ${text} (first in group ${group} at ${timeOf(atMs)})`;
  });
}
