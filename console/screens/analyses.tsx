/**
 * The list of analyses.
 */
import { api } from '../../src/platform/api';
import { runAnalysis } from '../actions/insight';
import { path } from '../core/paths';
import { SELDOM_MS, useResource } from '../core/resources';
import { ActionButton } from '../dialogs/action-button';
import { Heading, Time } from '../parts/layout';
import { Loaded } from '../parts/states';
import { State } from '../parts/status';
import { Table } from '../parts/table';

export const useAnalyses = () => useResource(api('GET /analyses'), SELDOM_MS);

export function Analyses() {
  return (
    <>
      <Heading title="Analyses">
        <ActionButton action={runAnalysis} kind="primary" />
      </Heading>
      <AnalysisTable />
    </>
  );
}

export function AnalysisTable({ cluster }: { cluster?: string }) {
  return (
    <Loaded of={useAnalyses()}>
      {(all) => (
        <Table
          name="analyses"
          rows={all.filter((each) => (cluster ?? each.cluster) === each.cluster)}
          keyOf={({ id }) => id}
          isPlain={cluster !== undefined}
          empty="There is no analysis yet. It shows which prefixes and keys take the memory, and reads only from replicas."
          columns={[
            {
              title: 'Began',
              unit: 'time',
              value: ({ createdAtMs }) => createdAtMs,
              show: ({ createdAtMs, id }) => (
                <a href={path`#/analyses/${id}`}>
                  <Time atMs={createdAtMs} />
                </a>
              ),
            },
            { title: 'Cluster', value: ({ cluster, isPartial }) => (isPartial ? `${cluster} (a part)` : cluster) },
            { title: 'State', value: ({ state }) => state, show: ({ state }) => <State of={state} /> },
            { title: 'By', value: ({ createdBy }) => createdBy, isOptional: true },
            { title: 'Keys', unit: 'count', value: ({ totals }) => totals?.keys },
            { title: 'Memory', unit: 'bytes', value: ({ totals }) => totals?.bytes },
          ]}
        />
      )}
    </Loaded>
  );
}
