/**
 * The operations for logging in, and for accounts and tokens.
 */
import * as v from 'valibot';
import { fields, NAME, wholeNumber } from '../api/inputs';
import { operation, ROLES, type AnyOperation, type Call, type Role } from '../api/operation';
import type { Platform } from '../platform';
import { notFound, Problem } from '../problem';
import type { Change, Store } from '../store';
import { ACCOUNTS, hasRole, TOKENS, type Account, type Accounts, type Token } from './accounts';
import { hashPassword, matchesPassword } from './secrets';

const HOUR_MS = 3_600_000;
const LOGIN_MS = 12 * HOUR_MS;
const ANY_PASSWORD = v.pipe(v.string(), v.maxLength(1024));
const PASSWORD = v.pipe(ANY_PASSWORD, v.minLength(10, 'must have at least 10 characters'));

export interface AccountDescription extends Omit<Account, 'passwordHash'> {
  readonly hasPassword: boolean;
}

/** The account that has sent a request, with all roles that its role includes. */
export interface Identity extends AccountDescription {
  readonly roles: readonly Role[];
}

export function loginOperations({ store }: Platform, accounts: Accounts): AnyOperation[] {
  return [
    operation({ route: 'GET /setup', role: 'anyone', run: () => ({ isNeeded: accounts.needsSetup }) }),
    operation({
      route: 'GET /me',
      role: 'viewer',
      run({ by }): Identity {
        const account = store.get(ACCOUNTS, by) ?? notFound('account', by);
        return { ...describeAccount(account), roles: ROLES.filter((role) => hasRole(account, role)) };
      },
    }),
    operation({
      route: 'POST /setup',
      role: 'anyone',
      input: fields({ token: v.string(), name: NAME, password: PASSWORD }),
      async run({ input: { name, password, token } }) {
        accounts.setUp(token, { name, role: 'admin', businesses: [], passwordHash: await hashPassword(password) });
        return accounts.issue(name, 'login', LOGIN_MS);
      },
    }),
    operation({
      route: 'POST /login',
      role: 'anyone',
      input: fields({ name: NAME, password: ANY_PASSWORD }),
      async run({ input: { name, password } }) {
        const account = store.get(ACCOUNTS, name);
        // The account may be changed while the password is hashed.
        if (!(await matchesPassword(password, account?.passwordHash ?? '')) || store.get(ACCOUNTS, name) !== account)
          throw new Problem('unauthenticated', 'wrong name or password');
        return accounts.issue(name, 'login', LOGIN_MS);
      },
    }),
  ];
}

export function accountOperations({ store }: Platform): AnyOperation[] {
  const accountOf = (name: string): Account => store.get(ACCOUNTS, name) ?? notFound('account', name);
  return [
    operation({ route: 'GET /accounts', role: 'auditor', run: () => store.all(ACCOUNTS).map(describeAccount) }),
    operation({
      route: 'PUT /accounts/{name}',
      role: 'admin',
      input: fields({ role: v.picklist(ROLES), businesses: v.optional(v.array(NAME), []) }),
      run({ input, params: { name } }) {
        if (!v.is(NAME, name)) throw new Problem('invalid', 'a name has only small letters, digits and hyphens');
        if (input.businesses.length > 0 && (input.role === 'admin' || input.role === 'auditor'))
          throw new Problem('invalid', `the role ${input.role} is for all businesses`);
        if (input.role !== 'admin') keepAnAdmin(store, name);
        const account = { name, passwordHash: '', ...store.get(ACCOUNTS, name), ...input };
        store.commit(ACCOUNTS.put(name, account));
        return describeAccount(account);
      },
    }),
    operation({
      route: 'PUT /accounts/{name}/password',
      role: 'viewer',
      input: fields({ password: PASSWORD }),
      async run(call) {
        const { name } = call.params;
        requireOwner(store, call, name);
        const passwordHash = await hashPassword(call.input.password);
        const account = { ...accountOf(name), passwordHash };
        const logouts = revoke(store, (token) => token.account === name && token.label === 'login');
        store.commit(ACCOUNTS.put(name, account), ...logouts);
        return describeAccount(account);
      },
    }),
    operation({
      route: 'DELETE /accounts/{name}',
      role: 'admin',
      run({ params: { name } }) {
        const account = accountOf(name);
        keepAnAdmin(store, name);
        store.commit(ACCOUNTS.delete(name), ...revoke(store, (token) => token.account === name));
        return describeAccount(account);
      },
    }),
  ];
}

export function tokenOperations({ store }: Platform, accounts: Accounts): AnyOperation[] {
  const tokensOf = (call: Call<unknown>): Token[] =>
    store.all(TOKENS).filter(({ account }) => account === call.by || isAdmin(store, call));
  return [
    operation({
      route: 'GET /tokens',
      role: 'viewer',
      run: (call) =>
        tokensOf(call).map(({ account, createdAtMs, expiresAtMs, id, label }) => ({
          id,
          account,
          label,
          createdAtMs,
          expiresAtMs,
        })),
    }),
    operation({
      route: 'POST /tokens',
      role: 'viewer',
      input: fields({ label: NAME, account: v.optional(NAME), days: v.optional(wholeNumber(1, 3650), 90) }),
      run(call) {
        const { account = call.by, days, label } = call.input;
        requireOwner(store, call, account);
        if (store.get(ACCOUNTS, account) === undefined) notFound('account', account);
        return accounts.issue(account, label, days * 24 * HOUR_MS);
      },
    }),
    operation({
      route: 'DELETE /tokens/{id}',
      role: 'viewer',
      run(call) {
        const { hash, id } =
          tokensOf(call).find(({ id }) => id === call.params.id) ?? notFound('token', call.params.id);
        store.commit(TOKENS.delete(hash));
        return { id };
      },
    }),
  ];
}

function describeAccount({ businesses, name, passwordHash, role }: Account): AccountDescription {
  return { name, role, businesses, hasPassword: passwordHash !== '' };
}

function isAdmin(store: Store, { by }: Call<unknown>): boolean {
  return store.get(ACCOUNTS, by)?.role === 'admin';
}

function requireOwner(store: Store, call: Call<unknown>, name: string): void {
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
