/**
 * `slotcache users`. The longer steps are in user-steps.ts, which is loaded when they run.
 */
import { listClients } from '../../operations/clients';
import type { LockOutContext } from '../../operations/lock-out';
import { clientsContextOf } from './clients';
import { STANDALONE } from './dump/verbs';
import { change, read, showVersion, type Verb, type VerbContext } from './verb';

export const FORCE_LOCK_OUT = ['--force', 'even if clients still use a password that ends'] as const;

export const USER_VERBS: readonly Verb[] = [
  read('users list', '', 'the users with their rules, and the usage of those that have keys of their own', {
    options: [STANDALONE],
    steps: async (context, _words, options) => (await import('./user-steps')).listUsers(context, options),
  }),
  read('users usage', '', 'the memory and the connections of each user, and the memory of each cache of openCache', {
    options: [STANDALONE],
    steps: async (context, _words, options) => (await import('./user-steps')).showUsage(context, options),
  }),
  change(
    'users set',
    '<name> [rules...]',
    'create or change a user, with options, or with the rules of ACL SETUSER after --',
    {
      usageHint: 'rules come after --, as in: slotcache users set app -- on +@all -@admin',
      options: [
        ['--memory <size>', "the memory of its keys in all groups, such as 2gb, or 'none'"],
        [
          '--when-full <evict|refuse>',
          "whether its own keys go or its writes are refused; with 'none', maxmemory-policy decides",
        ],
        ['--connections <count>', "its connections to each proxy or data node, or 'none'"],
        ['--rate <count>', "its commands per second at each proxy or data node, beyond which they wait; or 'none'"],
        ['--deny-name <name>', 'close its clients that have this name, and keep them out'],
        ['--deny-host <address>', 'the same, for its clients from this IP address'],
        ['--allow-name <name>', 'let those clients in again'],
        ['--allow-host <address>', 'the same, for a host'],
        ['-y, --yes', 'do not ask if it has more than the new limit'],
        FORCE_LOCK_OUT,
        STANDALONE,
      ],
      steps: async (context, _words, options) => (await import('./user-steps')).setUser(context, options),
    },
  ),
  change('users delete', '<name>', 'delete a user and close its clients', {
    async steps(context, words) {
      const { checkLockOut } = await import('../../operations/lock-out');
      if (context.login !== null) await checkLockOut(lockOutContextOf(context), context.args[0], ['off']);
      showVersion(context, await context.control.send(words, 'with-id'));
    },
  }),
];

/** @param context its `login` must not be null */
export function lockOutContextOf({
  control,
  login,
  say,
}: Pick<VerbContext, 'control' | 'login' | 'say'>): LockOutContext {
  return { control, say, clientsOf: async (user) => listClients(await clientsContextOf(control, login!), { user }) };
}
