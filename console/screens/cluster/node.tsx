/**
 * One node: its state, and its charts, log, timeline or INFO.
 */
import { useLayoutEffect, useRef } from 'preact/hooks';
import { api } from '../../../src/platform/api';
import { printable } from '../../../src/parts/documents';
import { moveNodes, restartNodes } from '../../actions/clusters';
import { forceFailover, switchMaster } from '../../actions/control';
import { IS_SINGLE } from '../../core/mode';
import { useResource } from '../../core/resources';
import { choiceParam } from '../../core/router';
import { ActionButton } from '../../dialogs/action-button';
import { Charts, RangeChoices } from '../../parts/charts';
import { Block, Choices, Facts, HostLink, Time } from '../../parts/layout';
import { Empty, Loaded } from '../../parts/states';
import { State } from '../../parts/status';
import { Table } from '../../parts/table';
import { nodeName } from '../../parts/zones';
import { chartsOf } from './performance';
import { ScoreView } from './summary';
import { troubleOf, useMarks, type TabProps } from './tab';
import { Timeline } from './timeline';

export function NodeScreen({ cluster, health, item: id, name }: TabProps) {
  const marks = useMarks(name);
  const node = cluster.nodes.find((each) => each.id === id);
  if (node === undefined)
    return (
      <Empty>
        {name} has no node {id}. It may have been moved or removed.
      </Empty>
    );
  const { address, group, host, kind, lastEnd, pid, port, restarts, role, zone } = node;
  const isMeasured = kind === 'server' || kind === 'proxy';
  const views = {
    ...(isMeasured && { charts: 'Charts' }),
    ...(!IS_SINGLE && { log: 'Log', timeline: 'Timeline' }),
    ...(isMeasured && { info: 'INFO' }),
  };
  const view = choiceParam('show', Object.keys(views));
  const ofGroup = { cluster: name, group: String(group) };
  const tools = (
    <>
      {role === 'master' && <ActionButton action={troubleOf(node) ? forceFailover : switchMaster} fixed={ofGroup} />}
      {role === 'replica' && (
        <ActionButton action={switchMaster} fixed={{ ...ofGroup, to: `${address}:${port}` }}>
          Make master
        </ActionButton>
      )}
      <ActionButton action={restartNodes} fixed={{ cluster: name, node: id }}>
        Restart node
      </ActionButton>
      <ActionButton action={moveNodes} fixed={{ cluster: name, what: id }}>
        Move node
      </ActionButton>
    </>
  );
  return (
    <>
      <Block title={id} note={nodeName(node, role)} tools={tools}>
        <div class="columns">
          <Facts
            of={{
              State: troubleOf(node) ? <State of={troubleOf(node)} /> : 'running',
              Host: (
                <>
                  <HostLink name={host} />
                  {zone && `, zone ${zone}`}
                </>
              ),
              Address: <code>{`${address}:${port}`}</code>,
              Process: pid || null,
              Restarts: !IS_SINGLE && restarts,
              'Last ended': lastEnd && (
                <>
                  <Time atMs={lastEnd.atMs} /> {lastEnd.text}
                </>
              ),
            }}
          />
          {isMeasured && !IS_SINGLE && (
            <div>
              <ScoreView of={health?.nodes.find((each) => each.id === id)} />
            </div>
          )}
        </div>
      </Block>
      <div class="buttons start">
        <Choices label="Show" name="show" of={views} />
        {view === 'charts' && <RangeChoices />}
      </div>
      {view === 'charts' && isMeasured && (
        <Charts owner={{ cluster: name }} by={kind} only={id} charts={chartsOf(kind)} marks={marks} />
      )}
      {view === 'log' && <Log cluster={name} node={id} />}
      {view === 'timeline' && <Timeline name={name} node={id} />}
      {view === 'info' && <Info cluster={name} node={id} />}
    </>
  );
}

function Log({ cluster, node }: { cluster: string; node: string }) {
  const log = useResource(api('GET /clusters/{cluster}/nodes/{node}/log', { cluster, node, lines: 300 }));
  const box = useRef<HTMLPreElement>(null);
  useLayoutEffect(() => box.current?.scrollTo(0, box.current.scrollHeight), [log.data === undefined]);
  return (
    <Loaded of={log}>
      {(text) => (
        <pre class="log" ref={box} tabIndex={0} role="group" aria-label="Log">
          {text.trimEnd().split('\n').map(printable).join('\n') || 'The log is empty.'}
        </pre>
      )}
    </Loaded>
  );
}

function Info({ cluster, node }: { cluster: string; node: string }) {
  return (
    <Loaded of={useResource(api('GET /clusters/{cluster}/nodes/{node}/info', { cluster, node }))}>
      {(rows) => (
        <Table
          name="info"
          rows={rows}
          shownAtFirst={400}
          columns={[
            { title: 'Section', value: ({ section }) => section, isOptional: true },
            { title: 'Name', unit: 'code', value: ({ name }) => name },
            { title: 'Value', unit: 'code', value: ({ value }) => value },
          ]}
        />
      )}
    </Loaded>
  );
}
