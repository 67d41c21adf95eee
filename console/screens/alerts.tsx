/**
 * Alerts that fire or have ended, their receivers, and silences.
 */
import { useState } from 'preact/hooks';
import type { AlertView } from '../../src/platform/admin';
import { api } from '../../src/platform/api';
import { acknowledgeAlert, addSilence, endSilence } from '../actions/insight';
import { useAlerts } from '../core/fleet';
import { SELDOM_MS, useResource } from '../core/resources';
import { ActionButton } from '../dialogs/action-button';
import { Advice } from '../parts/advice';
import { SaveButton } from '../parts/document';
import { Age, Block, ClusterLink, Heading, HostLink } from '../parts/layout';
import { Loaded } from '../parts/states';
import { State } from '../parts/status';
import { Table, type Column } from '../parts/table';
import { Receivers } from './receivers';

const SEVERITIES = ['critical', 'warning', 'info'];

const SEVERITY: Column<AlertView> = {
  title: 'Severity',
  value: ({ labels }) => labels['severity'],
  show: ({ labels }) => <State of={labels['severity']} />,
};
const SUMMARY: Column<AlertView> = {
  title: 'Alert',
  value: ({ summary }) => summary,
  show: ({ labels, summary }) => (
    <Advice of={summary} cluster={labels['cluster']} node={labels['pod'] ?? labels['node']} />
  ),
};
const MUTED_BY: Column<AlertView> = { title: 'Muted by', value: ({ mutedBy }) => mutedBy };
const PLACE: Column<AlertView> = {
  title: 'Where',
  value: ({ labels: { cluster, host } }) => cluster ?? host ?? '',
  show: ({ labels: { cluster, host } }) =>
    cluster ? <ClusterLink name={cluster} /> : host && <HostLink name={host} />,
  isOptional: true,
};

export function Alerts() {
  const silences = useResource(api('GET /silences'), SELDOM_MS);
  return (
    <>
      <Heading title="Alerts">
        <div class="buttons optional">
          <SaveButton file="slotcache-rules.yml" of={api('GET /alert-rules')}>
            Save rules for Prometheus
          </SaveButton>
          <SaveButton file="slotcache-dashboard.json" of={api('GET /dashboard')}>
            Save dashboard for Grafana
          </SaveButton>
        </div>
      </Heading>
      <Block title="Now">
        <Loaded of={useAlerts()}>{(alerts) => <AlertTable alerts={alerts} />}</Loaded>
      </Block>
      <Receivers />
      <Block title="Silences" tools={<ActionButton action={addSilence} />}>
        <Loaded of={silences}>
          {(rows) => (
            <Table
              name="silences"
              rows={rows}
              isPlain
              empty="No alert is silenced."
              columns={[
                {
                  title: 'Labels',
                  unit: 'code',
                  value: ({ matchers }) =>
                    Object.entries(matchers)
                      .map((pair) => pair.join('='))
                      .join(' '),
                },
                { title: 'Reason', value: ({ reason }) => reason },
                { title: 'By', value: ({ by }) => by, isOptional: true },
                { title: 'Until', unit: 'time', value: ({ endsAtMs }) => endsAtMs },
                {
                  title: 'Actions',
                  show: ({ id }) => <ActionButton action={endSilence} fixed={{ silence: id }} kind="link" />,
                },
              ]}
            />
          )}
        </Loaded>
      </Block>
      <EndedAlerts />
    </>
  );
}

/** Most muted alerts are the normal effects of tasks, so they are hidden at first. */
function EndedAlerts() {
  const history = useResource(api('GET /alerts/history'), SELDOM_MS);
  const [showsMuted, setShowsMuted] = useState(false);
  const muted = history.data?.filter(({ mutedBy }) => mutedBy !== '').length ?? 0;
  const toggle = muted > 0 && (
    <button type="button" class="link" onClick={() => setShowsMuted(!showsMuted)}>
      {showsMuted ? 'Hide' : 'Show'} {muted} muted
    </button>
  );
  return (
    <Block title="Ended" tools={toggle}>
      <Loaded of={history}>
        {(rows) => (
          <Table
            name="ended alerts"
            rows={rows.filter(({ mutedBy }) => showsMuted || mutedBy === '')}
            keyOf={({ id }) => id}
            empty="No announced alert has ended yet."
            shownAtFirst={20}
            columns={[
              { title: 'Fired', unit: 'time', value: ({ firedAtMs }) => firedAtMs },
              { title: 'Severity', value: SEVERITY.value!, isOptional: true },
              SUMMARY,
              PLACE,
              ...(showsMuted ? [MUTED_BY] : []),
              { title: 'Lasted', unit: 'ms', value: ({ firedAtMs, resolvedAtMs }) => resolvedAtMs - firedAtMs },
            ]}
          />
        )}
      </Loaded>
    </Block>
  );
}

export function AlertTable({ alerts, isBrief = false }: { alerts: readonly AlertView[]; isBrief?: boolean }) {
  const rankOf = ({ labels, mutedBy, state }: AlertView): number =>
    (state === 'pending' ? 20 : mutedBy ? 10 : 0) + SEVERITIES.indexOf(labels['severity']);
  const since: Column<AlertView> = {
    title: 'For',
    value: ({ firedAtMs }) => firedAtMs || null,
    unit: 'time',
    show: ({ firedAtMs, state }) => (state === 'pending' ? <State of={state} /> : <Age sinceMs={firedAtMs} />),
  };
  const handling: Column<AlertView>[] = [
    {
      title: 'Handling',
      value: ({ acknowledged: ack, mutedBy }) =>
        [ack && `${ack.by}${ack.note && `: ${ack.note}`}`, mutedBy && `muted by ${mutedBy}`].filter(Boolean).join('; '),
      isOptional: true,
    },
    { title: 'Actions', show: (alert) => alert.state === 'firing' && <AlertActions {...alert} /> },
  ];
  return (
    <Table
      name="alerts"
      rows={[...alerts].sort((a, b) => rankOf(a) - rankOf(b))}
      isPlain={isBrief}
      empty="No alert fires."
      keyOf={({ labels }) => JSON.stringify(labels)}
      columns={isBrief ? [SEVERITY, SUMMARY, since] : [SEVERITY, SUMMARY, PLACE, since, ...handling]}
    />
  );
}

function AlertActions({ acknowledged, id, labels }: AlertView) {
  const matchers = ['alertname', 'cluster', 'host']
    .flatMap((name) => (labels[name] ? [`${name}=${labels[name]}`] : []))
    .join(' ');
  return (
    <>
      {acknowledged === null && (
        <ActionButton action={acknowledgeAlert} fixed={{ alert: id }} kind="link">
          Acknowledge
        </ActionButton>
      )}
      <ActionButton action={addSilence} initial={{ matchers }} kind="link">
        Silence
      </ActionButton>
    </>
  );
}
