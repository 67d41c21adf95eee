/**
 * A move in from another Redis, or out to one: its steps, their progress, and the next action.
 */
import type { DualWriteReply, ImportStatus } from '../../../src/platform/admin';
import { api } from '../../../src/platform/api';
import { cellText, countText } from '../../../src/parts/documents';
import { switchDualWrite, verifyDualWrite } from '../../actions/control';
import { beginImport, beginMoveOut, cancelImport, finishImport } from '../../actions/imports';
import { useTasks } from '../../core/fleet';
import { OFTEN_MS, useResource } from '../../core/resources';
import { capitalized, sentence } from '../../core/words';
import { ActionButton } from '../../dialogs/action-button';
import { Advice } from '../../parts/advice';
import { Block, Facts } from '../../parts/layout';
import { Meter } from '../../parts/meters';
import { Empty, Loaded, Notice } from '../../parts/states';
import { State } from '../../parts/status';
import { Table } from '../../parts/table';
import { TaskTable } from '../tasks';
import { NodeLink, type TabProps } from './tab';

export function Import({ name: cluster }: TabProps) {
  const status = useResource(api('GET /clusters/{cluster}/import', { cluster }), OFTEN_MS);
  const tasks = (useTasks().data ?? []).filter((task) => task.cluster === cluster && task.kind.endsWith('import'));
  const error = tasks[0]?.state !== 'succeeded' && tasks[0]?.errors.at(-1);
  return (
    <>
      {error && (
        <Notice tone="warning" title="The last task has stopped">
          {sentence(error)}
        </Notice>
      )}
      <Loaded of={status}>
        {(data) =>
          data.next === 'begin' ? (
            <Block title="Import" tools={<ActionButton action={beginMoveOut} fixed={{ cluster }} />}>
              <Empty action={<ActionButton action={beginImport} fixed={{ cluster }} kind="primary" />}>
                No import is running. It moves the data of another Redis here, while applications go on working.
              </Empty>
            </Block>
          ) : (
            <>
              <Notice tone={data.next === 'repair' ? 'critical' : 'active'} title="Next">
                <Advice of={data.advice} node={data.mirror ?? undefined} />
              </Notice>
              {data.dualWrite.mode !== 'off' && (
                <div class="columns">
                  <Steps {...data} cluster={cluster} of={data.dualWrite} />
                  <Details {...data} cluster={cluster} of={data.dualWrite} />
                </div>
              )}
            </>
          )
        }
      </Loaded>
      {tasks.length > 0 && (
        <Block title="Tasks">
          <TaskTable tasks={tasks} isBrief />
        </Block>
      )}
    </>
  );
}

type Props = ImportStatus & { cluster: string; of: Exclude<DualWriteReply, { mode: 'off' }> };

function Steps({ cluster, next, of, steps }: Props) {
  const mode = of.mode === 'source-first' ? 'target-first' : 'source-first';
  const actions = { verify: verifyDualWrite, switch: switchDualWrite, finish: finishImport, cancel: cancelImport };
  const tools = Object.entries(actions).map(([name, action]) => (
    <ActionButton action={action} fixed={{ cluster, mode }} {...(name === next && { kind: 'primary' })}>
      {name === 'switch' && mode === 'source-first' ? 'Switch back' : capitalized(name)}
    </ActionButton>
  ));
  return (
    <Block title="Steps" tools={tools}>
      <Table
        name="steps"
        isPlain
        rows={steps}
        columns={[
          { title: 'State', value: ({ state }) => state, show: ({ state }) => <State of={state} /> },
          { title: 'Step', value: ({ text }) => capitalized(text) },
          {
            title: 'Progress',
            value: ({ detail }) => detail,
            show: ({ detail, share }) =>
              share === undefined ? (
                detail
              ) : (
                <Meter kind="progress" share={share}>
                  {detail}
                </Meter>
              ),
          },
        ]}
      />
    </Block>
  );
}

function Details({ cluster, mirror, of }: Props) {
  const { copied, feed, kind, mode, queued, seeds, skipped, source, target } = of;
  const omitted = Object.entries(skipped ?? {}).map(([type, count]) => `${countText(count)} of the type ${type}`);
  const repeat = (
    <ActionButton
      action={source === 'this cluster' ? beginMoveOut : beginImport}
      fixed={{ cluster, force: '' }}
      initial={{ from: source, to: target }}
    >
      Change login or options
    </ActionButton>
  );
  return (
    <Block title="Copy" tools={repeat}>
      <Facts
        of={{
          From: source,
          To: target,
          'Other server': kind && { sentinel: `Sentinel, master ${of['master-name']}`, cluster: 'Redis Cluster' }[kind],
          'Its addresses': seeds?.join(', '),
          'Clients are answered by': <b>{mode === 'source-first' ? source : target}</b>,
          Mirror: mirror && <NodeLink cluster={cluster} id={mirror} />,
          Feed: feed === 'none' ? <b>none: changes are not copied</b> : feed,
          Lag: cellText(of['lag-ms'], 'ms'),
          Keys: copied !== undefined && `${countText(copied)} copied, ${cellText(queued, 'count')} wait`,
          'Left out': skipped && (omitted.join(', ') || 'no keys'),
        }}
      />
    </Block>
  );
}
