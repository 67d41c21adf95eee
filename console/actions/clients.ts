/**
 * The actions that stop a client.
 */
import { api } from '../../src/platform/api';
import { action, argument, CLUSTER, control, given, option } from './action';
import { FORCE } from './credentials';

export const closeConnections = action({
  verb: 'clients',
  flags: ['--close'],
  title: 'Close connections',
  text: 'Most clients connect again at once. To keep one out, restrict its user with deny-name or deny-host.',
  fields: [
    { ...CLUSTER, place: 'cluster' },
    option('user', 'User', { isRequired: true }),
    option('name', 'Client name', { placeholder: 'any' }),
    option('address', 'Address', { placeholder: 'any', hint: 'A host, or host:port.' }),
    option('unnamed', 'Only those without a name', { kind: 'check' }),
  ],
  request: ({ cluster, unnamed, ...filter }) =>
    api('POST /clusters/{cluster}/clients/close', { cluster, ...given(filter), ...(unnamed && { name: '' }) }),
  result: ({ count }) => `Connections closed: ${count}`,
});

export const addRules = control({
  verb: 'users set',
  title: 'Add ACL rules',
  text: 'Changes a user as ACL SETUSER does. That holds for every program that logs in as this user. Do not type a password here.',
  fields: [
    argument('name', 'User'),
    argument('rules', 'Rules', {
      kind: 'words',
      hint: '-keys refuses that command, and -@write all writes; + allows them again. off refuses new logins, until on. Limits are such as memory=2gb, connections=100 and rate=5000. deny-name=NAME keeps one client out.',
    }),
    FORCE,
  ],
});
