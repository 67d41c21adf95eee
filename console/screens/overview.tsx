/**
 * The overview: first what is wrong, then the figures of the whole platform.
 */
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { ClusterHealth, HealthOverview, HostDescription, Metric, TaskDescription } from '../../src/platform/admin';
import { bytesText, cellText } from '../../src/parts/documents';
import { addHost } from '../actions/hosts';
import { concernsOf, nodeIn, type Concern } from '../core/attention';
import { useAlerts, useClusters, useHealth, useHosts, useTasks } from '../core/fleet';
import { HOUR_MS, useFleetSeries, valuesOf } from '../core/series';
import { nowMs } from '../core/time';
import { capitalized, counted, distinct, sum } from '../core/words';
import { ActionButton } from '../dialogs/action-button';
import { Advice } from '../parts/advice';
import { Age, Block, Heading } from '../parts/layout';
import { Sparkline } from '../parts/meters';
import { Empty, Loaded, Loading, Notice, Refused } from '../parts/states';
import { BAND_NAMES, State, Status } from '../parts/status';
import { Zones } from '../parts/zones';
import { ClusterTable } from './clusters';
import { HostRow, MemoryLegend } from './hosts';
import { Orphans } from './recovery';
import { TaskTable } from './tasks';

const CONCERNS_AT_FIRST = 5;
const DETAILS_MAX = 3;
const OLD_AFTER_MS = 45_000;
const HOSTS_OF_A_ZONE_MAX = 8;

export function Overview() {
  const [hosts, tasks, alerts, health] = [useHosts(), useTasks(), useAlerts(), useHealth()];
  const clusters = useClusters();
  const refusal = [hosts, tasks, alerts, health].find(({ data, refusal }) => data === undefined && refusal)?.refusal;
  const fleet = hosts.data &&
    tasks.data &&
    alerts.data &&
    health.data && { hosts: hosts.data, tasks: tasks.data, alerts: alerts.data, health: health.data.clusters };
  return (
    <>
      <Heading title="Overview" />
      <Orphans />
      {refusal ? <Refused refusal={refusal} /> : fleet === undefined && <Loading />}
      {fleet?.hosts.length === 0 && (
        <Empty action={<ActionButton action={addHost} kind="primary" />}>
          There is no host yet. Clusters run on hosts with cache-agent: six in three zones are enough for a cluster that
          survives the loss of a zone.
        </Empty>
      )}
      {fleet !== undefined && fleet.hosts.length > 0 && (
        <>
          {health.data && <OldFigures {...health.data} />}
          <Attention concerns={concernsOf(fleet)} />
          <div class="columns">
            <div class="blocks">
              <Totals health={fleet.health} hosts={fleet.hosts} />
              <Block title="Clusters" note="lowest score first" tools={<a href="#/clusters">All clusters</a>}>
                <Loaded of={clusters}>{(all) => <ClusterTable clusters={all} isBrief />}</Loaded>
              </Block>
            </div>
            <div class="blocks">
              <HostStrips hosts={fleet.hosts} />
              <LastTasks tasks={fleet.tasks} />
            </div>
          </div>
        </>
      )}
    </>
  );
}

/** The admin answers, but its scrapes do not end. */
function OldFigures({ atMs, intervalMs }: HealthOverview) {
  if (atMs === 0 || nowMs() - atMs < OLD_AFTER_MS + intervalMs) return null;
  return (
    <Notice tone="warning" title="Old data">
      Scores and figures are <Age sinceMs={atMs} /> old. The log of cache-admin may say why.
    </Notice>
  );
}

