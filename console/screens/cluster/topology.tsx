/**
 * The nodes of a cluster: on their hosts, and as a table.
 */
import { restartNodes } from '../../actions/clusters';
import { useHosts } from '../../core/fleet';
import { IS_SINGLE } from '../../core/mode';
import { sentence } from '../../core/words';
import { ActionButton } from '../../dialogs/action-button';
import { Block, HostLink } from '../../parts/layout';
import { Loaded, Notice } from '../../parts/states';
import { State } from '../../parts/status';
import { Table, type Column } from '../../parts/table';
import { nodeName, Zones } from '../../parts/zones';
import { HostRow, MemoryLegend } from '../hosts';
import { Machines, useChips } from './machines';
import { NodeScreen } from './node';
import { NodeLink, troubleOf, type Node, type TabProps } from './tab';

const KINDS = ['server', 'proxy', 'balancer', 'config', 'mirror'];
/** Only an agent knows these, or the name of a node without one says the same. */
const ADMIN_COLUMNS = ['Host', 'Address', 'Resident', 'Restarts'];

export function Topology(props: TabProps) {
  const { cluster, health, item, name } = props;
  if (item !== '') return <NodeScreen {...props} />;
  const nodes = [...cluster.nodes].sort((a, b) => KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind) || a.group - b.group);
  const nowOf = ({ id }: Node) => health?.nodes.find((each) => each.id === id)?.now;
  return (
    <>
      {cluster.risks.map((risk) => (
        <Notice tone="warning" title="Risk">
          {sentence(risk)}
        </Notice>
      ))}
      {IS_SINGLE ? (
        <Machines {...props} />
      ) : (
        <Block
          title="Where it runs"
          note={cluster.risks.length === 0 && 'it survives the loss of any one host or zone'}
          tools={
            <span class="muted">
              <MemoryLegend />
            </span>
          }
        >
          <HostMap name={name} nodes={nodes} />
        </Block>
      )}
      <Block
        title="Nodes"
        tools={
          <ActionButton action={restartNodes} fixed={{ cluster: name, node: '' }}>
            Restart all in turn
          </ActionButton>
        }
      >
        <Table
          name="nodes"
          rows={nodes}
          keyOf={({ id }) => id}
          columns={(
            [
              { title: 'Node', value: ({ id }) => id, show: ({ id }) => <NodeLink cluster={name} id={id} /> },
              { title: 'Role', value: (node) => nodeName(node, node.role) },
              {
                title: 'State',
                value: (node) => troubleOf(node) || 'running',
                show: (node) => (troubleOf(node) ? <State of={troubleOf(node)} /> : 'running'),
              },
              { title: 'Host', value: ({ host }) => host, show: ({ host }) => <HostLink name={host} /> },
              { title: 'Address', unit: 'code', value: ({ address, port }) => `${address}:${port}`, isOptional: true },
              { title: 'Requests/s', unit: 'count', value: (node) => nowOf(node)?.requests, isOptional: true },
              { title: 'CPU', unit: 'share', value: (node) => nowOf(node)?.cpuShare, isOptional: true },
              {
                title: 'Resident',
                unit: 'bytes',
                value: ({ residentBytes }) => residentBytes || null,
                isOptional: true,
              },
              {
                title: 'Behind',
                unit: 'bytes',
                value: (node) => (node.role === 'replica' ? nowOf(node)?.lagBytes : null),
                isOptional: true,
              },
              { title: 'Restarts', unit: 'count', value: ({ restarts }) => restarts, isOptional: true },
            ] as Column<Node>[]
          ).filter(({ title }) => !IS_SINGLE || !ADMIN_COLUMNS.includes(title))}
        />
      </Block>
    </>
  );
}

function HostMap({ name, nodes }: { name: string; nodes: readonly Node[] }) {
  const chipOf = useChips(name);
  return (
    <Loaded of={useHosts()}>
      {(hosts) => (
        <Zones hosts={hosts.filter((host) => nodes.some((node) => node.host === host.name))}>
          {(host) => (
            <>
              <HostRow host={host} />
              <div class="chips">{nodes.filter((node) => node.host === host.name).map(chipOf)}</div>
            </>
          )}
        </Zones>
      )}
    </Loaded>
  );
}
