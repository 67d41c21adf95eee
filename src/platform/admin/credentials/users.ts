/**
 * The users of a cluster's proxies. The config servers store them; the admin keeps the URL in step with `default`.
 *
 * Each change goes to the config servers first and to the record second, and can be repeated after a crash in between.
 */
import { checkLockOut, listClients, Problem, readEntrances, type LockOutContext } from '../../../operations';
import { ADMIN_USER, commandRulesOf, User } from '../../../parts/acl';
import { encodeUtf8 } from '../../../base';
import { hashOf } from '../access/secrets';
import { Control } from '../clusters/control';
import { CLUSTERS, type ClusterRecord } from '../clusters/records';
import type { Platform } from '../platform';
import type { Copies } from '../recovery/copies';
import { startRounds } from '../rounds';
import type { StepContext } from '../tasks/steps/context';
import { clientsContextOf } from '../traffic/clients';
import { managedNodes } from '../traffic/nodes';
import { APPLICATION_USER } from './logins';
import type { Credentials } from './records';

const EXPIRE_EVERY_MS = 2000;

export async function findUser(control: Control, name: string): Promise<User | null> {
  const line = (await control.read('USER LIST')).find((each) => each.split(' ')[1] === name);
  return line === undefined ? null : User.parse(line);
}

export function lockOutContextOf({ world }: Platform, cluster: ClusterRecord): LockOutContext {
  const nodes = managedNodes(world.timers, cluster);
  return {
    control: nodes,
    clientsOf: (user) => listClients({ ...clientsContextOf(nodes), entrances: () => readEntrances(nodes) }, { user }),
    say: (line) => world.log('warning', `${cluster.spec.name}: ${line}`),
  };
}

/** The rules that `default` begins with if the config servers do not have it. */
export function firstRulesOf({ password }: Credentials): string[] {
  return ['on', `#${hashOf(password)}`, '~*', '&*', ...commandRulesOf('full', true)];
}

/** Until a cluster has its admin user, the admin logs in as `default`, which must therefore not change. @throws Problem refused */
export function requireAdminUser({ hasAdminUser, spec: { name } }: ClusterRecord): void {
  if (hasAdminUser) return;
  const hints = [`slotcache clusters rotate-secret ${name}`];
  throw new Problem('refused', `the admin has no user of its own in ${name} yet, and this could lock it out`, {
    hints,
  });
}

/** ACL SETUSER for all proxies. Resolves with the reply of the config servers. @throws Problem */
export async function setUser(
  platform: Platform,
  cluster: ClusterRecord,
  name: string,
  given: readonly string[],
): Promise<unknown> {
  if (name === ADMIN_USER) throw new Problem('refused', `${ADMIN_USER} belongs to the platform, and cannot be changed`);
  const control = new Control(platform.world.timers, cluster);
  const present = await findUser(control, name);
  const isOfUrl = name === APPLICATION_USER;
  if (isOfUrl) requireAdminUser(cluster);
  const rules = isOfUrl && present === null ? [...firstRulesOf(cluster), ...given] : given;
  const user = present ?? new User(name);
  const error = user.change(rules.map(encodeUtf8));
  if (error !== null) {
    // The audit log gets this text, and the rule may be a mistyped password.
    const number = 1 + given.findIndex((word) => `${error.rule} `.startsWith(`${encodeUtf8(word)} `));
    throw new Problem('refused', `rule number ${number}: ${error.reason ?? 'Unmatched parenthesis'}`);
  }
  const reply = await control.change('USER SET', name, ...rules);
  if (isOfUrl) updateRecord(platform, cluster, (current) => urlAfter(current, user, given));
  return reply;
}

/** Without an admin user, deleting `default` only brings back the password of the URL. @throws Problem refused */
export function requireDeletable({ hasAdminUser }: Credentials, name: string): void {
  if (hasAdminUser && (name === APPLICATION_USER || name === ADMIN_USER))
    throw new Problem('refused', `the user ${name} cannot be deleted`);
}

