/**
 * A resource report as a document. What needs action comes first, and the long table of hosts last.
 */
import { MIB } from '../../../base';
import { tableOf, type ColumnOf, type Document, type Fact, type Section } from '../../../parts/documents';
import type { Capacity, ClusterReport, Report } from './records';
import { IDLE_DAYS, OVERSIZED_DAYS } from './waste';

const CLUSTER: ColumnOf<{ name: string }> = ['Cluster', 'text', ({ name }) => name];
const MEMORY: readonly ColumnOf<Capacity>[] = [
  ['Memory', 'bytes', (each) => each.memoryBytes],
  ['Reserved', 'bytes', (each) => each.chargedBytes],
  ['Used', 'bytes', (each) => each.usedBytes],
  ['Free', 'bytes', (each) => each.freeBytes],
  ['Free for new nodes', 'bytes', (each) => each.availableBytes],
];
const NEEDS: Readonly<Record<ClusterReport['unchecked'][number], readonly [check: string, needs: string]>> = {
  idle: ['Is it idle?', `${IDLE_DAYS} days of history`],
  oversized: ['Is it oversized?', `${OVERSIZED_DAYS} days of history`],
  unbalanced: ['Is it unbalanced?', 'a measurement of each group'],
  exam: ['Score and exam', 'a first evaluation'],
};

export function reportDocument(report: Report): Document {
  const sections = [...problemsOf(report), ...figuresOf(report), ...capacityOf(report)];
  return { title: report.title, facts: factsOf(report), sections };
}

function factsOf({ capacity, createdBy, headline, period }: Report): Fact[] {
  return [
    { title: 'From', value: period.fromMs, unit: 'time' },
    { title: 'To', value: period.toMs, unit: 'time' },
    { title: 'Made by', value: createdBy || 'the schedule', unit: 'text' },
    { title: 'Clusters', value: headline.clusters, unit: 'count' },
    { title: 'Risky clusters', value: headline.riskyClusters, unit: 'count' },
    { title: 'Broken rules and failed exams', value: headline.findings, unit: 'count' },
    { title: 'Memory reserved for the clusters', value: headline.chargedBytes, unit: 'bytes' },
    { title: 'Memory found to be wasted', value: headline.wastedBytes, unit: 'bytes' },
    { title: 'Memory free for new nodes', value: capacity.total.availableBytes, unit: 'bytes' },
    ...(headline.cost === null ? [] : [{ title: 'Cost', value: headline.cost, unit: 'count' } as const]),
  ];
}

function problemsOf({ clusters, riskiest }: Report): Section[] {
  const risky = riskiest.map((name) => clusters.find((cluster) => cluster.name === name)!);
  const findings = clusters.flatMap(({ findings, name }) => findings.map((each) => ({ name, ...each })));
  const waste = clusters.flatMap(({ name, waste }) => waste.map((each) => ({ name, ...each })));
  waste.sort((a, b) => b.savedBytes - a.savedBytes);
  const unchecked = Object.entries(NEEDS).flatMap(([kind, [check, needs]]) => {
    const names = clusters.filter((each) => each.unchecked.some((one) => one === kind)).map(({ name }) => name);
    return names.length === 0 ? [] : { check, needs, names };
  });
  const notChecked: Section = {
    title: 'Not checked: too little history',
    ...tableOf(unchecked, [
      ['Check', 'text', ({ check }) => check],
      ['Needs', 'text', ({ needs }) => needs],
      ['Clusters', 'text', ({ names }) => names.join(', ')],
    ]),
  };
  return [
    {
      title: 'Riskiest clusters',
      note: 'The ten lowest health scores at the end of the period. 100 is best.',
      empty: 'No cluster has a known score below 100.',
      ...tableOf(risky, [
        CLUSTER,
        ['Score', 'count', ({ score }) => score],
        ['Health', 'text', ({ band }) => band],
        ['Main cause', 'text', ({ largestLoss: loss }) => loss && `${loss.title}: ${loss.detail}`],
        ['Advice', 'text', ({ largestLoss }) => largestLoss?.advice ?? null],
      ]),
    },
    {
      title: 'Broken rules and failed exams',
      ...tableOf(findings, [
        CLUSTER,
        ['What should hold', 'text', ({ kind, title }) => (kind === 'rule' ? `The placement rule ${title}` : title)],
        ['What was found', 'text', ({ detail }) => detail],
      ]),
    },
    {
      title: 'Waste',
      empty: unchecked.length > 0 ? 'None found so far. The next table shows what is not known yet.' : 'None.',
      ...tableOf(waste, [
        CLUSTER,
        ['Kind', 'text', ({ kind }) => kind],
        ['What was found', 'text', ({ detail }) => detail],
        ['Advice', 'text', ({ advice }) => advice],
        ['Would free', 'bytes', ({ savedBytes }) => savedBytes],
      ]),
    },
    ...hitEstimatesOf(clusters),
    ...(unchecked.length > 0 ? [notChecked] : []),
  ];
}

