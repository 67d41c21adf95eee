/**
 * The actions that make up for the loss of the admin's directory.
 */
import { api } from '../../src/platform/api';
import { action, argument } from './action';

export const adoptCluster = action({
  verb: 'clusters adopt',
  title: 'Adopt cluster',
  text: 'Takes over a running cluster of a lost admin. No node restarts.',
  role: 'admin',
  fields: [argument('cluster', 'Cluster')],
  review: 'adoption',
  request: ({ cluster }) => api('GET /orphans/{cluster}', { cluster }),
});

export const saveState = action({
  verb: 'state save',
  title: 'Back up state',
  text: 'Saves the accounts, hosts and audit log of this admin.',
  role: 'admin',
  fields: [],
  request: () => api('POST /state-backups'),
});

export const restoreState = action({
  verb: 'state restore',
  title: 'Restore state',
  text: 'Brings back the accounts, tokens, hosts and audit log of that time. Clusters are adopted as they run now.',
  role: 'admin',
  fields: [argument('backup', 'Backup')],
  request: ({ backup }) => api('POST /state-backups/{id}/restore', { id: backup }),
  next: () => '#/clusters',
});
