/**
 * The keys of a cluster: the search, the tree, its hot keys, its slow commands, and its analyses.
 */
import type { SlowCommand } from '../../../src/platform/admin';
import { api } from '../../../src/platform/api';
import { runAnalysis } from '../../actions/insight';
import { IS_LOCAL, IS_SINGLE } from '../../core/mode';
import { path } from '../../core/paths';
import { useResource } from '../../core/resources';
import { shortNode } from '../../core/words';
import { ActionButton } from '../../dialogs/action-button';
import { KeyLink } from '../../parts/key-link';
import { Block } from '../../parts/layout';
import { Loaded, Missing } from '../../parts/states';
import { Table } from '../../parts/table';
import { AnalysisTable } from '../analyses';
import { inspectionId, KeyScreen, KeySearch } from './key-inspector';
import { KeyTree } from './key-tree';
import type { TabProps } from './tab';

const HOT_KEYS_MS = 2000;

export function Keys({ cluster, item, name }: TabProps) {
  if (item !== '') return <KeyScreen key={`${item} ${inspectionId()}`} cluster={name} name={item} />;
  return (
    <>
      <KeySearch cluster={name} databaseCount={cluster.spec['database-count']} />
      <KeyTree cluster={name} databaseCount={cluster.spec['database-count']} />
      {!IS_LOCAL && <HotKeys name={name} />}
      {!IS_LOCAL && <SlowCommands name={name} />}
      {!IS_SINGLE && (
        <Block
          title="Analyses"
          note="prefixes, large keys, times to live"
          tools={<ActionButton action={runAnalysis} fixed={{ cluster: name }} />}
        >
          <AnalysisTable cluster={name} />
        </Block>
      )}
    </>
  );
}

function HotKeys({ name }: { name: string }) {
  return (
    <Block title="Hot keys" note="estimated from samples of the last seconds">
      <Loaded of={useResource(api('GET /clusters/{cluster}/hot-keys', { cluster: name }), HOT_KEYS_MS)}>
        {({ keys, missing }) => (
          <>
            <Missing nodes={missing} />
            <Table
              name="hot keys"
              rows={keys}
              keyOf={({ database, key }) => `${database} ${key}`}
              shownAtFirst={10}
              empty="No key stands out so far."
              columns={[
                {
                  title: 'Key',
                  unit: 'code',
                  value: ({ key }) => key,
                  show: ({ database, key }) => <KeyLink cluster={name} name={key} database={database} />,
                },
                {
                  title: 'Slot',
                  value: ({ slot }) => slot,
                  show: ({ slot }) =>
                    slot !== null && <a href={path`#/clusters/${name}/slots?show=requests&slots=${slot}`}>{slot}</a>,
                  isOptional: true,
                },
                { title: 'Group', value: ({ group }) => group, isOptional: true },
                { title: 'Cached in proxy', value: ({ isCached }) => (isCached ? 'yes' : 'no'), isOptional: true },
                { title: 'Writes/s', unit: 'count', value: ({ writes }) => writes, isOptional: true },
                { title: 'Traffic/s', unit: 'bytes', value: ({ bytes }) => bytes, isOptional: true },
                { title: 'Requests/s', unit: 'count', value: ({ requests }) => requests },
                { title: 'Of all requests', unit: 'share', value: ({ share }) => share, hasBar: true },
              ]}
            />
          </>
        )}
      </Loaded>
    </Block>
  );
}

function SlowCommands({ name }: { name: string }) {
  return (
    <Block title="Slow commands" note="from the slow logs of proxies and data nodes, grouped by command and key">
      <Loaded of={useResource(api('GET /clusters/{cluster}/slow-commands', { cluster: name }))}>
        {({ groups, missing }) => (
          <>
            <Missing nodes={missing} />
            <Table
              name="slow commands"
              rows={groups.map(({ slowest, ...group }) => ({ ...slowest, ...group }))}
              keyOf={({ command, key }) => `${command} ${key}`}
              shownAtFirst={10}
              empty="No command was slow."
              columns={[
                { title: 'Last', unit: 'time', value: ({ lastAtMs }) => lastAtMs, isOptional: true },
                { title: 'Command', unit: 'code', value: ({ command }) => command },
                {
                  title: 'Key',
                  unit: 'code',
                  value: ({ key }) => key,
                  show: ({ key }) => key && <KeyLink cluster={name} name={key} />,
                },
                { title: 'Nodes', value: ({ nodes }) => nodes.map(shortNode).join(', '), isOptional: true },
                { title: 'Longest phase', value: longestPhase, isOptional: true },
                { title: 'Calls', unit: 'count', value: ({ count }) => count, isOptional: true },
                { title: 'Slowest', unit: 'ms', value: ({ durationMs }) => durationMs, hasBar: true },
              ]}
            />
          </>
        )}
      </Loaded>
    </Block>
  );
}

const PHASES: Readonly<Record<string, string>> = {
  'client-queue': 'held in the proxy',
  'server-queue': 'sending to the data node',
  server: 'waiting for the data node',
  write: 'sending the reply',
};

function longestPhase({ phases = [] }: SlowCommand): string {
  return PHASES[[...phases].sort((a, b) => b.durationMs - a.durationMs)[0]?.name] ?? 'running';
}