/** The URL keeps its password while that is valid, and otherwise gets the last one that the rules have added. */
function urlAfter(before: Credentials, user: User, rules: readonly string[]): Partial<Credentials> {
  const added = rules.filter((rule) => rule.startsWith('>')).map((rule) => rule.slice(1));
  const valid = [...added, before.password].filter((each) => user.passwordHashes.includes(hashOf(each)));
  const password = valid.at(-1) ?? before.password;
  const formerPasswords = (before.formerPasswords ?? []).filter(
    ({ hash }) =>
      user.passwordHashes.includes(hash) && !added.map(hashOf).includes(hash) && !rules.includes(`#${hash}`),
  );
  return { password, formerPasswords, isUrlOff: !user.accepts(encodeUtf8(password)) };
}

/**
 * Takes away the former passwords whose time ends by `untilMs`. Resolves with their number.
 * @param isForced at a time that the operator has chosen, the log only names the clients that still use them
 */
export async function retirePasswords(
  platform: Platform,
  cluster: ClusterRecord,
  untilMs: number,
  isForced = true,
): Promise<number> {
  const due = (cluster.formerPasswords ?? []).filter(({ endsAtMs }) => endsAtMs <= untilMs).map(({ hash }) => hash);
  if (due.length === 0) return 0;
  const control = new Control(platform.world.timers, cluster);
  // Removing a password that is not there is an error, so each is added first, in the same change.
  const rules = due.flatMap((hash) => [`#${hash}`, `!${hash}`]);
  await checkLockOut(lockOutContextOf(platform, cluster), APPLICATION_USER, rules, isForced);
  await control.change('USER SET', APPLICATION_USER, ...rules);
  updateRecord(platform, cluster, ({ formerPasswords = [] }) => ({
    formerPasswords: formerPasswords.filter(({ hash }) => !due.includes(hash)),
  }));
  platform.world.log('notice', `A former password of ${cluster.spec.name} has ended`);
  return due.length;
}

export function startPasswordExpiry(platform: Platform, copies: Pick<Copies, 'untilSettled'>): void {
  const { stopping, store, world } = platform;
  const expire = async ({ formerPasswords = [], spec: { name } }: ClusterRecord): Promise<void> => {
    if (formerPasswords.every(({ endsAtMs }) => endsAtMs > world.clock.wallMs())) return;
    await copies.untilSettled(name, stopping);
    const cluster = store.get(CLUSTERS, name);
    if (cluster !== undefined) await retirePasswords(platform, cluster, world.clock.wallMs());
  };
  startRounds(platform, EXPIRE_EVERY_MS, 'end a former password', async () => {
    await Promise.all(store.all(CLUSTERS).map(expire));
  });
}

/** The users for a backup, as lines of ACL LIST. Passwords that are about to end are left out. */
export async function usersOf(control: Control, cluster: Credentials): Promise<string[]> {
  const lines = await control.read('USER LIST');
  const head = `user ${APPLICATION_USER} `;
  const user = User.parse(lines.find((line) => line.startsWith(head)) ?? head + firstRulesOf(cluster).join(' '));
  for (const { hash } of cluster.formerPasswords ?? []) user.change([`!${hash}`]);
  return [String(user), ...lines.filter((line) => !line.startsWith(head))];
}

/** Gives a new cluster the users of a backup. Its own URL works too, with the rights that `default` had. */
export async function restoreUsers(
  context: Pick<StepContext, 'cluster' | 'platform'>,
  lines: readonly string[],
): Promise<void> {
  for (const [, name = '', ...rules] of lines.map((line) => line.split(' '))) {
    const { cluster, platform } = context;
    const isOfUrl = name === APPLICATION_USER;
    if (name === ADMIN_USER) continue;
    await setUser(platform, cluster, name, ['reset', ...(isOfUrl ? [`#${hashOf(cluster.password)}`] : []), ...rules]);
  }
}

/** The record may have been changed or deleted while the config servers were asked. */
function updateRecord(
  { store }: Platform,
  { createdAtMs, spec }: ClusterRecord,
  changeOf: (current: Credentials) => Partial<Credentials>,
): void {
  const current = store.get(CLUSTERS, spec.name);
  if (current?.createdAtMs === createdAtMs) store.commit(CLUSTERS.put(spec.name, { ...current, ...changeOf(current) }));
}
