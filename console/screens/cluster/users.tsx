/**
 * The users of a cluster's proxies.
 */
import { api } from '../../../src/api';
import { deleteUser, setUser } from '../../actions/control';
import { useResource } from '../../core/resources';
import { ActionButton } from '../../dialogs/action-button';
import { Block } from '../../parts/layout';
import { Loaded } from '../../parts/states';
import { Table } from '../../parts/table';

export function Users({ cluster }: { cluster: string }) {
  return (
    <Block title="Users of the proxies" tools={<ActionButton action={setUser} fixed={{ cluster }} />}>
      <Loaded of={useResource(api('GET /clusters/{cluster}/users', { cluster }))}>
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
