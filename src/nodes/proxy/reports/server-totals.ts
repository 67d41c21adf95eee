/**
 * ServerTotals: makes the figures of one Redis from the INFO of all masters.
 *
 * Numbers are added up unless a rule says otherwise, so fields of other versions of Redis pass too. A group that does
 * not answer counts with its last answer: a counter that fell and rose again would look like a burst to Prometheus,
 * and programs fail if a field is missing. Only the keys are never taken from an earlier answer.
 *
 * CONFIG RESETSTAT does not reach the servers, whose counters others rely on. Their values at that time are subtracted.
 */
import { sum } from '../../../base';
import { ESTIMATED_READS_MIN, fixed, human, infoCounts, infoEntries, type Fields } from '../../../parts/metrics';

type Values = Map<string, string>;
type Combine = (values: readonly string[]) => string | number;

/** The sections that need the servers, with the fields that they have even if no server has ever answered. */
export const SERVER_SECTIONS: Readonly<Record<string, Fields>> = {
  memory: {
    used_memory: 0,
    used_memory_human: '0B',
    used_memory_peak: 0,
    used_memory_peak_human: '0B',
    maxmemory: 0,
    maxmemory_human: '0B',
    maxmemory_policy: 'noeviction',
  },
  persistence: {},
  stats: { expired_keys: 0, evicted_keys: 0, keyspace_hits: 0, keyspace_misses: 0 },
  replication: { connected_slaves: 0 },
  hotkeys: {},
  commandstats: {},
  latencystats: {},
  keyspace: {},
  keysizes: {},
};

const RESET_COUNTERS = [
  'expired_keys',
  'expired_subkeys',
  'evicted_keys',
  'evicted_scripts',
  'keyspace_hits',
  'keyspace_misses',
];

const total = (values: readonly string[]): number => sum(values, Number.parseFloat);

/** The first rule that matches the name of a field applies. */
const RULES: readonly (readonly [RegExp, Combine])[] = [
  [/^db\d+$/, keyCounts],
  [/^db\d+_distrib_/, sizeCounts],
  [/^hotkeys-tracking-active$/, (values) => Number(values.includes('1'))],
  [/^cmdstat_/, (lines) => combineCounts(lines, (counts) => sum(counts, Number))],
  [/^latency_percentiles_/, (lines) => combineCounts(lines, (counts) => fixed(Math.max(...counts), 3))],
  [/^maxmemory$/, (values) => (values.includes('0') ? 0 : total(values))],
  // Programs ask whether their keys can be evicted, so the answer is the policy that evicts most.
  [/^maxmemory_policy$/, (values) => values.filter((policy) => policy !== 'noeviction').sort()[0] ?? 'noeviction'],
  [/_status$/, (values) => values.find((status) => status !== 'ok') ?? 'ok'],
  [/_(?:ratio|perc)$/, (values) => fixed(total(values) / values.length) + (values[0].endsWith('%') ? '%' : '')],
  [/^(?:aof_enabled|connected_slaves|rdb_last_save_time)$/, (values) => Math.min(...values.map(Number))],
  [
    /_(?:in_progress|scheduled|running|pending_rewrite|time_sec|time|age|usec)$|^number_of_/,
    (values) => Math.max(...values.map(Number)),
  ],
];

export class ServerTotals {
  /** The last answers, by group and section. */
  private readonly answers = new Map<number, Map<string, Values>>();
  /** The section Stats of each group at the last reset. */
  private readonly baselines = new Map<number, Values>();

  /** @param text the INFO of the group's master; null if it has not answered */
  take(group: number, text: string | null): void {
    const sections = sectionsOf(text ?? '');
    this.subtractBaseline(group, sections.get('stats'));
    for (const section of ['keyspace', 'keysizes']) this.answers.get(group)?.delete(section);
    this.answers.set(group, new Map([...(this.answers.get(group) ?? []), ...sections]));
  }

  /** Lets the counters of a group begin at the values in this INFO. */
  reset(group: number, text: string): void {
    const stats = sectionsOf(text).get('stats');
    if (stats !== undefined) this.baselines.set(group, stats);
  }

  private subtractBaseline(group: number, stats: Values | undefined): void {
    const baseline = this.baselines.get(group);
    if (baseline === undefined || stats === undefined) return;
    const names = RESET_COUNTERS.filter((name) => stats.has(name));
    const counts = names.map((name) => Number(stats.get(name)) - Number(baseline.get(name) ?? 0));
    // A counter falls if the group has another master, or if that was reset itself.
    if (counts.some((count) => count < 0)) this.baselines.delete(group);
    else names.forEach((name, i) => stats.set(name, String(counts[i])));
  }

