/**
 * The summary of a cluster: its score and where the points went, its groups, its load, and how to connect.
 */
import type { Score } from '../../../src/platform/admin';
import { api, controlRead } from '../../../src/platform/api';
import { bytesText, countText, percentText } from '../../../src/parts/documents';
import { showUrl } from '../../actions/clusters';
import { useAlerts } from '../../core/fleet';
import { IS_SINGLE } from '../../core/mode';
import { path } from '../../core/paths';
import { SELDOM_MS, useResource } from '../../core/resources';
import { HOUR_MS, valuesOf } from '../../core/series';
import { nowMs } from '../../core/time';
import { counted, distinct, sentence, shortNode } from '../../core/words';
import { ActionButton } from '../../dialogs/action-button';
import { Advice } from '../../parts/advice';
import { Charts, RangeChoices, type ChartSpec } from '../../parts/charts';
import { Block, Copyable, KeyFigures, Time } from '../../parts/layout';
import { memoryAlertOf, memoryShare, Meter, Sparkline } from '../../parts/meters';
import { Loaded, Notice } from '../../parts/states';
import { BAND_NAMES, Status, toneOf } from '../../parts/status';
import { Table } from '../../parts/table';
import { AlertTable } from '../alerts';
import { Findings } from './findings';
import { Machines } from './machines';
import { LastBackup } from './scheduled-backups';
import { troubleOf, useFailovers, useMarks, type Node, type TabProps } from './tab';
import { RecentDeletions } from './undo';

const CHARTS: readonly ChartSpec[] = [
  { title: 'Requests', note: 'per second', unit: 'count', metrics: { requests: 'all' } },
  IS_SINGLE
    ? { title: 'Keys', note: 'in memory', unit: 'count', metrics: { keys: 'all' } }
    : { title: 'TP999', note: 'log axis', unit: 'ms', metrics: { tp999Ms: 'proxies' }, isLogarithmic: true },
  { title: 'Memory', note: 'of the masters', unit: 'bytes', metrics: { usedBytes: 'used' } },
];

/** By the first word of the policy. */
const WHEN_FULL: Partial<Record<string, string>> = {
  allkeys: 'evicts keys when full',
  volatile: 'when full, evicts keys that expire, and then refuses writes',
};

export const Summary = IS_SINGLE ? SingleSummary : ManagedSummary;

function SingleSummary(props: TabProps) {
  const { name } = props;
  return (
    <>
      <Findings {...props} />
      <RecentDeletions cluster={name} />
      <DualWrite {...props} />
      <Recent {...props} />
      <Totals {...props} />
      <Machines {...props} />
      <Groups {...props} />
      <Block title="Load" note="measured only while the console is in view" tools={<RangeChoices />}>
        <Charts owner={{ cluster: name }} charts={CHARTS} marks={useMarks(name)} isSmall />
      </Block>
    </>
  );
}

