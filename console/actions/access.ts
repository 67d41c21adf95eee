/**
 * The actions for accounts, tokens and the audit log.
 */
import { path } from '../core/paths';
import { argument, given, option, wordsOf, type Action } from './action';

const ACCOUNT = argument('account', 'Account');

export const setAccount: Action = {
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
  ],
  request: ({ account, businesses, role }) => [
    path`PUT /accounts/${account}`,
    { role, businesses: wordsOf(businesses) },
  ],
};

export const setPassword: Action = {
  verb: 'accounts password',
  title: 'Set password',
  text: 'All logins of the account end.',
  role: 'viewer',
  fields: [ACCOUNT, argument('password', 'New password', { place: 'secret', hint: 'At least 10 characters.' })],
  request: ({ account, password }) => [path`PUT /accounts/${account}/password`, { password }],
};

export const deleteAccount: Action = {
  verb: 'accounts delete',
  title: 'Delete account',
  text: 'Its tokens end too.',
  role: 'admin',
  fields: [ACCOUNT],
  confirm: 'account',
  request: ({ account }) => [path`DELETE /accounts/${account}`],
};

export const createToken: Action = {
  verb: 'tokens create',
  title: 'Create token',
  text: 'For cachectl or Prometheus. It is shown only now.',
  role: 'viewer',
  fields: [
    argument('label', 'Label'),
    option('account', 'Account', { placeholder: 'yours' }),
    option('days', 'Days until it expires', { kind: 'number', placeholder: '90' }),
  ],
  request: (values) => ['POST /tokens', given(values)],
  result: ({ token }: { token: string }) => token,
};

export const revokeToken: Action = {
  verb: 'tokens revoke',
  title: 'Revoke token',
  text: 'Requests with it are refused from now on.',
  role: 'viewer',
  fields: [argument('token', 'Token')],
  request: ({ token }) => [path`DELETE /tokens/${token}`],
};

export const verifyAudit: Action = {
  verb: 'audit verify',
  title: 'Verify audit log',
  text: 'Checks that no entry was changed or removed. Keep the head elsewhere, for the next check.',
  role: 'auditor',
  fields: [argument('head', 'Head of an earlier check', { isRequired: false })],
  request: ({ head }) => [path`GET /audit/verify?head=${head}`],
  result: ({ faults, head }: { faults: string[]; head: string }) =>
    faults.length === 0 ? `The log is intact. Its head:\n${head}` : ['THE LOG WAS CHANGED', ...faults].join('\n'),
};

export const acceptAuditGap: Action = {
  verb: 'audit accept',
  title: 'Accept gap in audit log',
  text: 'Records that entries are missing, as after a restore of the admin.',
  role: 'admin',
  fields: [argument('reason', 'Reason')],
  request: ({ reason }) => ['POST /audit/accept', { reason }],
};
