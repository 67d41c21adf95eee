/**
 * The users of a cluster's proxies.
 */
import { deleteUser, setUser } from '../../actions/control';
import { path } from '../../core/paths';
import { useResource } from '../../core/resources';
import { ActionButton } from '../../dialogs/action-button';
import { Block } from '../../parts/layout';
import { Loaded } from '../../parts/states';
import { Table } from '../../parts/table';

export function Users({ cluster }: { cluster: string }) {
  return (
    <Block title="Users of the proxies" tools={<ActionButton action={setUser} fixed={{ cluster }} />}>
      <Loaded of={useResource<{ name: string; rules: string }[]>(path`/clusters/${cluster}/users`)}>
        {(rows) => (
          <Table
            name="users"
            isPlain
            rows={rows}
            empty="There is only the default user, with the password of the cluster."
            columns={[
              { title: 'User', value: ({ name }) => name },
              { title: 'Rules', unit: 'code', value: ({ rules }) => rules },
              {
                title: 'Actions',
                show: ({ name }) => (
                  <ActionButton action={deleteUser} fixed={{ cluster, name }} kind="link">
                    Delete
                  </ActionButton>
                ),
              },
            ]}
          />
        )}
      </Loaded>
    </Block>
  );
}
