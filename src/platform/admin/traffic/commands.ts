/**
 * The commands that clients send by name, and the errors that they get by kind. A proxy only counts, so a rate is the
 * difference of two answers.
 */
import { groupBy, sum, type Clock } from '../../../base';
import { infoCounts, parseInfo } from '../../../parts/metrics';
import { nodesOf } from '../clusters/records';
import type { CommandCounts } from './answers';
import { LONG_REPLY_MS_MAX, type Nodes } from './nodes';
import { shownText } from './shown-text';

/** A rate over a longer time would not be that of now. */
const INTERVAL_MS_MAX = 30_000;

interface Counter {
  readonly count: number;
  readonly failed: number;
  readonly microseconds: number;
}

/** The counters of one proxy by their names in INFO, and when they came. */
interface Sample {
  readonly atMs: number;
  readonly counters: ReadonlyMap<string, Counter>;
}

export class CommandWatch {
  /** The last sample of each proxy, by its id. */
  private samples: ReadonlyMap<string, Sample> = new Map();

  async read(nodes: Nodes, clock: Clock): Promise<CommandCounts> {
    const { answers, missing } = await nodes.gather(
      nodesOf(nodes.cluster, 'proxy'),
      ['INFO', 'commandstats', 'errorstats'],
      (reply) => commandSampleOf(String(reply), clock.monotonicMs()),
      LONG_REPLY_MS_MAX,
    );
    return { ...this.merge(new Map(answers.map(({ answer, node }) => [node.id, answer]))), missing };
  }

  merge(samples: ReadonlyMap<string, Sample>): Omit<CommandCounts, 'missing'> {
    const counters = [...samples].flatMap(([proxy, sample]) => withRates(this.samples.get(proxy), sample));
    this.samples = samples;
    const totals = Array.from(
      groupBy(counters, ({ field }) => field),
      ([field, parts]) => ({
        isError: field.startsWith('errorstat_'),
        name: shownText(field.slice(field.indexOf('_') + 1)),
        count: sum(parts, ({ count }) => count),
        // A sum over a part of the proxies would look like a drop.
        perSecond: parts.some(({ rate }) => rate === null) ? null : sum(parts, ({ rate }) => rate!),
        failed: sum(parts, ({ failed }) => failed),
        microseconds: sum(parts, ({ microseconds }) => microseconds),
      }),
    ).sort((a, b) => (b.perSecond ?? 0) - (a.perSecond ?? 0) || b.count - a.count);
    return {
      commands: totals
        .filter(({ isError }) => !isError)
        .map(({ count, failed, microseconds, name, perSecond }) => ({
          command: name.replace('|', ' ').toUpperCase(),
          count,
          perSecond,
          failed,
          meanMs: microseconds === 0 ? null : microseconds / count / 1000,
        })),
      errors: totals
        .filter(({ isError }) => isError)
        .map(({ count, name, perSecond }) => ({ kind: name, count, perSecond })),
    };
  }
}

export function commandSampleOf(info: string, atMs: number): Sample {
  const counters = new Map<string, Counter>();
  for (const [field, line] of parseInfo(info)) {
    const counts = infoCounts(line);
    const total = (...names: string[]): number => sum(names, (name) => counts.get(name) || 0);
    counters.set(field, {
      count: total('calls', 'rejected_calls', 'count'),
      failed: total('failed_calls', 'rejected_calls'),
      microseconds: total('usec'),
    });
  }
  return { atMs, counters };
}

/** There is no rate after a restart or a reset, which make a counter fall. */
function withRates(before: Sample | undefined, after: Sample) {
  const countIn = ({ counters }: Sample, field: string): number => counters.get(field)?.count ?? 0;
  const intervalMs = after.atMs - (before?.atMs ?? after.atMs);
  const isComparable =
    before !== undefined &&
    intervalMs > 0 &&
    intervalMs <= INTERVAL_MS_MAX &&
    [...before.counters].every(([field, { count }]) => count <= countIn(after, field));
  return Array.from(after.counters, ([field, counter]) => ({
    ...counter,
    field,
    rate: isComparable ? (1000 * (counter.count - countIn(before, field))) / intervalMs : null,
  }));
}
