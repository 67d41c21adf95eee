/**
 * The list of resource reports, and one report.
 */
import { api } from '../../src/platform/api';
import { createReport, deleteReport } from '../actions/insight';
import { path } from '../core/paths';
import { SELDOM_MS, useResource } from '../core/resources';
import { param } from '../core/router';
import { ActionButton } from '../dialogs/action-button';
import { Comparing, DocumentAt, Exports } from '../parts/document';
import { Heading } from '../parts/layout';
import { Loaded } from '../parts/states';
import { Table } from '../parts/table';

const useReports = () => useResource(api('GET /reports'), SELDOM_MS);

export function Reports() {
  return (
    <>
      <Heading title="Reports">
        <ActionButton action={createReport} kind="primary" />
      </Heading>
      <Loaded of={useReports()}>
        {(rows) => (
          <Table
            name="reports"
            rows={rows}
            keyOf={({ id }) => id}
            empty="There is no report yet. A report sums up capacity, load, waste, cost and risks."
            columns={[
              {
                title: 'Report',
                value: ({ title }) => title,
                show: ({ id, title }) => <a href={path`#/reports/${id}`}>{title}</a>,
              },
              { title: 'Made', unit: 'time', value: ({ createdAtMs }) => createdAtMs },
              { title: 'By', value: ({ createdBy }) => createdBy || 'schedule', isOptional: true },
              { title: 'Clusters', unit: 'count', value: ({ headline }) => headline.clusters, isOptional: true },
              { title: 'Risky', unit: 'count', value: ({ headline }) => headline.riskyClusters },
              { title: 'Findings', unit: 'count', value: ({ headline }) => headline.findings, isOptional: true },
              { title: 'Reserved', unit: 'bytes', value: ({ headline }) => headline.chargedBytes, isOptional: true },
              { title: 'Wasted', unit: 'bytes', value: ({ headline }) => headline.wastedBytes, isOptional: true },
            ]}
          />
        )}
      </Loaded>
    </>
  );
}

export function Report({ id }: { id: string }) {
  const all = useReports().data ?? [];
  const report = all.find((each) => each.id === id);
  const older = all.filter(
    ({ createdAtMs, scope }) =>
      report && createdAtMs < report.createdAtMs && JSON.stringify(scope) === JSON.stringify(report.scope),
  );
  const shown =
    param('older') === ''
      ? api('GET /reports/{id}', { id })
      : api('GET /reports/{id}/compare/{older}', { id, older: param('older') });
  return (
    <>
      <Heading parent="Reports" title={report?.title ?? id}>
        <Comparing older={older} />
        <Exports name={`report-${id}`} of={shown} />
        <ActionButton action={deleteReport} fixed={{ report: id }} />
      </Heading>
      <DocumentAt of={shown} />
    </>
  );
}
