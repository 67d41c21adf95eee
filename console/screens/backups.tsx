/**
 * The destination of backups, the schedule of each cluster, and the list of backups.
 */
import type { AnswerOf, ClusterSpec } from '../../src/platform/admin';
import { api } from '../../src/platform/api';
import type { Action } from '../actions/action';
import { deleteBackup, exportBackup, importBackup, scanBackups, scheduleBackups } from '../actions/backups';
import { createBackup, loadBackup, restoreBackup, SPEC } from '../actions/clusters';
import { SELDOM_MS, useResource } from '../core/resources';
import { sentence, sum } from '../core/words';
import { ActionButton } from '../dialogs/action-button';
import { Block, Heading, Time } from '../parts/layout';
import { Loaded, Notice } from '../parts/states';
import { Status } from '../parts/status';
import { Table } from '../parts/table';
import { StateBackups } from './recovery';

export function Backups() {
  return (
    <>
      <Heading title="Backups">
        <ActionButton action={scanBackups} />
        <ActionButton action={importBackup} />
        <ActionButton action={createBackup} kind="primary" />
      </Heading>
      <Loaded of={useResource(api('GET /backups/status'), SELDOM_MS)}>{(status) => <Schedules {...status} />}</Loaded>
      <Block title="Stored backups">
        <Loaded of={useResource(api('GET /backups'), SELDOM_MS)}>{(backups) => <Stored backups={backups} />}</Loaded>
      </Block>
      <StateBackups />
    </>
  );
}

function Schedules({ destination, failure, schedules }: AnswerOf<'GET /backups/status'>) {
  return (
    <>
      {failure !== null && (
        <Notice tone="critical" title="Destination fails">
          {sentence(failure)}
        </Notice>
      )}
      {destination === null && (
        <Notice tone="warning" title="No destination">
          Backups are on the admin’s own disk, and would be lost with it. Start cache-admin with{' '}
          <code>backup-destination</code>.
        </Notice>
      )}
      <Block title="Schedules" note={destination && `Backups go to ${destination}`}>
        <Table
          name="schedules"
          rows={schedules}
          keyOf={({ cluster }) => cluster}
          empty="There is no cluster yet."
          isPlain
          columns={[
            { title: 'Cluster', value: ({ cluster }) => cluster },
            { title: 'Every', value: ({ every }) => every },
            { title: 'Kept for', value: ({ keep }) => keep },
            { title: 'Last', unit: 'time', value: ({ lastAtMs }) => lastAtMs },
            { title: 'Next', unit: 'time', value: ({ dueAtMs }) => dueAtMs, isOptional: true },
            {
              title: 'Actions',
              show: ({ cluster, every, keep }) => (
                <ActionButton
                  action={scheduleBackups}
                  fixed={{ cluster }}
                  initial={{ 'backup-every': every, 'backup-keep': keep }}
                  kind="link"
                >
                  Change
                </ActionButton>
              ),
            },
          ]}
        />
      </Block>
    </>
  );
}

function Stored({ backups }: { backups: AnswerOf<'GET /backups'> }) {
  const isUnreadable = Boolean(useResource(api('GET /backups/status'), SELDOM_MS).data?.failure);
  return (
    <Table
      name="backups"
      rows={[...backups].reverse()}
      keyOf={({ id }) => id}
      empty={isUnreadable ? 'No backup is known, but the destination fails.' : 'There is no backup yet.'}
      columns={[
        { title: 'Cluster', value: ({ spec }) => spec.name },
        { title: 'Made', unit: 'time', value: ({ createdAtMs }) => createdAtMs },
        { title: 'By', value: ({ origin }) => origin?.replace('-', ' ') ?? 'request' },
        { title: 'Id', unit: 'code', value: ({ id }) => id, isOptional: true },
        { title: 'Groups', unit: 'count', value: ({ files }) => files.length, isOptional: true },
        { title: 'Keys', unit: 'count', value: ({ keys }) => keys ?? null, isOptional: true },
        { title: 'Size', unit: 'bytes', value: ({ files }) => sum(files, ({ bytes }) => bytes), isOptional: true },
        {
          title: 'Files',
          value: ({ fault, isRemote }) => fault ?? (isRemote ? 'destination' : 'admin'),
          show: ({ fault, isRemote }) =>
            fault ? <Status tone="critical">{fault}</Status> : isRemote ? 'destination' : 'admin’s disk',
        },
        {
          title: 'Expires',
          unit: 'time',
          value: ({ expiresAtMs }) => expiresAtMs,
          show: ({ expiresAtMs, origin }) =>
            expiresAtMs !== null ? <Time atMs={expiresAtMs} /> : origin === 'schedule' ? 'kept for now' : 'never',
          isOptional: true,
        },
        {
          title: 'Actions',
          show: ({ id, spec }) =>
            [restoreOf(spec), loadBackup, exportBackup, deleteBackup].map((action) => (
              <ActionButton action={action} fixed={{ backup: id }} kind="link">
                {action.title.split(' ')[0]}
              </ActionButton>
            )),
        },
      ]}
    />
  );
}

/** Each empty field shows the value that it stands for. A restored cluster does not inherit a DNS name. */
function restoreOf(spec: ClusterSpec): Action {
  const isStore = /^noeviction$/i.test(spec.settings['maxmemory-policy'] ?? 'noeviction');
  const values: Readonly<Record<string, string | number | boolean | object>> = {
    ...Object.fromEntries(Object.values(SPEC).map(({ name, placeholder = '' }) => [name, placeholder])),
    'backup-every': 'never',
    'backup-keep': 'forever',
    ...spec,
    'when-full': isStore ? 'refuse' : 'evict',
    maxmemory: `${Math.round(spec.maxmemory / 2 ** 20)}mb`,
    release: spec.release || 'that of each agent',
    'dns-name': '',
  };
  const fields = restoreBackup.fields.map((field) => {
    const value = values[field.kind === 'lines' ? `${field.name}s` : field.name] ?? '';
    return field.place === 'option' ? { ...field, placeholder: textOf(value) || 'none' } : field;
  });
  return { ...restoreBackup, fields };
}

function textOf(value: string | number | boolean | object): string {
  if (typeof value === 'boolean') return value ? 'yes' : 'no';
  if (typeof value !== 'object' || Array.isArray(value)) return String(value);
  return Object.entries(value)
    .map((pair) => pair.join('='))
    .join('\n');
}
