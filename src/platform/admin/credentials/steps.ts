/**
 * The steps that change the credentials of a running cluster. No node restarts, and open connections stay logged in.
 *
 * The secret changes in three rounds over all nodes: they accept the new one too, they use it, and they refuse the old
 * one. So whatever any node sends, from its memory or from its file after a crash, all others accept. A new value is in
 * the record before a node gets it, and never in a plan.
 */
import { pause } from '../../../base';
import type { ProxyListRow } from '../../../nodes/config';
import { hashOf, newSecret } from '../access/secrets';
import { nodesOf } from '../clusters/records';
import type { StepContext, StepHandlers } from '../tasks/steps/context';
import { loginDirectivesOf } from '../../agent';
import { APPLICATION_USER } from './logins';
import { commandRulesOf } from '../../../parts/acl';
import { findUser, firstRulesOf, retirePasswords } from './users';

const VIEW_WITHIN_MS = 60_000;
/** A proxy that has not asked for its lease for so long is down, and gets the users when it returns. */
const SILENT_MS_MAX = 10_000;
/** A connection that was being opened may still send the old secret. */
const LOGINS_END_MS = 1500;

export const CREDENTIAL_STEPS: StepHandlers<
  'restrict' | 'new-password' | 'offer-secret' | 'use-secret' | 'drop-secret'
> = {
  // A conversion is not undone, but it must not keep a creation from being rolled back.
  restrict: { run: (_, context) => restrict(context) },
  'new-password': { reversibility: 'final', run: ({ graceMs }, context) => replacePassword(graceMs, context) },
  'offer-secret': {
    async run(_, context) {
      // After an abandoned rotation, some nodes may still use the former secret.
      if (context.cluster.formerSecret !== undefined) await distribute(context);
      if (!context.cluster.nextSecret) context.save({ nextSecret: newSecret(), formerSecret: undefined });
      await distribute(context);
    },
    undo: (_, context) => withdraw('nextSecret', context),
  },
  'use-secret': {
    reversibility: 'final',
    async run(_, context) {
      const { nextSecret, secret } = context.cluster;
      if (nextSecret) context.save({ secret: nextSecret, nextSecret: undefined, formerSecret: secret });
      await distribute(context);
      await pause(context.platform.world.timers, LOGINS_END_MS, context.signal);
    },
  },
  'drop-secret': { reversibility: 'final', run: (_, context) => withdraw('formerSecret', context) },
};

/** Moves the password of the URL from `requirepass` into the view. It works at every moment in between. */
async function restrict(context: StepContext): Promise<void> {
  const { cluster, control, deployer, signal } = context;
  if (cluster.hasAdminUser) return;
  const proxies = nodesOf(cluster, 'proxy');
  const user = await findUser(control, APPLICATION_USER);
  // The agents change the proxies as this user, so it keeps all rights until then.
  if (user === null) await changeDefault([...firstRulesOf(cluster), '+@all'], context);
  await untilProxiesHaveUsers(context);
  await context.forAll(proxies, (node) => deployer.ensure({ ...context.cluster, hasAdminUser: true }, node, signal));
  // What an operator has taken from the user stays away.
  const limits = commandRulesOf('full', true).filter((rule) => rule !== '+@all');
  await changeDefault(limits, context);
  await untilProxiesHaveUsers(context);
  context.save({ hasAdminUser: true });
}

async function replacePassword(graceMs: number, context: StepContext): Promise<void> {
  const { plan, platform } = context;
  const { clock } = platform.world;
  if (context.cluster.passwordTask !== plan.id) context.save({ passwordTask: plan.id, nextPassword: newSecret() });
  const { formerPasswords = [], nextPassword: password } = context.cluster;
  if (password !== undefined) {
    const user = await findUser(context.control, APPLICATION_USER);
    const hash = hashOf(password);
    await changeDefault(user === null ? firstRulesOf({ ...context.cluster, password }) : [`#${hash}`], context);
    await untilProxiesHaveUsers(context);
    const ends = new Map(formerPasswords.map((former) => [former.hash, former.endsAtMs]));
    const ending = (user?.passwordHashes ?? [])
      .filter((each) => each !== hash)
      .map((each) => ({ hash: each, endsAtMs: Math.min(ends.get(each) ?? Infinity, clock.wallMs() + graceMs) }));
    context.save({ password, nextPassword: undefined, formerPasswords: ending, isUrlOff: user?.isEnabled === false });
  }
  await retirePasswords(platform, context.cluster, clock.wallMs());
  await untilProxiesHaveUsers(context);
}

function changeDefault(rules: readonly string[], context: StepContext): Promise<void> {
  return context.change('USER SET', APPLICATION_USER, ...rules);
}

/** A login would reach only one worker of a proxy, but the config servers list each. */
async function untilProxiesHaveUsers(context: StepContext): Promise<void> {
  const { clock } = context.platform.world;
  const sinceMs = clock.monotonicMs();
  // A new leader has heard from no proxy yet.
  const silentMsOf = ({ 'renewed-ms-ago': ms }: ProxyListRow): number => (ms < 0 ? clock.monotonicMs() - sinceMs : ms);
  const { version } = await context.control.view();
  await context.until(async () => {
    const rows = await context.control.read('PROXY LIST');
    const behind = rows.find((row) => row.version < version && silentMsOf(row) < SILENT_MS_MAX);
    return behind === undefined ? null : `proxy ${behind.id} does not have the users yet`;
  }, VIEW_WITHIN_MS);
}

async function withdraw(field: 'nextSecret' | 'formerSecret', context: StepContext): Promise<void> {
  if (context.cluster[field] === undefined) return;
  // Nobody has used the next secret, so a lost host may keep it, and need not hold up the rollback.
  const nodes = context.cluster.nodes.filter((node) => field === 'formerSecret' || !context.deployer.isLost(node));
  context.save({ [field]: '' });
  await distribute(context, nodes);
  context.save({ [field]: undefined });
}

/** Gives the nodes the secrets of the record. A lost host is an error, because its nodes would be shut out later. */
function distribute(context: StepContext, nodes = context.cluster.nodes): Promise<void> {
  const { cluster, control, deployer, signal } = context;
  return context.forAll(
    nodes.filter(({ kind }) => kind !== 'balancer'),
    async (node) => {
      await deployer.ensure(cluster, node, signal);
      // Of a config server, the agent changes only the file.
      if (node.kind === 'config')
        await control.ask(node, ['CONFIG', 'SET', ...Object.entries(loginDirectivesOf(cluster, 'config')).flat()]);
    },
  );
}
