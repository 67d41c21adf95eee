/**
 * The actions for the schedules and the files of backups.
 */
import { api } from '../../src/platform/api';
import { action, argument, CLUSTER, given, option } from './action';
import { changeCluster, SPEC } from './clusters';

const BACKUP = argument('backup', 'Backup');

export const scheduleBackups = action({
  ...changeCluster,
  title: 'Schedule backups',
  text: 'Only scheduled backups expire. An empty field keeps its value.',
  fields: [CLUSTER, ...[SPEC.backupEvery, SPEC.backupKeep].map((field) => ({ ...field, placeholder: '' }))],
});

export const exportBackup = action({
  verb: 'clusters backups export',
  title: 'Download backup',
  text: 'The file has all data, the settings, and the hashes of the passwords. The audit log records the download.',
  fields: [BACKUP],
  request: ({ backup }) => api('POST /backups/{id}/export', { id: backup }),
  isTransfer: true,
});

export const importBackup = action({
  verb: 'clusters backups import',
  title: 'Upload backup',
  text: 'Adds a downloaded backup, or the output of slotcache backups create, to the list.',
  fields: [
    argument('file', 'File', { kind: 'file' }),
    option('business', 'Business', { placeholder: 'that of its cluster' }),
  ],
  request: ({ business }) => api('POST /backups/import', given({ business })),
  isTransfer: true,
});

export const scanBackups = action({
  verb: 'clusters backups scan',
  title: 'Scan destination',
  text: 'Checks that the files of all backups are there, and finds those of other admins.',
  role: 'admin',
  fields: [],
  request: () => api('POST /backups/scan'),
  result: ({ found, skipped }) => [`Found ${found.length} more.`, ...skipped].join('\n'),
});

export const deleteBackup = action({
  verb: 'clusters backups delete',
  title: 'Delete backup',
  text: 'Deletes its files. This cannot be undone.',
  fields: [BACKUP],
  confirm: 'backup',
  request: ({ backup }) => api('DELETE /backups/{id}', { id: backup }),
});
