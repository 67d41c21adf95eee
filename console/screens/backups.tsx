/**
 * The list of backups.
 */
import { api } from '../../src/api';
import { createBackup, deleteBackup, restoreBackup } from '../actions/clusters';
import { SELDOM_MS, useResource } from '../core/resources';
import { sum } from '../core/words';
import { ActionButton } from '../dialogs/action-button';
import { Heading } from '../parts/layout';
import { Loaded } from '../parts/states';
import { Table } from '../parts/table';

export function Backups() {
  return (
    <>
      <Heading title="Backups">
        <ActionButton action={createBackup} kind="primary" />
      </Heading>
      <Loaded of={useResource(api('GET /backups'), SELDOM_MS)}>
        {(backups) => (
          <Table
            name="backups"
            rows={[...backups].reverse()}
            keyOf={({ id }) => id}
            empty="There is no backup yet."
            columns={[
              { title: 'Cluster', value: ({ spec }) => spec.name },
              { title: 'Made', unit: 'time', value: ({ createdAtMs }) => createdAtMs },
              { title: 'Id', unit: 'code', value: ({ id }) => id, isOptional: true },
              { title: 'Groups', unit: 'count', value: ({ files }) => files.length, isOptional: true },
              { title: 'Files', unit: 'bytes', value: ({ files }) => sum(files, ({ bytes }) => bytes) },
              {
                title: 'Actions',
                show: ({ id }) => (
                  <>
                    <ActionButton action={restoreBackup} fixed={{ backup: id }} kind="link">
                      Restore
                    </ActionButton>
                    <ActionButton action={deleteBackup} fixed={{ backup: id }} kind="link">
                      Delete
                    </ActionButton>
                  </>
                ),
              },
            ]}
          />
        )}
      </Loaded>
    </>
  );
}
