/**
 * The score board of drills, their list, and the report of one.
 */
import type { DrillReport, DrillSummary } from '../../src/platform/admin';
import { api } from '../../src/platform/api';
import { cellText, countText, durationText } from '../../src/parts/documents';
import { abortDrill, DRILL_KINDS, runDrill } from '../actions/insight';
import { useClusters } from '../core/fleet';
import { path } from '../core/paths';
import { SELDOM_MS, useResource } from '../core/resources';
import { sentence, sum } from '../core/words';
import { ActionButton } from '../dialogs/action-button';
import { Exports } from '../parts/document';
import { Age, Block, ClusterLink, Facts, Heading, KeyFigures, Time } from '../parts/layout';
import { Loaded, Notice } from '../parts/states';
import { State, Status, toneOf } from '../parts/status';
import { Table, type Column } from '../parts/table';

export function Drills() {
  const { data: scores = [] } = useResource(api('GET /drill-scores'), SELDOM_MS);
  const drills = useResource(api('GET /drills'), SELDOM_MS);
  const columnOf = (kind: string): Column<string> => {
    const scoreOf = (cluster: string) => scores.find((each) => each.cluster === cluster && each.kind === kind);
    return {
      title: kind,
      value: (cluster) => scoreOf(cluster)?.recoveryMs,
      show: (cluster) => <ScoreCell cluster={cluster} kind={kind} last={scoreOf(cluster)} />,
    };
  };
  return (
    <>
      <Heading title="Drills">
        <ActionButton action={runDrill} kind="primary" />
      </Heading>
      <Block title="Last results" note="time until service was back">
        <Loaded of={useClusters()}>
          {(clusters) => (
            <Table
              name="drill scores"
              rows={clusters.flatMap(({ spec }) => (spec.drills ? [spec.name] : []))}
              isPlain
              empty="No cluster allows drills. Allow them in the Scale tab of a cluster, under Change cluster."
              columns={[
                { title: 'Cluster', value: (name) => name, show: (name) => <ClusterLink name={name} /> },
                ...Object.keys(DRILL_KINDS).map(columnOf),
              ]}
            />
          )}
        </Loaded>
      </Block>
      <Block title="All drills">
        <Loaded of={drills}>
          {(rows) => (
            <Table
              name="drills"
              rows={rows}
              keyOf={({ id }) => id}
              empty="No drill has run yet."
              columns={[
                {
                  title: 'Failure',
                  value: ({ kind }) => kind,
                  show: ({ id, kind }) => <a href={path`#/drills/${id}`}>{DRILL_KINDS[kind]}</a>,
                },
                { title: 'Cluster', value: ({ cluster }) => cluster },
                { title: 'Verdict', value: ({ verdict }) => verdict, show: ({ verdict }) => <State of={verdict} /> },
                { title: 'Began', unit: 'time', value: ({ startedAtMs }) => startedAtMs, isOptional: true },
                { title: 'Recovery', unit: 'ms', value: ({ recoveryMs }) => recoveryMs },
                { title: 'Target', unit: 'ms', value: ({ targetMs }) => targetMs, isOptional: true },
              ]}
            />
          )}
        </Loaded>
      </Block>
    </>
  );
}

function ScoreCell({ cluster, kind, last }: { cluster: string; kind: string; last: DrillSummary | undefined }) {
  if (last === undefined)
    return (
      <ActionButton action={runDrill} fixed={{ cluster, kind }} kind="link">
        Run
      </ActionButton>
    );
  return (
    <>
      <a href={path`#/drills/${last.id}`}>
        <Status tone={toneOf(last.verdict)}>
          {last.verdict === 'passed' ? cellText(last.recoveryMs, 'ms') : last.verdict}
        </Status>
      </a>
      <small>
        <Age sinceMs={last.startedAtMs} /> ago
      </small>
    </>
  );
}

export function Drill({ id }: { id: string }) {
  const drill = useResource(api('GET /drills/{id}', { id }));
  const { data } = drill;
  return (
    <>
      <Heading
        parent="Drills"
        title={data ? `${data.cluster}: ${DRILL_KINDS[data.kind]}` : id}
        note={
          data && (
            <span role="status">
              <State of={data.verdict} />
            </span>
          )
        }
      >
        {data?.verdict === 'running' ? (
          <ActionButton action={abortDrill} fixed={{ drill: id }} />
        ) : (
          data && <Exports name={`drill-${id}`} of={api('GET /drills/{id}', { id })} />
        )}
      </Heading>
      <Loaded of={drill}>
        {({ by, cluster, nodes, reason, report, seconds, startedAtMs, targetMs, verdict }) => (
          <>
            {verdict === 'running' && (
              <Notice tone="draining" title="Running">
                For <Age sinceMs={startedAtMs} />. The agents end the fault after {seconds} s at the latest, also
                without the admin.
              </Notice>
            )}
            {reason !== '' && (
              <Notice tone={toneOf(verdict)} title="Why">
                {sentence(reason)}
              </Notice>
            )}
            {report && <Outcome cluster={cluster} report={report} targetMs={targetMs} />}
            <Facts
              of={{
                Cluster: <ClusterLink name={cluster} />,
                Nodes: nodes.join(', '),
                Began: (
                  <>
                    <Time atMs={startedAtMs} />, by {by}
                  </>
                ),
              }}
            />
          </>
        )}
      </Loaded>
    </>
  );
}

function Outcome({ cluster, report, targetMs }: { cluster: string; report: DrillReport; targetMs: number }) {
  const { errors, failovers, groups, recoveryMs, wholeAfterMs } = report;
  const lost = groups.some(({ lostWrites }) => lostWrites === null)
    ? 'unknown'
    : countText(sum(groups, ({ lostWrites }) => lostWrites));
  const kinds = Object.entries(errors).map(([kind, count]) => `${count} ${kind}`);
  return (
    <>
      <KeyFigures
        of={[
          [durationText(recoveryMs), `until service was back; the target is ${durationText(targetMs)}`],
          [lost, `of ${countText(sum(groups, ({ writes }) => writes))} acknowledged writes lost`],
          [countText(sum(Object.values(errors), Number)), `errors${kinds.length > 0 ? `: ${kinds.join(', ')}` : ''}`],
          [cellText(wholeAfterMs, 'ms'), 'until all nodes were back'],
        ]}
      />
      <div class="columns">
        <Block title="What a client saw">
          <Table
            name="groups"
            isPlain
            rows={groups}
            columns={[
              { title: 'Group', value: ({ group }) => group },
              { title: 'Longest gap', unit: 'ms', value: ({ gapMs }) => gapMs, hasBar: true },
              { title: 'Writes', unit: 'count', value: ({ writes }) => writes },
              { title: 'Lost', unit: 'count', value: ({ lostWrites }) => lostWrites },
            ]}
          />
        </Block>
        <Block title="Failovers">
          <Table
            name="failovers"
            isPlain
            rows={failovers}
            empty="No master was replaced."
            columns={[
              { title: 'Group', value: ({ group }) => group },
              { title: 'New master', unit: 'code', value: ({ newMaster }) => newMaster },
              {
                title: 'Replay',
                show: ({ epoch, group }) => (
                  <a href={path`#/clusters/${cluster}/failovers/${group}-${epoch}`}>Replay</a>
                ),
              },
            ]}
          />
        </Block>
      </div>
    </>
  );
}
