/**
 * The clusters that can be adopted, and the backups of the admin's state.
 */
import { api } from '../../src/platform/api';
import { adoptCluster, restoreState, saveState } from '../actions/recovery';
import { useRole } from '../core/fleet';
import { SELDOM_MS, useResource } from '../core/resources';
import { counted } from '../core/words';
import { ActionButton } from '../dialogs/action-button';
import { Block } from '../parts/layout';
import { Loaded, Notice } from '../parts/states';
import { Table } from '../parts/table';

export function Orphans() {
  return (
    <>
      {useResource(api('GET /orphans')).data?.map(({ hosts, name, nodes }) => (
        <Notice
          tone="warning"
          title="Not managed"
          action={<ActionButton action={adoptCluster} fixed={{ cluster: name }} />}
        >
          <b>{name}</b> has {counted(nodes.length, 'node')} on {counted(hosts.length, 'host')} that this admin does not
          watch or back up.
        </Notice>
      ))}
    </>
  );
}

export function StateBackups() {
  const isAllowed = useRole('admin');
  const backups = useResource(isAllowed ? api('GET /state-backups') : null, SELDOM_MS);
  if (!isAllowed) return null;
  return (
    <Block title="State of the admin" note="saved after each backup" tools={<ActionButton action={saveState} />}>
      <Loaded of={backups}>
        {(rows) => (
          <Table
            name="backups of the state"
            isPlain
            rows={rows}
            empty="The state has not been saved yet."
            columns={[
              { title: 'Made', unit: 'time', value: ({ createdAtMs }) => createdAtMs },
              { title: 'By', value: ({ isOwn }) => (isOwn ? 'this admin' : 'another admin') },
              { title: 'Id', unit: 'code', value: ({ id }) => id, isOptional: true },
              {
                title: 'Actions',
                show: ({ id, isOwn }) =>
                  !isOwn && <ActionButton action={restoreState} fixed={{ backup: id }} kind="link" />,
              },
            ]}
          />
        )}
      </Loaded>
    </Block>
  );
}
