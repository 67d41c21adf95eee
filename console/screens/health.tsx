/**
 * The scores of all clusters and hosts, each with its largest loss.
 */
import type { Score } from '../../src/platform/admin';
import { nodeIn } from '../core/attention';
import { useHealth } from '../core/fleet';
import { HOUR_MS, useFleetSeries, valuesOf } from '../core/series';
import { Advice } from '../parts/advice';
import { Block, ClusterLink, Heading, HostLink } from '../parts/layout';
import { Sparkline } from '../parts/meters';
import { Loaded } from '../parts/states';
import { ScoreStatus } from '../parts/status';
import { Table, type Column } from '../parts/table';

const SCORE: Column<Score> = { title: 'Score', value: ({ score }) => score, show: (row) => <ScoreStatus of={row} /> };
/** Only clusters have `riskySinceMs`. */
const CAUSE: readonly Column<Score & { name: string; riskySinceMs?: number }>[] = [
  { title: 'Largest loss', value: ({ lost }) => lost[0]?.detail ?? '' },
  {
    title: 'What to do',
    value: ({ lost }) => lost[0]?.advice ?? '',
    show: ({ lost: [loss], name, riskySinceMs }) => (
      <Advice
        of={loss?.advice ?? ''}
        cluster={riskySinceMs === undefined ? '' : name}
        node={loss && nodeIn(loss.detail, name)}
      />
    ),
    isOptional: true,
  },
];

export function Health() {
  const { data: lines } = useFleetSeries(['score'], { by: 'cluster', rangeMs: 24 * HOUR_MS, points: 48 });
  return (
    <>
      <Heading
        title="Health"
        note={<span class="muted">Healthy from 90, watch from 75, at risk from 60. The lowest score is first.</span>}
      />
      <Loaded of={useHealth()}>
        {({ clusters, hosts }) => (
          <>
            <Block title="Clusters">
              <Table
                name="cluster scores"
                rows={clusters}
                keyOf={({ name }) => name}
                empty="There is no cluster yet."
                columns={[
                  { title: 'Cluster', value: ({ name }) => name, show: ({ name }) => <ClusterLink name={name} /> },
                  SCORE,
                  {
                    title: 'Last day',
                    show: ({ name }) => <Sparkline values={valuesOf(lines, 'score', name)} top={100} />,
                    isOptional: true,
                  },
                  ...CAUSE,
                ]}
              />
            </Block>
            <Block title="Hosts">
              <Table
                name="host scores"
                rows={hosts}
                keyOf={({ name }) => name}
                empty="There is no host yet."
                columns={[
                  { title: 'Host', value: ({ name }) => name, show: ({ name }) => <HostLink name={name} /> },
                  SCORE,
                  ...CAUSE,
                ]}
              />
            </Block>
          </>
        )}
      </Loaded>
    </>
  );
}