  fieldsOf(section: string, groups: readonly number[]): Fields {
    const answers = groups.flatMap((group) => this.answers.get(group)?.get(section) ?? []);
    if (answers.length === 0) return { ...SERVER_SECTIONS[section] };
    // The replicas are counted, because libraries choose by their number how long to WAIT. They are not the clients' to use.
    const names =
      section === 'replication' ? ['connected_slaves'] : [...new Set(answers.flatMap((values) => [...values.keys()]))];
    if (section === 'keyspace') names.sort((a, b) => Number(a.slice(2)) - Number(b.slice(2)));
    if (section === 'keysizes') names.sort((a, b) => rankOfSizes(a) - rankOfSizes(b));
    const fields: Fields = {};
    for (const name of names) {
      if (name.startsWith('slotcache_hit_ratio_at_')) {
        const ratio = meanByReads(name, answers);
        if (ratio !== null) fields[name] = fixed(ratio, 4);
        continue;
      }
      const bytes = name.endsWith('_human') ? fields[name.slice(0, -'_human'.length)] : undefined;
      const values = answers.map((each) => each.get(name)).filter((value) => value !== undefined);
      fields[name] = bytes === undefined ? combine(name, values) : human(Number(bytes));
    }
    return fields;
  }
}

/** Returns null if the groups that have the field do not stand for nearly all reads. */
function meanByReads(name: string, answers: readonly Values[]): number | null {
  const readsOf = (stats: Values): number => Number(stats.get('keyspace_hits')) + Number(stats.get('keyspace_misses'));
  const known = answers.filter((stats) => stats.has(name));
  const reads = sum(known, readsOf);
  const isCovered = reads > 0 && reads >= ESTIMATED_READS_MIN * sum(answers, readsOf);
  return isCovered ? sum(known, (stats) => Number(stats.get(name)) * readsOf(stats)) / reads : null;
}

function sectionsOf(text: string): Map<string, Values> {
  const sections = new Map<string, Values>();
  for (const { section, name, value } of infoEntries(text)) {
    const word = section.toLowerCase();
    // A proxy is never loading: clients would not use the other groups meanwhile.
    if (!Object.hasOwn(SERVER_SECTIONS, word) || name.startsWith('loading_')) continue;
    if (!sections.has(word)) sections.set(word, new Map());
    sections.get(word)!.set(name, value);
  }
  return sections;
}

function combine(name: string, values: readonly string[]): string | number {
  if (values.length === 1) return values[0];
  const rule = RULES.find(([pattern]) => pattern.test(name));
  if (rule !== undefined) return rule[1](values);
  const added = sum(values, Number);
  if (Number.isNaN(added)) return values[0];
  return values[0].includes('.') ? fixed(added) : added;
}

/** Makes one line from several such as `keys=5,expires=2`. `join` gets one number for each line. */
export function combineCounts(
  lines: readonly string[],
  join: (counts: number[], name: string) => string | number,
): string {
  const all = lines.map(infoCounts);
  const names = new Set(all.flatMap((counts) => [...counts.keys()]));
  const countsOf = (name: string): number[] => all.map((counts) => counts.get(name) ?? 0);
  return [...names].map((name) => `${name}=${join(countsOf(name), name)}`).join();
}

/** The lines of the section Keysizes are in the order of their databases, and then of these types. Others come last. */
const SIZED_TYPES = ['strings', 'lists', 'sets', 'zsets', 'hashes'];

function rankOfSizes(name: string): number {
  const parts = /^db(\d+)_distrib_([a-z]+)/.exec(name);
  return parts === null
    ? Number.MAX_SAFE_INTEGER
    : Number(parts[1]) * SIZED_TYPES.length + SIZED_TYPES.indexOf(parts[2]);
}

/** Adds up histograms such as `512=3,4K=1`, and keeps their bins in order. */
function sizeCounts(lines: readonly string[]): string {
  const sizeOf = (bin: string): number =>
    Number.parseInt(bin) * 1024 ** ('KMGTPE'.indexOf(bin[bin.indexOf('=') - 1]) + 1);
  const bins = combineCounts(lines, (counts) => sum(counts, Number)).split(',');
  return bins.sort((a, b) => sizeOf(a) - sizeOf(b)).join();
}

/** The average TTL is that of all keys with an expiry. */
function keyCounts(lines: readonly string[]): string {
  const expiring = lines.map((line) => infoCounts(line).get('expires') ?? 0);
  return combineCounts(lines, (counts, name) => {
    if (name !== 'avg_ttl') return sum(counts, Number);
    const totalMs = counts.reduce((ms, averageMs, i) => ms + averageMs * expiring[i], 0);
    return Math.round(totalMs / Math.max(1, sum(expiring, Number)));
  });
}