function Attention({ concerns }: { concerns: readonly Concern[] }) {
  const [showsAll, setShowsAll] = useState(false);
  if (concerns.length === 0)
    return (
      <p class="calm">
        <Status tone="good">Nothing needs attention</Status>{' '}
        <span class="muted">
          No risky cluster, failed task, silent host, open alert, missing backup or single point of failure.
        </span>
      </p>
    );
  const more = concerns.length > CONCERNS_AT_FIRST && (
    <button type="button" class="link" onClick={() => setShowsAll(!showsAll)}>
      {showsAll ? 'Show fewer' : `Show all ${concerns.length}`}
    </button>
  );
  return (
    <Block title="Needs attention" tools={more}>
      <ul class="attention">
        {concerns
          .slice(0, showsAll ? undefined : CONCERNS_AT_FIRST)
          .map(({ cluster, details, link, severity, sinceMs, title }) => (
            <li>
              <State of={severity} />
              <div>
                <b>
                  <Advice of={title} cluster={cluster} />
                </b>
                {details.slice(0, DETAILS_MAX).map((detail) => (
                  <p>
                    <Advice of={detail} cluster={cluster} node={cluster && nodeIn(title, cluster)} />
                  </p>
                ))}
                {details.length > DETAILS_MAX && <p class="muted">and {details.length - DETAILS_MAX} more</p>}
              </div>
              <span class="muted">
                {sinceMs > 0 && (
                  <>
                    for <Age sinceMs={sinceMs} />
                  </>
                )}
              </span>
              <a class="button" href={link[1]}>
                {link[0]}
              </a>
            </li>
          ))}
      </ul>
    </Block>
  );
}

function Totals({ health, hosts }: { health: readonly ClusterHealth[]; hosts: readonly HostDescription[] }) {
  const { data: lines } = useFleetSeries(['requests', 'tp999Ms', 'usedBytes'], { rangeMs: HOUR_MS, points: 60 });
  const total = (metric: Metric): number => sum(health, ({ now }) => now[metric]);
  const slowest = health
    .filter(({ now }) => now.tp999Ms !== undefined)
    .sort((a, b) => b.now.tp999Ms! - a.now.tp999Ms!)[0];
  const row = (title: string, value: string, note: ComponentChildren, metric?: Metric) => (
    <tr>
      <th scope="row">{title}</th>
      <td class="number">
        <b>{value}</b>
      </td>
      <td class="muted">{note}</td>
      <td class="tools optional">{metric && <Sparkline values={valuesOf(lines, metric)} />}</td>
    </tr>
  );
  return (
    <Block title="Now" note="and the last hour">
      <table>
        <tbody>
          {row('Clusters', String(health.length), tally(health.map(({ band }) => BAND_NAMES[band].toLowerCase())))}
          {row('Requests', cellText(total('requests'), 'count'), 'per second', 'requests')}
          {row('Slowest TP999', cellText(slowest?.now.tp999Ms, 'ms'), slowest?.name ?? 'no requests', 'tp999Ms')}
          {row(
            'Data',
            bytesText(total('usedBytes')),
            `of ${bytesText(total('limitBytes'))} in the masters`,
            'usedBytes',
          )}
          {row('Hosts', String(hosts.length), tally(hosts.map(({ state }) => state)))}
          {row(
            'Reserved',
            bytesText(sum(hosts, (host) => host.chargedBytes)),
            `of ${bytesText(sum(hosts, (host) => host.memoryBytes))} in the hosts`,
          )}
        </tbody>
      </table>
    </Block>
  );
}

/** Such as `11 ready, 1 suspect`. */
function tally(words: readonly string[]): string {
  return distinct(words)
    .map((word) => `${words.filter((each) => each === word).length} ${word}`)
    .join(', ');
}

function HostStrips({ hosts }: { hosts: readonly HostDescription[] }) {
  const urgencyOf = ({ chargedBytes, memoryBytes, state, usedBytes }: HostDescription): number =>
    state === 'ready' ? Math.max(chargedBytes, usedBytes) / memoryBytes : 2;
  const ranked = [...hosts].sort((a, b) => urgencyOf(b) - urgencyOf(a));
  const shown = distinct(hosts.map(({ zone }) => zone)).flatMap((zone) =>
    ranked.filter((host) => host.zone === zone).slice(0, HOSTS_OF_A_ZONE_MAX),
  );
  const note = (
    <>
      {shown.length < hosts.length && `the fullest ${shown.length}; `}
      <MemoryLegend />
    </>
  );
  return (
    <Block
      title="Hosts"
      note={note}
      tools={<a href="#/hosts">{capitalized(`all ${counted(hosts.length, 'host')}`)}</a>}
    >
      <Zones hosts={shown}>{(host) => <HostRow host={host} />}</Zones>
    </Block>
  );
}

function LastTasks({ tasks }: { tasks: readonly TaskDescription[] }) {
  return (
    <Block title="Last tasks" tools={<a href="#/tasks">All tasks</a>}>
      <TaskTable tasks={tasks.slice(0, 6)} isBrief />
    </Block>
  );
}
