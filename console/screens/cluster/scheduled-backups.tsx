/**
 * The scheduled backups of a single cluster. A restore replaces keys and may take hours, so the screen only gives its command.
 */
import { useState } from 'preact/hooks';
import { api } from '../../../src/platform/api';
import { SELDOM_MS, useResource } from '../../core/resources';
import { Age, Block, Copyable } from '../../parts/layout';
import { Empty, Loaded } from '../../parts/states';
import { Status } from '../../parts/status';
import { Table } from '../../parts/table';

const useBackups = () => useResource(api('GET /scheduled-backups'), SELDOM_MS);

export function ScheduledBackups() {
  const [chosen, setChosen] = useState<string | null>(null);
  return (
    <Loaded of={useBackups()}>
      {(list) =>
        list === null ? (
          <Empty>
            This console knows of no destination for backups. To get scheduled backups, give <code>slotcache node</code>{' '}
            a <code>--backup-destination</code>, and start the console on one of its machines.
          </Empty>
        ) : (
          <Block title="Scheduled backups" note={`in ${list.destination}`}>
            <div class="stack">
              {list.backups.length > 0 && (
                <div>
                  <p>To restore the chosen backup, run this on a machine of the cluster:</p>
                  <Copyable text={`slotcache backups restore ${chosen ?? 'NAME'}`} />
                </div>
              )}
              <Table
                name="backups"
                rows={list.backups}
                keyOf={({ name }) => name}
                empty="The destination lists no backup. If there should be one, check that its disk is mounted."
                columns={[
                  { title: 'Date', unit: 'time', value: ({ atMs }) => atMs },
                  { title: 'Name', unit: 'code', value: ({ name }) => name, isOptional: true },
                  { title: 'Cluster', value: ({ isOwn }) => (isOwn ? 'this one' : 'another') },
                  { title: 'Keys', unit: 'count', value: ({ keys }) => keys },
                  { title: 'Size', unit: 'bytes', value: ({ bytes }) => bytes },
                  {
                    title: 'Actions',
                    show: ({ name }) => (
                      <button type="button" class="link" aria-pressed={name === chosen} onClick={() => setChosen(name)}>
                        {name === chosen ? 'Chosen' : 'Choose'}
                      </button>
                    ),
                  },
                ]}
              />
            </div>
          </Block>
        )
      }
    </Loaded>
  );
}

export function LastBackup() {
  const { data, refusal } = useBackups();
  if (refusal !== null) return <Status tone="warning">Not known</Status>;
  if (data === undefined) return <>–</>;
  if (data?.lastAtMs == null) return <>{data === null ? 'No destination' : 'None yet'}</>;
  return (
    <>
      <Age sinceMs={data.lastAtMs} /> ago
    </>
  );
}
