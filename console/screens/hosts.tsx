/**
 * The list of hosts, and one host with its nodes.
 */
import type { HostDescription } from '../../src/platform/admin';
import { api } from '../../src/platform/api';
import { bytesText, percentText } from '../../src/parts/documents';
import { moveNodes } from '../actions/clusters';
import { addHost, cordonHost, drainHost, labelHost, removeHost, uncordonHost } from '../actions/hosts';
import { useHosts } from '../core/fleet';
import { path } from '../core/paths';
import { useResource } from '../core/resources';
import { byName, distinct } from '../core/words';
import { ActionButton } from '../dialogs/action-button';
import { Charts, RangeChoices, type ChartSpec } from '../parts/charts';
import { Block, ClusterLink, Facts, Heading, HostLink } from '../parts/layout';
import { Meter } from '../parts/meters';
import { Loaded, Notice } from '../parts/states';
import { State } from '../parts/status';
import { Table } from '../parts/table';
import { HOST_LIMIT } from '../parts/zones';
import { NodeState } from './cluster/address';

const CHARTS: readonly ChartSpec[] = [
  { title: 'CPU', note: 'of all cores', unit: 'share', metrics: { cpuShare: 'busy' }, top: 1 },
  {
    title: 'Memory',
    note: 'used and installed',
    unit: 'bytes',
    metrics: { usedBytes: 'used', limitBytes: 'installed' },
  },
  { title: 'Disk', note: 'that has the nodes', unit: 'share', metrics: { diskShare: 'used' }, top: 1 },
];
const MACHINE_CHARTS: readonly ChartSpec[] = [
  { title: 'Load average', note: 'of 5 minutes', unit: 'count', metrics: { loadPerCore: 'per core' } },
  {
    title: 'Network',
    note: 'busiest interface, per second',
    unit: 'bytes',
    metrics: { receivedBytes: 'received', sentBytes: 'sent' },
  },
  { title: 'Packet loss', note: 'of TCP segments', unit: 'share', metrics: { resentShare: 'sent again' } },
];

const shareOf = (bytes: number, { memoryBytes }: HostDescription): number => bytes / (memoryBytes || NaN);

function HostMemory({ host }: { host: HostDescription }) {
  const reserved = shareOf(host.chargedBytes, host);
  return (
    <Meter share={shareOf(host.usedBytes, host)} behind={reserved} limit={HOST_LIMIT}>
      {Number.isNaN(reserved) ? '–' : percentText(reserved)}
    </Meter>
  );
}

export function HostRow({ host }: { host: HostDescription }) {
  return (
    <div class="host">
      <HostLink name={host.name} />
      {host.state === 'ready' ? <HostMemory host={host} /> : <State of={host.state} />}
    </div>
  );
}

export function MemoryLegend() {
  return (
    <>
      memory <i class="sample" /> used <i class="sample behind" /> reserved, in %
    </>
  );
}

export function Hosts() {
  return (
    <>
      <Heading title="Hosts">
        <ActionButton action={addHost} kind="primary" />
      </Heading>
      <Loaded of={useHosts()}>
        {(hosts) => (
          <Table
            name="hosts"
            shownAtFirst={200}
            rows={[...hosts].sort((a, b) => byName(a.name, b.name))}
            keyOf={({ name }) => name}
            empty="There is no host yet. Add one, and start cache-agent on it."
            columns={[
              { title: 'Host', value: ({ name }) => name, show: ({ name }) => <HostLink name={name} /> },
              {
                title: 'State',
                value: ({ state }) => state,
                show: ({ isDraining, state }) => <State of={isDraining && state === 'cordoned' ? 'draining' : state} />,
              },
              { title: 'Zone', value: ({ zone }) => zone },
              { title: 'Business', value: ({ business }) => business, isOptional: true },
              { title: 'Address', unit: 'code', value: ({ address }) => address, isOptional: true },
              { title: 'Version', value: ({ version }) => version, isOptional: true },
              { title: 'Memory', unit: 'bytes', value: ({ memoryBytes }) => memoryBytes || null, isOptional: true },
              {
                title: 'Reserved',
                unit: 'share',
                value: (host) => shareOf(host.chargedBytes, host),
                show: (host) => <HostMemory host={host} />,
              },
              { title: 'Used', unit: 'share', value: (host) => shareOf(host.usedBytes, host), isOptional: true },
              {
                title: 'CPU',
                unit: 'share',
                value: ({ cores, cpuBusy }) => (cores > 0 ? cpuBusy : null),
                isOptional: true,
              },
              { title: 'Nodes', unit: 'count', value: ({ nodes }) => nodes.length },
            ]}
          />
        )}
      </Loaded>
    </>
  );
}

