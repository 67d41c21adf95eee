/**
 * The verbs for logging in, accounts, tokens and the audit log. No password is ever an argument, where other users of the
 * machine could see it.
 */
import type { KeyRight, Role } from '../../../platform/admin';
import { api, type ApiRequest } from '../../../platform/api';
import { decodeText } from '../../../base';
import { EXIT, Failure } from '../failure';
import { textOf } from '../present';
import { valuesOf } from '../verb';
import { readUserFile } from './spec-file';
import { listing, perform, type AdminContext, type PlatformVerb } from './verb';

export const ACCESS_VERBS: readonly PlatformVerb[] = [
  {
    name: 'setup',
    syntax: '<account> <setup-token-file>',
    description: 'create the first account of a cache-admin, and print a token for it',
    async run(context, [name, file]) {
      const token = decodeText(readUserFile(file)).trim();
      await showToken(context, api('POST /setup', { name, token, password: await context.password('New password: ') }));
    },
  },
  {
    name: 'login',
    syntax: '<account>',
    description: 'ask for the password, and print a token for CACHECTL_TOKEN that lasts 12 hours',
    run: async (context, [name]) =>
      showToken(context, api('POST /login', { name, password: await context.password('Password: ') })),
  },
  {
    name: 'accounts list',
    description: 'all accounts',
    run: (context) =>
      listing(context, api('GET /accounts'), ({ hasPassword, ...account }) => ({ ...account, password: hasPassword })),
  },
  {
    name: 'accounts set',
    syntax: '<account> <role> [businesses...]',
    description: 'create or change an account: viewer, auditor, operator or admin; by default for all businesses',
    options: [['--keys <right>', 'what it may do with keys and values: none (at first), read or write']],
    run: (context, [name, role, ...businesses], { keys }) =>
      perform(context, api('PUT /accounts/{name}', { name, role: role as Role, businesses, keys: keys as KeyRight })),
  },
  {
    name: 'accounts password',
    syntax: '<account>',
    description: 'ask for your old and a new password; or reset that of another account, and end its tokens',
    async run(context, [name]) {
      const me = await context.call('GET /me');
      const oldPassword = me.name === name && me.hasPassword ? await context.password('Old password: ') : undefined;
      const password = await context.password('New password: ');
      if (oldPassword !== undefined && password === '')
        throw new Failure(EXIT.usage, 'your own password needs two lines: the old password, and then the new one');
      await perform(context, api('PUT /accounts/{name}/password', { name, password, oldPassword }));
    },
  },
  {
    name: 'accounts delete',
    syntax: '<account>',
    description: 'delete an account with its tokens',
    run: (context, [name]) => perform(context, api('DELETE /accounts/{name}', { name })),
  },
  {
    name: 'tokens list',
    description: 'your tokens; for an admin, all',
    run: (context) =>
      listing(context, api('GET /tokens'), ({ account, expiresAtMs, id, label }) => ({
        id,
        account,
        label,
        expires: new Date(Number(expiresAtMs)).toISOString(),
      })),
  },
  {
    name: 'tokens create',
    syntax: '<label>',
    description: 'print a new token; it cannot be shown again',
    options: [
      ['--account <account>', 'of this account (default: yours)'],
      ['--days <days>', 'until it expires (90)'],
    ],
    run: (context, [label], options) => showToken(context, api('POST /tokens', { label, ...valuesOf(options) })),
  },
  {
    name: 'tokens revoke',
    syntax: '<id>',
    description: 'end a token',
    run: (context, [id]) => perform(context, api('DELETE /tokens/{id}', { id })),
  },
  {
    name: 'audit list',
    syntax: '[count]',
    description: 'the last requests, newest first',
    options: [['--by <account>', 'only those of this account']],
    run: (context, [count = '20'], options) =>
      listing(
        context,
        api('GET /audit', { count, by: valuesOf(options).by }),
        ({ atMs, by, from, input, number, outcome, request }) => ({
          number,
          at: new Date(Number(atMs)).toISOString(),
          by,
          from,
          request,
          // Both may have text of strangers, which must not reach the terminal as control characters.
          outcome: JSON.stringify(outcome).slice(1, -1),
          input: input === null ? null : JSON.stringify(input),
        }),
      ),
  },
  {
    name: 'audit verify',
    syntax: '[head]',
    description: 'check that the audit log is unchanged, and contains a head that an earlier check has printed',
    async run(context, [head = '']) {
      const answer = await context.call('GET /audit/verify', { head });
      if (answer.faults.length > 0)
        throw new Failure(EXIT.refused, ['the audit log was changed', ...answer.faults].join('\n  '));
      const { acceptedBreaks, witnesses } = answer;
      context.show(
        answer,
        textOf({ intact: true, head: answer['head'], witnesses, 'accepted breaks': acceptedBreaks }),
      );
    },
  },
  {
    name: 'audit accept',
    syntax: '<reason>',
    description: 'record that entries are missing, as after a restore of the admin',
    run: (context, [reason]) => perform(context, api('POST /audit/accept', { reason })),
  },
];

async function showToken(context: AdminContext, request: ApiRequest<{ token: string }>): Promise<void> {
  const answer = await context.send(request);
  context.show(answer, answer.token);
}
