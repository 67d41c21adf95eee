/**
 * How clients reach a cluster: its name, its load balancers, and what the hook was told.
 */
import type { AddressDescription } from '../../../src/platform/admin';
import { api } from '../../../src/platform/api';
import { CLUSTER } from '../../actions/action';
import { changeCluster, moveNodes, SPEC } from '../../actions/clusters';
import { announceAddresses, releaseBalancer } from '../../actions/hosts';
import { OFTEN_MS, useResource } from '../../core/resources';
import { ActionButton } from '../../dialogs/action-button';
import { Block, Facts, HostLink, Time } from '../../parts/layout';
import { Empty, Loaded } from '../../parts/states';
import { State, Status } from '../../parts/status';
import { Table } from '../../parts/table';
import { NodeLink, type TabProps } from './tab';

const changeAddress = {
  ...changeCluster,
  title: 'Change address',
  text: 'An empty field keeps its value. The DNS name "none" removes the name.',
  fields: [CLUSTER, SPEC.dnsName, SPEC.balancers, SPEC.autoReplace].map((field) => ({ ...field, placeholder: '' })),
};

export function Address({ cluster: { spec }, name: cluster }: TabProps) {
  return (
    <Loaded of={useResource(api('GET /clusters/{cluster}/address', { cluster }), OFTEN_MS)}>
      {({ endpoints, entrances, hook }) => (
        <>
          <div class="columns">
            <Block title="Address" tools={<ActionButton action={changeAddress} fixed={{ cluster }} />}>
              <Facts
                of={{
                  'Clients connect to': <code>{endpoints.join(', ')}</code>,
                  'DNS name': spec['dns-name'] || 'none, so clients must be told of each move',
                  'Nodes of a lost host': spec['auto-replace'] ? 'are replaced automatically' : 'wait for a drain',
                }}
              />
            </Block>
            <Block title="Hook" tools={hook && <ActionButton action={announceAddresses} fixed={{ cluster }} />}>
              <Hook hook={hook} />
            </Block>
          </div>
          <Block title="Entrances" note="a replaced load balancer stays until its clients have left">
            <Table
              name="entrances"
              isPlain
              rows={entrances}
              empty="There is none."
              columns={[
                {
                  title: 'Node',
                  value: ({ node }) => node,
                  show: ({ node }) => <NodeLink cluster={cluster} id={node} />,
                },
                {
                  title: 'Host',
                  value: ({ host }) => host,
                  show: ({ host }) => <HostLink name={host} />,
                  isOptional: true,
                },
                { title: 'Address', unit: 'code', value: ({ address }) => address },
                { title: 'State', value: ({ state }) => state, show: (row) => <NodeState {...row} /> },
                { title: 'Connections', unit: 'count', value: ({ connections }) => connections },
                {
                  title: 'Actions',
                  show: ({ node, state }) => (
                    <ActionButton
                      action={state === 'retiring' ? releaseBalancer : moveNodes}
                      fixed={{ cluster, node, what: node }}
                      kind="link"
                    >
                      {state === 'retiring' ? 'Release' : 'Move'}
                    </ActionButton>
                  ),
                },
              ]}
            />
          </Block>
        </>
      )}
    </Loaded>
  );
}

/** The note says why a node that is to go is still there. */
export function NodeState({ note, state }: { note: string | null; state: string }) {
  return (
    <>
      {state === 'running' ? state : <State of={state} />}
      {note && <div class="muted">{note}</div>}
    </>
  );
}

function Hook({ hook }: Pick<AddressDescription, 'hook'>) {
  if (hook === null)
    return <Empty>Start cache-admin with address-hook to tell DNS or an external load balancer of each change.</Empty>;
  const { addresses, error, failures, isConfirmed, sinceMs } = hook;
  return (
    <Facts
      of={{
        State: isConfirmed ? <Status tone="good">Confirmed</Status> : <State of={error ? 'failed' : 'pending'} />,
        Since: sinceMs && <Time atMs={sinceMs} />,
        Addresses: <code>{addresses.join(', ')}</code>,
        Error: error && `${error}, at try ${failures}; it is repeated`,
      }}
    />
  );
}
