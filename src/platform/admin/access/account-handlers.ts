import * as v from 'valibot';
import { DAY_MS, HOUR_MS } from '../../../base';
import { notFound, Problem } from '../../../operations';
import { NAME } from '../api/inputs';
import { ROLES, type Requester, type Role } from '../api/route';
import type { Handlers } from '../api/routes';
import type { Platform } from '../platform';
import type { Change, Store } from '../store';
import {
  ACCOUNTS,
  hasRole,
  keyRightOf,
  TOKENS,
  type Account,
  type Accounts,
  type KeyRight,
  type Token,
} from './accounts';
import { Attempts } from './attempts';
import { hashPassword, matchesPassword } from './secrets';

const LOGIN_MS = 12 * HOUR_MS;

export interface AccountDescription extends Omit<Account, 'passwordHash'> {
  readonly keys: KeyRight;
  readonly hasPassword: boolean;
}

/** The account that has sent a request, with all roles that its role includes. */
export interface Identity extends AccountDescription {
  readonly roles: readonly Role[];
}

export function loginHandlers({ store }: Platform, accounts: Accounts) {
  return {
    'GET /setup': () => ({ isNeeded: accounts.needsSetup }),
    'GET /me'({ by }): Identity {
      const account = store.get(ACCOUNTS, by) ?? notFound('account', by);
      return { ...describeAccount(account), roles: ROLES.filter((role) => hasRole(account, role)) };
    },
    async 'POST /setup'({ input: { name, password, token } }) {
      accounts.setUp(token, { name, role: 'admin', businesses: [], passwordHash: await hashPassword(password) });
      return accounts.issue(name, 'login', LOGIN_MS);
    },
    async 'POST /login'({ input: { name, password } }) {
      const account = store.get(ACCOUNTS, name);
      // The account may be changed while the password is hashed.
      if (!(await matchesPassword(password, account?.passwordHash ?? '')) || store.get(ACCOUNTS, name) !== account)
        throw new Problem('unauthenticated', 'wrong name or password');
      return accounts.issue(name, 'login', LOGIN_MS);
    },
  } satisfies Partial<Handlers>;
}

export function accountHandlers({ store, world }: Platform) {
  const attempts = new Attempts(world.clock);
  const accountOf = (name: string): Account => store.get(ACCOUNTS, name) ?? notFound('account', name);
  return {
    'GET /accounts': () => store.all(ACCOUNTS).map(describeAccount),
    'PUT /accounts/{name}'({ input, params: { name } }) {
      if (!v.is(NAME, name)) throw new Problem('invalid', 'a name has only small letters, digits and hyphens');
      if (input.businesses.length > 0 && (input.role === 'admin' || input.role === 'auditor'))
        throw new Problem('invalid', `the role ${input.role} is for all businesses`);
      if (input.role !== 'admin') keepAnAdmin(store, name);
      const account = { name, passwordHash: '', ...store.get(ACCOUNTS, name), ...input };
      store.commit(ACCOUNTS.put(name, account));
      return describeAccount(account);
    },
    async 'PUT /accounts/{name}/password'(call) {
      const { name } = call.params;
      requireOwner(store, call, name);
      const before = accountOf(name);
      const isOwn = name === call.by;
      if (isOwn) await requirePassword(attempts, before, call.input.oldPassword);
      const account = { ...before, passwordHash: await hashPassword(call.input.password) };
      // Otherwise the holder of the old password could undo a reset that came during the hashing.
      if (accountOf(name) !== before) throw new Problem('conflict', `${name} was changed meanwhile`);
      const logouts = revoke(store, (token) => token.account === name && (!isOwn || token.label === 'login'));
      store.commit(ACCOUNTS.put(name, account), ...logouts);
      return describeAccount(account);
    },
    'DELETE /accounts/{name}'({ params: { name } }) {
      const account = accountOf(name);
      keepAnAdmin(store, name);
      store.commit(ACCOUNTS.delete(name), ...revoke(store, (token) => token.account === name));
      return describeAccount(account);
    },
  } satisfies Partial<Handlers>;
}

export function tokenHandlers({ store }: Platform, accounts: Accounts) {
  const tokensOf = (call: Requester): Token[] =>
    store.all(TOKENS).filter(({ account }) => account === call.by || isAdmin(store, call));
  return {
    'GET /tokens': (call) => tokensOf(call).map(({ hash: _hash, ...token }) => token),
    'POST /tokens'(call) {
      const { account = call.by, days, label } = call.input;
      requireOwner(store, call, account);
      if (store.get(ACCOUNTS, account) === undefined) notFound('account', account);
      return accounts.issue(account, label, days * DAY_MS);
    },
    'DELETE /tokens/{id}'(call) {
      const { hash, id } = tokensOf(call).find(({ id }) => id === call.params.id) ?? notFound('token', call.params.id);
      store.commit(TOKENS.delete(hash));
      return { id };
    },
  } satisfies Partial<Handlers>;
}

function describeAccount(account: Account): AccountDescription {
  const { businesses, name, passwordHash, role } = account;
  return { name, role, businesses, keys: keyRightOf(account), hasPassword: passwordHash !== '' };
}

/** A stolen token must not be enough to take over the account, or to guess its password. */
async function requirePassword(attempts: Attempts, { name, passwordHash }: Account, given: string): Promise<void> {
  if (passwordHash === '') return;
  const succeeded = attempts.begin(name);
  if (await matchesPassword(given, passwordHash)) return succeeded();
  const reason = given === '' ? 'changing your own password needs the old one' : 'the old password is wrong';
  throw new Problem('forbidden', reason, { hints: ['another account with the role admin can reset it'] });
}

function isAdmin(store: Store, { by }: Requester): boolean {
  return store.get(ACCOUNTS, by)?.role === 'admin';
}

function requireOwner(store: Store, call: Requester, name: string): void {
  if (name !== call.by && !isAdmin(store, call)) throw new Problem('forbidden', 'another account needs the role admin');
}

function keepAnAdmin(store: Store, without: string): void {
  if (!store.all(ACCOUNTS).some(({ name, role }) => role === 'admin' && name !== without))
    throw new Problem('refused', `${without} is the last account with the role admin`);
}

function revoke(store: Store, matches: (token: Token) => boolean): Change[] {
  return store
    .all(TOKENS)
    .filter(matches)
    .map(({ hash }) => TOKENS.delete(hash));
}
