/**
 * The list of clusters.
 */
import type { ClusterHealth, ClusterSummary } from '../../src/platform/admin';
import { bytesText, cellText } from '../../src/parts/documents';
import { useClusters, useHealth } from '../core/fleet';
import { path } from '../core/paths';
import { HOUR_MS, useFleetSeries, valuesOf } from '../core/series';
import { byName } from '../core/words';
import { ClusterLink, Heading } from '../parts/layout';
import { memoryAlertOf, Meter, memoryShare, Sparkline } from '../parts/meters';
import { Empty, Loaded } from '../parts/states';
import { ScoreStatus, Status } from '../parts/status';
import { Table, type Column } from '../parts/table';
import { Orphans } from './recovery';

type Row = ClusterSummary & { readonly health: ClusterHealth | undefined };

const BRIEF_ROWS = 8;

const CreateLink = () => (
  <a class="button primary" href="#/create">
    Create cluster
  </a>
);

const NAME: Column<Row> = {
  title: 'Cluster',
  value: ({ spec }) => spec.name,
  show: ({ spec }) => <ClusterLink name={spec.name} />,
};
const SCORE: Column<Row> = {
  title: 'Score',
  value: ({ health }) => health?.score,
  show: ({ health }) => <ScoreStatus of={health} />,
};
const REQUESTS: Column<Row> = { title: 'Requests/s', unit: 'count', value: ({ health }) => health?.now.requests };
const LATENCY: Column<Row> = {
  title: 'TP999',
  unit: 'ms',
  value: ({ health }) => health?.now.tp999Ms,
  isOptional: true,
};
const MEMORY: Column<Row> = { title: 'Memory', unit: 'share', value: ({ health }) => memoryShare(health?.now) };

export function Clusters() {
  return (
    <>
      <Heading title="Clusters">
        <CreateLink />
      </Heading>
      <Orphans />
      <Loaded of={useClusters()}>{(clusters) => <ClusterTable clusters={clusters} />}</Loaded>
    </>
  );
}

export function ClusterTable({
  clusters,
  isBrief = false,
}: {
  clusters: readonly ClusterSummary[];
  isBrief?: boolean;
}) {
  const scores = new Map(useHealth().data?.clusters.map((each) => [each.name, each]));
  const rows = clusters
    .map((cluster): Row => ({ ...cluster, health: scores.get(cluster.spec.name) }))
    .sort((a, b) => (a.health?.score ?? 101) - (b.health?.score ?? 101) || byName(a.spec.name, b.spec.name));
  if (rows.length === 0) return <Empty action={isBrief && <CreateLink />}>There is no cluster yet.</Empty>;
  if (!isBrief) return <FullTable rows={rows} />;
  return (
    <Table
      name="clusters"
      isPlain
      rows={rows.slice(0, BRIEF_ROWS)}
      keyOf={({ spec }) => spec.name}
      columns={[NAME, SCORE, REQUESTS, LATENCY, MEMORY]}
    />
  );
}

function FullTable({ rows }: { rows: readonly Row[] }) {
  const { data: lines } = useFleetSeries(['requests'], { by: 'cluster', rangeMs: HOUR_MS, points: 30 });
  const columns: Column<Row>[] = [
    NAME,
    SCORE,
    { title: 'Business', value: ({ spec }) => spec.business, isOptional: true },
    { title: 'Size', value: ({ spec }) => `${spec.groups} × ${bytesText(spec.maxmemory)}`, isOptional: true },
    {
      ...REQUESTS,
      show: ({ health, spec }) => (
        <span class="meter">
          <Sparkline values={valuesOf(lines, 'requests', spec.name)} />
          <span>{cellText(health?.now.requests, 'count')}</span>
        </span>
      ),
    },
    LATENCY,
    { title: 'Hits', unit: 'share', value: ({ health }) => health?.now.hitShare, isOptional: true },
    { ...MEMORY, show: ({ health, spec }) => <Meter share={memoryShare(health?.now)} limit={memoryAlertOf(spec)} /> },
    { title: 'Address', unit: 'code', value: ({ entrances }) => entrances[0], isOptional: true },
    { title: 'Nodes', value: ({ nodeCount }) => nodeCount, show: (row) => <NodeCount {...row} />, isOptional: true },
  ];
  return <Table name="clusters" rows={rows} keyOf={({ spec }) => spec.name} columns={columns} shownAtFirst={100} />;
}

function NodeCount({ nodeCount, runningCount, task }: ClusterSummary) {
  if (task !== null)
    return (
      <a href={path`#/tasks/${task}`}>
        <Status tone="active">In a task</Status>
      </a>
    );
  return runningCount === nodeCount ? (
    <>{nodeCount}</>
  ) : (
    <Status tone="warning">{`${runningCount} of ${nodeCount} run`}</Status>
  );
}