function hitEstimatesOf(clusters: Report['clusters']): Section[] {
  const rows = clusters.filter(({ hitEstimates }) => hitEstimates !== undefined);
  if (rows.length === 0) return [];
  const at =
    (wanted: number) =>
    ({ hitEstimates }: (typeof rows)[number]) =>
      hitEstimates?.find(({ factor }) => factor === wanted)?.hitShare ?? null;
  return [
    {
      title: 'Hit ratio with less or more memory',
      note: 'The masters estimate it from a sample of their keys. Memory that adds no hits is wasted. A dash means not known.',
      ...tableOf(rows, [
        CLUSTER,
        ['Room for data', 'bytes', (each) => each.groups * each.maxmemory],
        ['With half', 'share', at(0.5)],
        ['As it is', 'share', at(1)],
        ['With twice', 'share', at(2)],
        ['With four times', 'share', at(4)],
      ]),
    },
  ];
}

function figuresOf({ clusters, costs, price }: Report): Section[] {
  return [
    {
      title: 'Traffic',
      note: 'The figures of a cluster cover only the time for which it was measured. A dash means not known.',
      ...tableOf(clusters, [
        CLUSTER,
        ['Measured for', 'ms', (each) => each.measuredMs],
        ['Mean requests/s', 'count', (each) => each.requestsMean],
        ['Peak requests/s', 'count', (each) => each.requestsPeak],
        ['Worst TP999', 'ms', (each) => each.tp999PeakMs],
        ['Hit ratio', 'share', (each) => each.hitShare],
        ['Peak connections', 'count', (each) => each.connectionsPeak],
        ['Slow commands', 'count', (each) => each.slowCommands],
      ]),
    },
    {
      title: 'Memory',
      note: 'Fill is the share of maxmemory that the fullest group uses. A forecast needs a day of steady growth.',
      ...tableOf(clusters, [
        CLUSTER,
        ['Keys', 'count', ({ keys }) => keys && Math.round(keys)],
        ['Data', 'bytes', (each) => each.usedBytes],
        ['Room for data', 'bytes', (each) => each.groups * each.maxmemory],
        ['Median fill', 'share', ({ fill }) => fill.p50],
        ['p99 fill', 'share', ({ fill }) => fill.p99],
        ['Peak fill', 'share', ({ fill }) => fill.peak],
        ['Growth per day', 'bytes', (each) => each.growthBytesPerDay],
        ['Days until 85 %', 'count', ({ daysUntilFull: days }) => days && Math.floor(days)],
      ]),
    },
    {
      title: 'Health',
      note: 'Alerts and failovers in the period, and the score from its start to its end.',
      ...tableOf(clusters, [
        CLUSTER,
        ['Business', 'text', (each) => each.business],
        ['Alerts', 'count', (each) => each.alerts],
        ['Failovers', 'count', (each) => each.failovers],
        ['First score', 'count', ({ firstScore: score }) => score && Math.round(score)],
        ['Lowest score', 'count', ({ lowestScore: score }) => score && Math.round(score)],
        ['Last score', 'count', (each) => each.score],
      ]),
    },
    {
      title: 'Cost',
      note: `The memory that each cluster reserves now, times its hours in the period. ${
        price === 0 ? 'No price is set (report-price).' : `A GiB-hour costs ${price}.`
      }`,
      ...tableOf(costs, [
        ['Business', 'text', (each) => each.business],
        ['Clusters', 'count', (each) => each.clusters],
        ['Reserved', 'bytes', (each) => each.chargedBytes],
        ['GiB-hours', 'count', (each) => each.gibHours],
        ['Cost', 'count', (each) => each.cost],
      ]),
    },
  ];
}

function capacityOf({ capacity }: Report): Section[] {
  const sums = (title: string, rows: readonly Capacity[]) =>
    tableOf(rows, [
      [title, 'text', (each) => each.name],
      ['Hosts', 'count', (each) => each.hosts],
      ['Ready hosts', 'count', (each) => each.readyHosts],
      ...MEMORY,
    ]);
  return [
    {
      title: 'Largest new cluster that fits',
      note: 'On all hosts of the business, with 1 replica in each group, 2 proxies, 3 config servers and 1 load balancer.',
      ...tableOf(capacity.room, [
        ['Business', 'text', (each) => each.business],
        ['Room for data', 'bytes', (each) => each.groups * each.maxmemory],
        [
          'Shape',
          'text',
          ({ groups, maxmemory }) => (groups === 0 ? 'none fits' : `groups ${groups}, maxmemory ${maxmemory / MIB}mb`),
        ],
      ]),
    },
    {
      title: 'Capacity by zone',
      note: 'Free is neither reserved nor used. New nodes may fill a host that is ready up to 90 %.',
      ...sums('Zone', capacity.zones),
    },
    { title: 'Capacity by business', ...sums('Business', capacity.businesses) },
    {
      title: 'Capacity by host',
      ...tableOf(capacity.hosts, [
        ['Host', 'text', (each) => each.name],
        ['Zone', 'text', (each) => each.zone],
        ['Business', 'text', (each) => each.business],
        ['Ready', 'text', (each) => (each.readyHosts > 0 ? 'yes' : 'no')],
        ...MEMORY,
      ]),
    },
  ];
}