export function Host({ id }: { id: string }) {
  const host = useResource(api('GET /hosts/{host}', { host: id }));
  const fixed = { host: id };
  return (
    <>
      <Heading parent="Hosts" title={id} note={host.data && <State of={host.data.state} />}>
        <ActionButton action={drainHost} fixed={fixed} />
        <ActionButton action={host.data?.isCordoned ? uncordonHost : cordonHost} fixed={fixed} />
        <ActionButton action={labelHost} fixed={fixed}>
          Change business
        </ActionButton>
        <ActionButton action={removeHost} fixed={fixed} />
      </Heading>
      <Loaded of={host}>{(data) => <HostDetails host={data} />}</Loaded>
    </>
  );
}

function HostDetails({ host }: { host: HostDescription }) {
  const { name, nodes, state } = host;
  const clusters = distinct(nodes.flatMap(({ cluster, isRetiring }) => (isRetiring ? [] : cluster)));
  return (
    <>
      {(state === 'lost' || state === 'suspect') && (
        <Notice tone={state === 'lost' ? 'critical' : 'warning'} title="No report">
          Its agent does not poll. Its nodes may still run. A drain replaces them.
        </Notice>
      )}
      {host.isDraining && (
        <Notice tone="draining" title="Draining" action={<a href="#/tasks">Open tasks</a>}>
          Its nodes are moved away, by a task for each cluster. Uncordon it to start no more of them.
        </Notice>
      )}
      {state === 'joining' && (
        <Notice tone="waiting" title="Joining">
          Start cache-agent on it, with its join token.
        </Notice>
      )}
      <div class="columns">
        <Block title="Nodes">
          <Table
            name="nodes"
            rows={nodes}
            empty="It has no nodes."
            columns={[
              {
                title: 'Node',
                value: ({ id }) => id,
                show: ({ cluster, id }) => <a href={path`#/clusters/${cluster}/topology/${id}`}>{id}</a>,
              },
              {
                title: 'Cluster',
                value: ({ cluster }) => cluster,
                show: ({ cluster }) => <ClusterLink name={cluster} />,
                isOptional: true,
              },
              { title: 'Port', value: ({ port }) => port },
              {
                title: 'State',
                value: ({ state }) => state,
                show: (node) => (
                  <>
                    <NodeState note={node.note} state={node.isRetiring ? 'retiring' : node.state} />
                    {node.isRetiring && <a href={path`#/clusters/${node.cluster}/address`}>Open address</a>}
                  </>
                ),
              },
            ]}
          />
        </Block>
        <div class="blocks">
          <HostFacts host={host} />
          {clusters.length > 0 && (
            <Block title="One cluster at a time" note="with a look at the plan">
              <div class="buttons start">
                {clusters.map((cluster) => (
                  <ActionButton
                    action={moveNodes}
                    fixed={{ cluster, what: name }}
                  >{`Move ${cluster} away`}</ActionButton>
                ))}
              </div>
            </Block>
          )}
        </div>
      </div>
      <Block
        title="Load"
        note={host.isSimulated && 'a simulated host has no run queue and no network of its own'}
        tools={<RangeChoices />}
      >
        <Charts owner={{ host: name }} charts={host.isSimulated ? CHARTS : [...CHARTS, ...MACHINE_CHARTS]} />
      </Block>
    </>
  );
}

function HostFacts({ host }: { host: HostDescription }) {
  const { address, business, chargedBytes, cores, memoryBytes, releases, strangers, usedBytes, version, zone } = host;
  return (
    <Facts
      of={{
        Zone: zone,
        Business: business,
        Address: address,
        Memory:
          memoryBytes > 0 &&
          `${bytesText(memoryBytes)}: ${bytesText(chargedBytes)} reserved, ${bytesText(usedBytes)} used`,
        Cores: cores || null,
        Version: version,
        'Other releases': releases.join(', '),
        'Nodes of no cluster': strangers.join(', '),
      }}
    />
  );
}
