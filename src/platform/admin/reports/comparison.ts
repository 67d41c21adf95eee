/**
 * The differences between two reports, as data and as a document. The functions are pure.
 */
import { tableOf, type ColumnOf, type Document } from '../../../parts/documents';
import type { ClusterReport, Report, ReportRecord } from './records';
import { recordOf } from './report';

const FIGURES = [
  ['chargedBytes', 'Reserved', 'bytes'],
  ['usedBytes', 'Data', 'bytes'],
  ['keys', 'Keys', 'count'],
  ['requestsMean', 'Mean requests/s', 'count'],
  ['tp999PeakMs', 'Worst TP999', 'ms'],
  ['alerts', 'Alerts', 'count'],
  ['score', 'Score', 'count'],
] as const;

type Presence = 'both' | 'newer' | 'older';
type Changes = Readonly<Record<(typeof FIGURES)[number][0], number | null>>;

export interface ReportComparison {
  readonly newer: ReportRecord;
  readonly older: ReportRecord;
  /** Each figure is the newer less the older; null unless both reports have it. */
  readonly clusters: readonly (Changes & { readonly name: string; readonly isIn: Presence })[];
  /** The waste, broken rules and failed exams that only one report has. */
  readonly findings: readonly { cluster: string; title: string; detail: string; isIn: Presence }[];
}

export function comparisonOf(newer: Report, older: Report): ReportComparison {
  const names = [...new Set([...newer.clusters, ...older.clusters].map(({ name }) => name))].sort();
  const pairs = names.map((name) => {
    const [now, before] = [newer, older].map(({ clusters }) => clusters.find((each) => each.name === name));
    return { name, now, before };
  });
  return {
    newer: recordOf(newer),
    older: recordOf(older),
    clusters: pairs.map(({ before, name, now }) => {
      const changes = FIGURES.map(([key]) => [
        key,
        now?.[key] == null || before?.[key] == null ? null : now[key] - before[key],
      ]);
      const isIn = now === undefined ? 'older' : before === undefined ? 'newer' : 'both';
      return { name, isIn, ...(Object.fromEntries(changes) as Changes) };
    }),
    findings: pairs.flatMap(({ before, name: cluster, now }) => {
      const only = (isIn: Presence, one?: ClusterReport, other?: ClusterReport) =>
        findingsOf(one)
          .filter(({ title }) => !findingsOf(other).some((each) => each.title === title))
          .map(({ detail, title }) => ({ cluster, title, detail, isIn }));
      return [...only('newer', now, before), ...only('older', before, now)];
    }),
  };
}

function findingsOf(cluster: ClusterReport | undefined): { title: string; detail: string }[] {
  if (cluster === undefined) return [];
  return [...cluster.findings, ...cluster.waste.map(({ detail, kind }) => ({ title: `It is not ${kind}`, detail }))];
}

export function comparisonDocument({ clusters, findings, newer, older }: ReportComparison): Document {
  const sides = Object.entries({ older, newer }).map(([side, record]) => ({ side, ...record, ...record.headline }));
  const isIn: ColumnOf<{ isIn: Presence }> = [
    'In report',
    'text',
    ({ isIn }) => (isIn === 'both' ? isIn : `${isIn} only`),
  ];
  return {
    title: 'Comparison of two resource reports',
    facts: [
      { title: 'Older', value: `${older.title} (${older.id})`, unit: 'text' },
      { title: 'Newer', value: `${newer.title} (${newer.id})`, unit: 'text' },
    ],
    sections: [
      {
        title: 'Totals',
        ...tableOf(sides, [
          ['Report', 'text', (each) => each.side],
          ['Made at', 'time', (each) => each.createdAtMs],
          ['Days', 'count', (each) => each.period.days],
          ['Clusters', 'count', (each) => each.clusters],
          ['Risky clusters', 'count', (each) => each.riskyClusters],
          ['Reserved', 'bytes', (each) => each.chargedBytes],
          ['Wasted', 'bytes', (each) => each.wastedBytes],
          ['GiB-hours', 'count', (each) => each.gibHours],
          ['Cost', 'count', (each) => each.cost],
        ]),
      },
      {
        title: 'Changes by cluster',
        note: 'Each figure is the newer value less the older one.',
        ...tableOf(clusters, [
          ['Cluster', 'text', ({ name }) => name],
          isIn,
          ...FIGURES.map(([key, title, unit]): ColumnOf<Changes> => [title, unit, (each) => each[key]]),
        ]),
      },
      {
        title: 'Problems that are new or gone',
        ...tableOf(findings, [
          ['Cluster', 'text', ({ cluster }) => cluster],
          isIn,
          ['What should hold', 'text', ({ title }) => title],
          ['What was found', 'text', ({ detail }) => detail],
        ]),
      },
    ],
  };
}
