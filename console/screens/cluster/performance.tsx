/**
 * The charts of a cluster, of its groups, its proxies or its data nodes, and its commands and errors.
 */
import { IS_SINGLE } from '../../core/mode';
import { choiceParam } from '../../core/router';
import { Charts, RangeChoices, type ChartSpec } from '../../parts/charts';
import { Choices } from '../../parts/layout';
import { useMarks, type TabProps } from './tab';
import { Commands } from './traffic';

const VIEWS = { charts: 'Charts', commands: 'Commands and errors' };
const LEVELS = { cluster: 'Cluster', group: 'Groups', proxy: 'Proxies', server: 'Data nodes' } as const;
type Level = keyof typeof LEVELS;

/** Each with the levels that lack it. */
const CHARTS: readonly (readonly [ChartSpec, ...Level[]])[] = [
  [{ title: 'Requests', note: 'per second', unit: 'count', metrics: { requests: 'all' } }],
  [
    {
      title: 'Latency',
      note: 'log axis; 99.9 % of the requests are faster than TP999',
      unit: 'ms',
      isLogarithmic: true,
      metrics: { tp100Ms: 'TP100', tp9999Ms: 'TP9999', tp999Ms: 'TP999', tp99Ms: 'TP99', tp50Ms: 'TP50' },
    },
  ],
  [
    {
      title: 'Memory',
      note: 'counted against maxmemory',
      unit: 'bytes',
      metrics: { usedBytes: 'used', limitBytes: 'limit' },
    },
    'proxy',
  ],
  [{ title: 'Connections', note: 'of clients', unit: 'count', metrics: { connections: 'open' } }],
  [{ title: 'Network in', note: 'per second', unit: 'bytes', metrics: { receivedBytes: 'received' } }],
  [{ title: 'Network out', note: 'per second', unit: 'bytes', metrics: { sentBytes: 'sent' } }],
  [{ title: 'CPU', note: 'of one core', unit: 'share', metrics: { cpuShare: 'busiest' } }],
  [{ title: 'Garbage collection', note: 'share of the time', unit: 'share', metrics: { gcShare: 'worst' } }],
  [{ title: 'Errors', note: 'per second', unit: 'count', metrics: { errors: 'all' } }],
  [
    { title: 'Hit ratio', note: 'reads that found their key', unit: 'share', top: 1, metrics: { hitShare: 'hits' } },
    'proxy',
  ],
  [{ title: 'Keys', note: 'in memory', unit: 'count', metrics: { keys: 'all' } }, 'proxy'],
  [{ title: 'Evictions', note: 'keys per second', unit: 'count', metrics: { evictions: 'all' } }, 'proxy'],
  [
    { title: 'Replication lag', note: 'bytes that a replica lacks', unit: 'bytes', metrics: { lagBytes: 'worst' } },
    'proxy',
  ],
  [{ title: 'Slow commands', note: 'per minute', unit: 'count', metrics: { slowCommands: 'all' } }],
];

const COMPRESSION: readonly ChartSpec[] = [
  { title: 'Compression', note: 'memory saved', unit: 'bytes', metrics: { savedBytes: 'saved' } },
  { title: 'CPU of compression', note: 'of one core', unit: 'share', metrics: { compressionShare: 'spent' } },
];

const TP999: ChartSpec = {
  title: 'TP999',
  note: 'log axis',
  unit: 'ms',
  isLogarithmic: true,
  metrics: { tp999Ms: 'TP999' },
};

export function chartsOf(level: Level): ChartSpec[] {
  const all = CHARTS.flatMap(([chart, ...lacking]) => (lacking.includes(level) ? [] : [chart]));
  // The figures of a single cluster come from INFO, which lacks these.
  return all.filter(({ metrics }) => !(IS_SINGLE && (metrics.tp99Ms ?? metrics.gcShare ?? metrics.slowCommands)));
}

export function Performance({ health, name }: TabProps) {
  const marks = useMarks(name);
  const view = choiceParam('show', Object.keys(VIEWS));
  const level = choiceParam('by', Object.keys(LEVELS) as Level[]);
  // With a line for each subject, there is room for one percentile.
  const charts = chartsOf(level).map((chart) => (level !== 'cluster' && chart.isLogarithmic ? TP999 : chart));
  if (health?.now.savedBytes !== undefined && level !== 'proxy') charts.push(...COMPRESSION);
  return (
    <div class="stack">
      <div class="buttons start">
        <Choices label="Show" name="show" of={VIEWS} />
        {view === 'charts' && <RangeChoices />}
        {view === 'charts' && <Choices label="A line for" name="by" of={LEVELS} />}
      </div>
      {view === 'charts' && (
        <Charts owner={{ cluster: name }} by={level === 'cluster' ? undefined : level} charts={charts} marks={marks} />
      )}
      {view === 'commands' && <Commands cluster={name} />}
    </div>
  );
}