function ManagedSummary(props: TabProps) {
  const { cluster, health, name } = props;
  const { data: scores } = useResource(
    api('GET /clusters/{cluster}/series', { cluster: name, metrics: 'score', rangeMs: 24 * HOUR_MS, points: 96 }),
    SELDOM_MS,
  );
  const failed = health?.exam.filter(({ isPassed }) => !isPassed) ?? [];
  return (
    <>
      {(cluster.task === null || health?.band === 'critical') && <Findings {...props} />}
      <RecentDeletions cluster={name} />
      <DualWrite {...props} />
      <Recent {...props} />
      <Totals {...props} />
      <div class="columns">
        <Block
          title="Score"
          tools={
            <>
              <span class="muted">last day</span>
              <Sparkline values={valuesOf(scores, 'score')} top={100} />
            </>
          }
        >
          <ScoreView of={health} />
        </Block>
        <div class="blocks">
          <Groups {...props} />
          <Block title="Connect" tools={<ActionButton action={showUrl} fixed={{ cluster: name }} />}>
            <Copyable text={urlsOf(cluster).join('\n')} />
          </Block>
        </div>
      </div>
      <Block title="Load" tools={<RangeChoices />}>
        <Charts owner={{ cluster: name }} charts={CHARTS} marks={useMarks(name)} isSmall />
      </Block>
      <div class="columns">
        <Block title="Alerts">
          <Loaded of={useAlerts()}>
            {(alerts) => <AlertTable alerts={alerts.filter(({ labels }) => labels['cluster'] === name)} isBrief />}
          </Loaded>
        </Block>
        <Block title="Checks" note={health && `${health.exam.length - failed.length} of ${health.exam.length} passed`}>
          <ul class="checks">
            {[...failed, ...(health?.exam.filter(({ isPassed }) => isPassed) ?? [])].map(
              ({ detail, isPassed, title }) => (
                <li>
                  <Status tone={isPassed ? 'good' : 'warning'}>{isPassed ? 'Yes' : 'No'}</Status>
                  <span>
                    {title}
                    {!isPassed && (
                      <small>
                        <Advice of={sentence(detail)} />
                      </small>
                    )}
                  </span>
                </li>
              ),
            )}
          </ul>
        </Block>
      </div>
    </>
  );
}

/** A DNS name without a port has that of the entrances. */
function urlsOf({ entrances, spec }: TabProps['cluster']): string[] {
  const name = spec['dns-name'] ?? '';
  const named = (entrance: string): string => (name.includes(':') ? name : entrance.replace(/^[^:]*/, name || '$&'));
  return distinct(entrances.map((entrance) => `${spec.tls ? 'rediss' : 'redis'}://${named(entrance)}`));
}

/** An operator may have forgotten it. */
function DualWrite({ name }: TabProps) {
  const mode = useResource(controlRead(name, 'DUALWRITE SHOW')).data?.reply.mode ?? 'off';
  return mode === 'off' ? null : (
    <Notice
      tone="active"
      title="Dual write"
      action={!IS_SINGLE && <a href={path`#/clusters/${name}/import`}>Open import</a>}
    >
      This cluster and another Redis are kept equal.
    </Notice>
  );
}

/** A cluster is soon healthy again after a failover, which would hide that there was one. */
function Recent({ name }: TabProps) {
  const [last, ...others] = (useFailovers(name).data ?? []).filter(
    ({ beganAtMs, kind, outcome }) =>
      kind !== 'planned' && outcome === 'promoted' && nowMs() - beganAtMs < 24 * HOUR_MS,
  );
  if (last === undefined) return null;
  const link = <a href={path`#/clusters/${name}/failovers/${last.id}`}>Open failover</a>;
  return (
    <Notice tone="active" title="Master replaced" action={link}>
      At <Time atMs={last.beganAtMs} />, {shortNode(last.to)} took over group {last.group} from {shortNode(last.from)}.
      {others.length > 0 && ` The last day had ${counted(others.length, 'other failover')}.`}
    </Notice>
  );
}

function Totals({ cluster: { spec }, health, name }: TabProps) {
  const { hitShare, keys, limitBytes, requests, usedBytes } = health?.now ?? {};
  const shown = (value: number | undefined, text: (value: number) => string) =>
    value === undefined ? '–' : text(value);
  const whenFull =
    WHEN_FULL[spec.settings['maxmemory-policy']?.toLowerCase().split('-')[0]] ?? 'refuses writes when full';
  // Both figures are sums over the groups that have answered, so a silent group does not count as free memory.
  const freeBytes = limitBytes && usedBytes !== undefined ? Math.max(0, limitBytes - usedBytes) : undefined;
  const backups = (
    <a href={path`#/clusters/${name}/backups`}>
      <LastBackup />
    </a>
  );
  return (
    <KeyFigures
      of={[
        [shown(keys, countText), 'keys'],
        [shown(hitShare, percentText), 'hit ratio'],
        [shown(requests, countText), 'requests per second'],
        [
          shown(usedBytes, bytesText),
          spec.maxmemory === 0 ? 'of memory used' : `used of ${bytesText(spec.groups * spec.maxmemory)}`,
        ],
        limitBytes === 0 ? ['No limit', 'maxmemory is not set'] : [shown(freeBytes, bytesText), `free; ${whenFull}`],
        ...(IS_SINGLE ? [[backups, 'last backup'] as const] : []),
      ]}
    />
  );
}

