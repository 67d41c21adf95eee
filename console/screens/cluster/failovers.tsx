/**
 * The changes of master in a cluster: one of them in detail, and the list of all.
 */
import type { Failover } from '../../../src/platform/admin';
import { controlRead } from '../../../src/platform/api';
import { bytesText, countText, durationText, htmlOf } from '../../../src/parts/documents';
import { forceFailover, pauseFailover, resumeFailover, switchMaster } from '../../actions/control';
import { saveFile } from '../../core/api';
import { path } from '../../core/paths';
import { OFTEN_MS, useResource } from '../../core/resources';
import { capitalized, sentence, shortNode } from '../../core/words';
import { ActionButton } from '../../dialogs/action-button';
import { Age, Block, KeyFigures, Time } from '../../parts/layout';
import { Loaded, Notice } from '../../parts/states';
import { Status } from '../../parts/status';
import { Table } from '../../parts/table';
import { failoverDocument } from './failover-document';
import { Replay } from './replay';
import { useFailovers, type TabProps } from './tab';

export function Failovers({ cluster, item, name }: TabProps) {
  const failovers = useFailovers(name);
  const { data: running } = useResource(controlRead(name, 'FAILOVER LIST'), OFTEN_MS);
  const { data: status } = useResource(controlRead(name, 'STATUS'));
  const isPaused = status?.reply['automatic-failover'] === 'off';
  const chosen = failovers.data?.find(({ id }) => item === '' || id === item);
  const tools = [switchMaster, forceFailover, pauseFailover, resumeFailover].map((action) => (
    <ActionButton action={action} fixed={{ cluster: name }} />
  ));
  return (
    <>
      {isPaused && (
        <Notice tone="warning" title="Paused">
          Automatic failover is off: a master that fails is not replaced.
        </Notice>
      )}
      {running?.reply.map((row) => (
        <Notice tone="critical" title="Under way">
          Group {row.group} changes its master, for <Age sinceMs={row['began-at-ms']} />. Phase: {row.phase}.{' '}
          {sentence(row.reason)}
        </Notice>
      ))}
      {chosen && <Details key={chosen.id} cluster={name} failover={chosen} loss={lossOf(chosen, cluster)} />}
      {failovers.data && item !== '' && !chosen && (
        <Notice tone="unknown" title="Not found">
          The config servers have no report of failover {item}.
        </Notice>
      )}
      <Block title="All changes of master" tools={tools}>
        <Loaded of={failovers}>
          {(rows) => (
            <Table
              name="failovers"
              rows={rows}
              keyOf={({ id }) => id}
              empty="No master has changed yet."
              columns={[
                {
                  title: 'Began',
                  unit: 'time',
                  value: ({ beganAtMs }) => beganAtMs,
                  show: ({ beganAtMs, id }) => (
                    <a href={path`#/clusters/${name}/failovers/${id}`}>
                      <Time atMs={beganAtMs} />
                    </a>
                  ),
                },
                { title: 'Group', value: ({ group }) => group },
                { title: 'Kind', value: ({ kind }) => kind },
                { title: 'Master', value: changeText, isOptional: true },
                { title: 'Reason', value: ({ reason }) => reason, isOptional: true },
                { title: 'Took', unit: 'ms', value: ({ totalMs }) => totalMs },
              ]}
            />
          )}
        </Loaded>
      </Block>
    </>
  );
}

function changeText({ from, to }: Failover): string {
  return to === '' ? `${shortNode(from)} stayed` : `${shortNode(from)} → ${shortNode(to)}`;
}

type Figure = readonly [value: string, meaning: string];

/** The report has only what was known when the failover ended. A former master that returns sets aside what the new one lacks. */
function lossOf({ from, lostBytes, lostBytesMin }: Failover, { nodes, notes }: TabProps['cluster']): Figure {
  if (lostBytes !== null) return [bytesText(lostBytes), 'of writes lost'];
  if (lostBytesMin > 0) return [`≥ ${bytesText(lostBytesMin)}`, 'of writes lost'];
  const former = nodes.find(({ health, id }) => id === from && health === 'up');
  if (former === undefined) return ['Not known', 'whether writes were lost: the old master has not returned'];
  const names = [from, `${former.address}:${former.port}`];
  return notes.some((note) => note.startsWith('set-aside: ') && names.some((name) => note.includes(` ${name} `)))
    ? ['Set aside', 'the old master is back, with data that the cluster may lack; see Summary']
    : ['No lost write', 'is on the old master, which is back'];
}

function Details({ cluster, failover, loss }: { cluster: string; failover: Failover; loss: Figure }) {
  const { beganAtMs, candidates, group, kind, outcome, phases, reason, totalMs } = failover;
  const longest = [...phases].sort((a, b) => b.endMs - b.startMs - (a.endMs - a.startMs))[0];
  const newest = Math.max(...candidates.map(({ offset }) => offset ?? 0));
  const save = (): void =>
    saveFile(`failover-${cluster}-${failover.id}.html`, htmlOf(failoverDocument(cluster, failover)));
  const note = (
    <>
      <Status tone={outcome === 'promoted' ? 'good' : 'warning'}>{capitalized(outcome)}</Status> at{' '}
      <Time atMs={beganAtMs} />, {kind}
      {reason && `: ${reason}`}
    </>
  );
  return (
    <>
      <Block
        title={`Group ${group}: ${changeText(failover)}`}
        note={note}
        tools={
          <button type="button" class="button" onClick={save}>
            Save HTML
          </button>
        }
      >
        <div class="stack">
          <KeyFigures
            of={[
              [
                durationText(totalMs),
                kind === 'automatic'
                  ? 'from the last answer of the old master to the end'
                  : 'from the request to the end',
              ],
              loss,
              ...(longest ? [[capitalized(longest.name), 'was the longest phase'] as const] : []),
            ]}
          />
          <Replay failover={failover} />
        </div>
      </Block>
      <div class="columns">
        <Block title="Where the time went">
          <Table
            name="phases"
            isPlain
            rows={phases}
            columns={[
              { title: 'Phase', value: ({ name }) => capitalized(name) },
              {
                title: 'ms',
                unit: 'count',
                value: ({ endMs, startMs }) => endMs - startMs,
                show: ({ endMs, startMs }) => <b>{countText(endMs - startMs)}</b>,
              },
              { title: 'What happened', value: ({ text }) => text },
            ]}
          />
        </Block>
        <Block title="Candidates">
          <Table
            name="candidates"
            isPlain
            rows={candidates}
            empty="The report names no candidates."
            columns={[
              { title: 'Node', value: ({ node }) => shortNode(node) },
              { title: 'Priority', unit: 'count', value: ({ priority }) => priority, isOptional: true },
              { title: 'Behind the best', unit: 'bytes', value: ({ offset }) => offset && newest - offset },
              {
                title: 'Result',
                value: ({ why }) => why,
                show: ({ isChosen, why }) => (
                  <>
                    {isChosen ? <Status tone="good">Chosen</Status> : 'Not chosen'}
                    <small>{why}</small>
                  </>
                ),
              },
            ]}
          />
        </Block>
      </div>
    </>
  );
}
