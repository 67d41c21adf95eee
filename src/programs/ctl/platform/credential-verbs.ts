/**
 * The verbs for the users, the password and the secret of a managed cluster.
 */
import type { AccessLevel } from '../../../platform/admin';
import { api } from '../../../platform/api';
import { textOf } from '../present';
import { FORCE_LOCK_OUT } from '../user-verbs';
import { valuesOf } from '../verb';
import { durationMsOf } from './alert-verbs';
import { planAndRun, PLANNING } from './tasks';
import type { PlatformVerb } from './verb';

export const CREDENTIAL_VERBS: readonly PlatformVerb[] = [
  {
    name: 'clusters credentials',
    syntax: '<cluster>',
    description: 'the users of a cluster, and until when former passwords work',
    async run(context, [cluster]) {
      const answer = await context.call('GET /clusters/{cluster}/credentials', { cluster });
      const users = await context.call('GET /clusters/{cluster}/users', { cluster });
      const shown = {
        url: answer.isUrlOff
          ? 'does not log in'
          : answer.hasAdminUser
            ? 'user default'
            : 'has all rights; use clusters rotate-secret',
        'former passwords end':
          answer.formerPasswords.map(({ endsAtMs }) => new Date(endsAtMs).toISOString()).join(', ') || null,
        secret: answer.hasTwoSecrets ? 'its rotation has not ended' : 'one is valid',
        users: users.map(({ passwordCount, rules: _rules, ...user }) => ({
          ...user,
          passwords: passwordCount ?? 'not needed',
        })),
      };
      context.show({ ...answer, users }, textOf(shown));
    },
  },
  {
    name: 'clusters user',
    syntax: '<cluster> <user>',
    description: 'create or change a user of the proxies, without rules of ACL',
    options: [
      ['--access <level>', 'full (all but administering), write (also no flushing, no FUNCTION), read or off'],
      ['--keys <patterns>', 'separated by blanks (at first: *)'],
      ['--channels <patterns>', 'separated by blanks (at first: *)'],
      ['--new-password', 'ask for a password that replaces the present ones'],
      FORCE_LOCK_OUT,
    ],
    async run(context, [cluster, name], options) {
      const { access, channels, keys } = valuesOf(options);
      const password = options['newPassword'] ? await context.password('Password of the user: ') : undefined;
      const user = {
        name,
        access: access as AccessLevel,
        keys,
        channels,
        password,
        ...(options.force === true && { force: true }),
      };
      context.show(await context.call('POST /clusters/{cluster}/users', { cluster, ...user }), 'done');
    },
  },
  {
    name: 'clusters rotate-password',
    syntax: '<cluster>',
    description: 'put a new password into the URL for applications; the old one works for a while',
    options: [['--grace <duration>', 'how long both work, such as 0s, 2h or 7d (default: 1d)'], ...PLANNING],
    run(context, [name], options) {
      const graceMs = durationMsOf('--grace', valuesOf(options).grace ?? '1d');
      return planAndRun(context, api('POST /plans/rotate-password', { name, graceMs }), options);
    },
  },
  {
    name: 'clusters retire-password',
    syntax: '<cluster>',
    description: 'end the former passwords of the URL now',
    options: [FORCE_LOCK_OUT],
    async run(context, [cluster], { force }) {
      const answer = await context.call('DELETE /clusters/{cluster}/former-passwords', {
        cluster,
        ...(force === true && { force }),
      });
      context.show(answer, answer.count === 0 ? 'there is no former password' : 'done');
    },
  },
  {
    name: 'clusters rotate-secret',
    syntax: '<cluster>',
    description: 'replace the secret with which the nodes and the admin log in; clients notice nothing',
    options: PLANNING,
    run: (context, [name], options) => planAndRun(context, api('POST /plans/rotate-secret', { name }), options),
  },
];
