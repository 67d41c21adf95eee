/**
 * The actions for accounts, tokens and the audit log.
 */
import type { Role } from '../../src/platform/admin';
import { api } from '../../src/platform/api';
import { action, argument, given, option, wordsOf } from './action';

const ACCOUNT = argument('account', 'Account');
const NEW_PASSWORD = argument('password', 'New password', { place: 'secret', hint: 'At least 10 characters.' });

export const setAccount = action({
  verb: 'accounts set',
  title: 'Set account',
  text: 'Creates or changes it. A new account also needs a password or a token.',
  role: 'admin',
  fields: [
    ACCOUNT,
    argument('role', 'Role', { choices: ['viewer', 'auditor', 'operator', 'admin'] }),
    argument('businesses', 'Businesses', {
      kind: 'words',
      isRequired: false,
      placeholder: 'all',
      hint: 'Separated by blanks.',
    }),
    option('keys', 'Keys', {
      choices: ['none', 'read', 'write'],
      placeholder: 'unchanged; none at first',
      hint: 'read finds keys and shows values; write also expires and deletes them. An admin may do both.',
    }),
  ],
  request: ({ account, businesses, keys, role }) =>
    api('PUT /accounts/{name}', {
      name: account,
      role: role as Role,
      businesses: wordsOf(businesses),
      ...given({ keys }),
    }),
});

export const setPassword = action({
  verb: 'accounts password',
  title: 'Set password',
  text: 'For another account. All its logins and tokens end.',
  role: 'admin',
  fields: [ACCOUNT, NEW_PASSWORD],
  request: ({ account, password }) => api('PUT /accounts/{name}/password', { name: account, password }),
});

export const changePassword = action({
  verb: 'accounts password',
  title: 'Change my password',
  text: 'All your logins end. Your other tokens stay.',
  logoutText: 'Your password is changed. Log in with the new one.',
  role: 'viewer',
  fields: [ACCOUNT, argument('oldPassword', 'Old password', { place: 'secret' }), NEW_PASSWORD],
  request: ({ account, oldPassword, password }) =>
    api('PUT /accounts/{name}/password', { name: account, password, oldPassword }),
});

export const deleteAccount = action({
  verb: 'accounts delete',
  title: 'Delete account',
  text: 'Its tokens end too.',
  role: 'admin',
  fields: [ACCOUNT],
  confirm: 'account',
  request: ({ account }) => api('DELETE /accounts/{name}', { name: account }),
});

export const createToken = action({
  verb: 'tokens create',
  title: 'Create token',
  text: 'For the command line or Prometheus. It is shown only now.',
  role: 'viewer',
  fields: [
    argument('label', 'Label'),
    option('account', 'Account', { placeholder: 'yours' }),
    option('days', 'Days until it expires', { kind: 'number', placeholder: '90' }),
  ],
  request: ({ label, ...rest }) => api('POST /tokens', { label, ...given(rest) }),
  result: ({ token }) => token,
});

export const revokeToken = action({
  verb: 'tokens revoke',
  title: 'Revoke token',
  text: 'Requests with it are refused from now on.',
  role: 'viewer',
  fields: [argument('token', 'Token')],
  request: ({ token }) => api('DELETE /tokens/{id}', { id: token }),
});

export const verifyAudit = action({
  verb: 'audit verify',
  title: 'Verify audit log',
  text: 'Checks that no entry was changed or removed. Keep the head elsewhere, for the next check.',
  role: 'auditor',
  fields: [argument('head', 'Head of an earlier check', { isRequired: false })],
  request: ({ head }) => api('GET /audit/verify', { head }),
  result: ({ faults, head }) =>
    faults.length === 0 ? `The log is intact. Its head:\n${head}` : ['THE LOG WAS CHANGED', ...faults].join('\n'),
});

export const acceptAuditGap = action({
  verb: 'audit accept',
  title: 'Accept gap in audit log',
  text: 'Records that entries are missing, as after a restore of the admin.',
  role: 'admin',
  fields: [argument('reason', 'Reason')],
  request: ({ reason }) => api('POST /audit/accept', { reason }),
});
