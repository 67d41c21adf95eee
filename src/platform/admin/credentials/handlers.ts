/**
 * The handlers for the users, the password and the secret of a cluster.
 */
import { checkLockOut, Problem } from '../../../operations';
import type { Handlers } from '../api/routes';
import { Control } from '../clusters/control';
import { preview } from '../plans/handlers';
import type { Planner } from '../plans/planner';
import type { Platform } from '../platform';
import { APPLICATION_USER } from './logins';
import type { Credentials } from './records';
import { describeUser, rulesOf } from '../../../parts/acl';
import { passwordRotation, secretRotation } from './rotation';
import { findUser, lockOutContextOf, retirePasswords, setUser } from './users';

export type CredentialsDescription = ReturnType<typeof describeCredentials>;

export function credentialHandlers(platform: Platform, planner: Planner) {
  const { timers } = platform.world;
  return {
    'GET /clusters/{cluster}/credentials': (call) => describeCredentials(call.cluster(call.params.cluster)),
    async 'DELETE /clusters/{cluster}/former-passwords'(call) {
      return { count: await retirePasswords(platform, call.cluster(call.params.cluster), Infinity, call.input.force) };
    },
    async 'GET /clusters/{cluster}/users'(call) {
      const control = new Control(timers, call.cluster(call.params.cluster));
      return (await control.read('USER LIST')).map(describeUser);
    },
    async 'POST /clusters/{cluster}/users'({ input: { force, name, ...change }, params, ...call }) {
      const cluster = call.cluster(params.cluster);
      const isNew = name !== APPLICATION_USER && (await findUser(new Control(timers, cluster), name)) === null;
      if (isNew && (change.access === undefined || change.password === undefined))
        throw new Problem('invalid', 'a new user needs a level of access and a password');
      const rules = [...(isNew ? ['~*', '&*'] : []), ...rulesOf(change, true)];
      await checkLockOut(lockOutContextOf(platform, cluster), name, rules, force);
      await setUser(platform, cluster, name, rules);
      return { name };
    },
    async 'POST /plans/rotate-password'({ input: { graceMs, name }, ...call }) {
      const cluster = call.cluster(name);
      return preview(platform, await planner.rotate(cluster, passwordRotation(cluster, graceMs)));
    },
    async 'POST /plans/rotate-secret'(call) {
      const cluster = call.cluster(call.input.name);
      return preview(platform, await planner.rotate(cluster, await secretRotation(platform, cluster)));
    },
  } satisfies Partial<Handlers>;
}

function describeCredentials(cluster: Credentials) {
  const { formerPasswords = [], hasAdminUser = false, isUrlOff = false } = cluster;
  return {
    hasAdminUser,
    isUrlOff,
    formerPasswords: formerPasswords.map(({ endsAtMs }) => ({ endsAtMs })),
    hasTwoSecrets: (cluster.nextSecret ?? cluster.formerSecret) !== undefined,
  };
}
