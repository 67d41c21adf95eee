/**
 * The verbs for logging in, accounts, tokens and the audit log. No password is ever an argument, where other users of the
 * machine could see it.
 */
import { decodeText } from '../../base';
import { EXIT, Failure } from '../failure';
import { textOf, type Plain } from '../present';
import { readUserFile } from './spec-file';
import { listing, route, type AdminDialogue, type PlatformVerb } from './verb';

type Row = Readonly<Record<string, Plain>>;

export const ACCESS_VERBS: readonly PlatformVerb[] = [
  {
    name: 'setup',
    syntax: '<account> <setup-token-file>',
    description: 'create the first account of a cache-admin, and print a token for it',
    async run(dialogue, [name, file]) {
      const token = decodeText(readUserFile(file)).trim();
      await showToken(dialogue, 'POST /setup', { name, token, password: await dialogue.password('New password: ') });
    },
  },
  {
    name: 'login',
    syntax: '<account>',
    description: 'ask for the password, and print a token for CACHECTL_TOKEN that lasts 12 hours',
    run: async (dialogue, [name]) =>
      showToken(dialogue, 'POST /login', { name, password: await dialogue.password('Password: ') }),
  },
  {
    name: 'accounts list',
    syntax: '',
    description: 'all accounts',
    run: (dialogue) =>
      listing(dialogue, 'GET /accounts', ({ hasPassword, ...account }: Row) => ({ ...account, password: hasPassword })),
  },
  {
    name: 'accounts set',
    syntax: '<account> <role> [businesses...]',
    description: 'create or change an account: viewer, auditor, operator or admin; by default for all businesses',
    run: (dialogue, [name, role, ...businesses]) =>
      change(dialogue, route`PUT /accounts/${name}`, { role, businesses }),
  },
  {
    name: 'accounts password',
    syntax: '<account>',
    description: 'ask for a new password, and end the logins of the account',
    run: async (dialogue, [name]) =>
      change(dialogue, route`PUT /accounts/${name}/password`, { password: await dialogue.password('New password: ') }),
  },
  {
    name: 'accounts delete',
    syntax: '<account>',
    description: 'delete an account with its tokens',
    run: (dialogue, [name]) => change(dialogue, route`DELETE /accounts/${name}`),
  },
  {
    name: 'tokens list',
    syntax: '',
    description: 'your tokens; for an admin, all',
    run: (dialogue) =>
      listing(dialogue, 'GET /tokens', ({ account, expiresAtMs, id, label }: Row) => ({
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
    run: (dialogue, [label], { account, days }) => showToken(dialogue, 'POST /tokens', { label, account, days }),
  },
  {
    name: 'tokens revoke',
    syntax: '<id>',
    description: 'end a token',
    run: (dialogue, [id]) => change(dialogue, route`DELETE /tokens/${id}`),
  },
  {
    name: 'audit list',
    syntax: '[count]',
    description: 'the last requests, newest first',
    options: [['--by <account>', 'only those of this account']],
    run: (dialogue, [count = '20'], { by }) =>
      listing(
        dialogue,
        route`GET /audit?count=${count}` + (by === undefined ? '' : route`&by=${String(by)}`),
        ({ atMs, by, from, input, number, outcome, request }: Row) => ({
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
    async run(dialogue, [head = '']) {
      const answer = await dialogue.request<Row & { faults: string[] }>(route`GET /audit/verify?head=${head}`);
      if (answer.faults.length > 0)
        throw new Failure(EXIT.refused, ['the audit log was changed', ...answer.faults].join('\n  '));
      const { acceptedBreaks, witnesses } = answer;
      dialogue.show(
        answer,
        textOf({ intact: true, head: answer['head'], witnesses, 'accepted breaks': acceptedBreaks }),
      );
    },
  },
  {
    name: 'audit accept',
    syntax: '<reason>',
    description: 'record that entries are missing, as after a restore of the admin',
    run: (dialogue, [reason]) => change(dialogue, 'POST /audit/accept', { reason }),
  },
];

async function change(dialogue: AdminDialogue, request: string, body?: object): Promise<void> {
  dialogue.show(await dialogue.request(request, body), 'done');
}

async function showToken(dialogue: AdminDialogue, request: string, body: object): Promise<void> {
  const answer = await dialogue.request<{ token: string }>(request, body);
  dialogue.show(answer, answer.token);
}
