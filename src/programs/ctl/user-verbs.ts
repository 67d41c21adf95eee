/**
 * `slotcache users`. For a managed cluster, the admin looks for clients that a change would lock out, because its console must too.
 */
import { listClients } from '../../operations/clients';
import type { LockOutContext } from '../../operations/lock-out';
import { clientsContextOf } from './clients';
import { change, read, showVersion, type Verb, type VerbContext } from './verb';

export const FORCE_LOCK_OUT = ['--force', 'even if clients still use a password that ends'] as const;

export const USER_VERBS: readonly Verb[] = [
  read('users list', '', 'the users of the proxies'),
  change('users set', '<name> <rules...>', 'create or change a user, with the rules of ACL SETUSER after --', {
    usageHint: 'rules come after --, as in: slotcache users set app -- on +@all -@admin',
    options: [FORCE_LOCK_OUT],
    async steps(context, [, , name, ...given]) {
      const { checkedRules } = await import('../../operations/lock-out');
      const rules = context.login === null ? given : await checkedRules(lockOutContextOf(context), name, given);
      showVersion(context, await context.control.change('USER SET', name, ...rules));
    },
  }),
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
