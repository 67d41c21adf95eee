/**
 * The modes of a cluster's databases, and the uses of several slots that stop a plan.
 */
import { controlRead } from '../../../src/platform/api';
import { setDatabaseMode } from '../../actions/control';
import { useResource } from '../../core/resources';
import { ActionButton } from '../../dialogs/action-button';
import { Block } from '../../parts/layout';
import { Loaded } from '../../parts/states';
import { Table } from '../../parts/table';

export function Databases({ cluster }: { cluster: string }) {
  return (
    <Block title="Databases" tools={<ActionButton action={setDatabaseMode} fixed={{ cluster }} />}>
      <Loaded of={useResource(controlRead(cluster, 'DATABASES LIST'))}>
        {({ reply }) => (
          <Table
            name="databases"
            isPlain
            rows={reply}
            empty="All databases are spread and empty."
            columns={[
              { title: 'Database', value: ({ database }) => database },
              { title: 'Mode', value: ({ mode }) => mode },
              { title: 'Group', value: ({ group }) => group },
              { title: 'Keys', unit: 'count', value: ({ keys }) => keys },
              {
                title: 'Uses several slots in',
                value: ({ uses }) => uses.map(({ use }) => `${use}s`).join(', '),
                isOptional: true,
              },
            ]}
          />
        )}
      </Loaded>
    </Block>
  );
}