export function ScoreView({ of }: { of: Score | undefined }) {
  if (of?.score == null)
    return <p class="muted">There is no score: too little was measured so far, or the cluster is being created.</p>;
  const { band, coverage, lost, score } = of;
  return (
    <>
      <p class="headline">
        <b>{Math.round(score)}</b> <Status tone={toneOf(band)}>{BAND_NAMES[band]}</Status>
        <span class="muted">
          healthy from 90{coverage < 0.8 && `; only ${percentText(coverage)} of it is measured`}
        </span>
      </p>
      <Table
        name="points lost"
        isPlain
        shownAtFirst={3}
        rows={lost}
        empty="No points are lost."
        columns={[
          { title: 'Lost', unit: 'count', value: ({ points }) => points },
          {
            title: 'Where, and what to do',
            value: ({ detail }) => detail,
            show: ({ advice, detail, title }) => (
              <>
                {' '}
                <b>{title}:</b> {detail}.
                <small>
                  <Advice of={advice} />
                </small>
              </>
            ),
          },
        ]}
      />
    </>
  );
}

function Groups({ cluster: { nodes, spec }, health, name }: TabProps) {
  const servers = nodes.filter(({ kind }) => kind === 'server');
  const rows = distinct(servers.map(({ group }) => group)).map((id) => {
    const members = servers.filter(({ group }) => group === id);
    const master = members.find(({ role }) => role === 'master');
    return {
      id,
      master,
      replicas: members.filter((each) => each !== master),
      now: health?.groups.find((each) => each.id === id)?.now,
    };
  });
  const whereIs = ({ host, id }: Node): string => (IS_SINGLE ? shortNode(id) : host);
  const placeOf = (node: Node) => (
    <a class="member" href={path`#/clusters/${name}/topology/${node.id}`}>
      {troubleOf(node) === '' ? (
        whereIs(node)
      ) : (
        <Status tone={toneOf(troubleOf(node))}>{`${whereIs(node)} ${troubleOf(node)}`}</Status>
      )}
    </a>
  );
  const limit = memoryAlertOf(spec);
  const line = limit === undefined ? '' : `; the line is the alert at ${percentText(limit)}`;
  return (
    <Block title="Groups" note={spec.maxmemory > 0 && `${bytesText(spec.maxmemory)} each${line}`}>
      <Table
        name="groups"
        isPlain
        shownAtFirst={16}
        rows={rows}
        columns={[
          { title: 'Group', value: ({ id }) => id },
          {
            title: 'Master on',
            value: ({ master }) => master?.host,
            show: ({ master }) => (master ? placeOf(master) : <Status tone="unknown">not known</Status>),
          },
          {
            title: 'Replicas on',
            value: ({ replicas }) => replicas.length,
            show: ({ replicas }) => replicas.map(placeOf),
          },
          { title: 'Slots', unit: 'count', value: ({ master }) => master?.slots, isOptional: true },
          { title: 'Requests/s', unit: 'count', value: ({ now }) => now?.requests, isOptional: true },
          {
            title: 'Memory',
            unit: 'share',
            value: ({ now }) => memoryShare(now),
            show: ({ now }) =>
              now?.limitBytes === 0 ? bytesText(now.usedBytes ?? 0) : <Meter share={memoryShare(now)} limit={limit} />,
          },
        ]}
      />
    </Block>
  );
}
