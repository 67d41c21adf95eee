/**
 * The actions for the users, the password and the secret of a cluster.
 */
import { api } from '../../src/platform/api';
import { action, argument, CLUSTER, control, durationMsOf, given, option } from './action';

const USER = argument('name', 'User');
export const FORCE = option('force', 'Even if clients still use a password that ends', { kind: 'check' });
const PATTERNS = { placeholder: 'unchanged; all at first', hint: 'Patterns such as cart:*, separated by blanks.' };

export const setUser = action({
  verb: 'clusters user',
  title: 'Set user',
  text: 'Creates or changes a user of the proxies. A new one needs access and a password.',
  fields: [
    CLUSTER,
    USER,
    option('access', 'Access', {
      choices: ['full', 'write', 'read', 'off'],
      placeholder: 'unchanged',
      hint: 'full is all but administering; write also lacks flushing and FUNCTION.',
    }),
    option('keys', 'Keys', PATTERNS),
    option('channels', 'Channels', PATTERNS),
    option('new-password', 'Password', {
      place: 'secret',
      hasFlag: true,
      placeholder: 'unchanged',
      hint: 'At least 10 characters. It replaces the present ones at once.',
    }),
    FORCE,
  ],
  request: ({ cluster, force, name, 'new-password': password, ...rest }) =>
    api('POST /clusters/{cluster}/users', {
      cluster,
      name,
      ...given({ ...rest, password }),
      ...(force && { force: true }),
    }),
});

export const deleteUser = control({
  verb: 'users delete',
  title: 'Delete user',
  text: 'Its clients are closed.',
  fields: [USER],
  confirm: 'name',
});

export const rotatePassword = action({
  verb: 'clusters rotate-password',
  title: 'Rotate password',
  text: 'The URL gets a new password. Give it to all applications while the old one still works.',
  fields: [CLUSTER, option('grace', 'Both work for', { choices: ['0m', '1h', '1d', '7d', '30d'], placeholder: '1d' })],
  review: 'plan',
  request: ({ cluster, grace }) =>
    api('POST /plans/rotate-password', { name: cluster, graceMs: durationMsOf(grace || '1d') }),
});

export const retirePassword = action({
  verb: 'clusters retire-password',
  title: 'End old password',
  text: 'An application that still has an old URL cannot connect again. Open connections stay.',
  fields: [CLUSTER, FORCE],
  confirm: 'cluster',
  request: ({ cluster, force }) =>
    api('DELETE /clusters/{cluster}/former-passwords', { cluster, ...(force && { force: true }) }),
});

export const rotateSecret = action({
  verb: 'clusters rotate-secret',
  title: 'Rotate secret',
  text: 'Replaces the internal secret. No node restarts, and the URL stays.',
  fields: [CLUSTER],
  review: 'plan',
  request: ({ cluster }) => api('POST /plans/rotate-secret', { name: cluster }),
});
