/**
 * Accounts: the users of the API, and their tokens. Every request shows a token; a password only buys one.
 *
 * There is no default password. While no account has the role admin, the file `setup-token` holds a secret with which the
 * first one can be created.
 *
 * For each request the router finds the account here, checks its role, and writes changes to the audit log (audit.ts)
 * before they run. Routes that need no token are guarded by attempts.ts instead. Of tokens and passwords, only hashes
 * are stored (secrets.ts).
 */
import { join } from 'node:path';
import { writeSettingsBytes } from '../../../base';
import { Problem } from '../../../operations';
import { shellWord } from '../../../parts/documents';
import type { Role } from '../api/route';
import type { Platform } from '../platform';
import { Table } from '../store';
import { hashOf, newSecret } from './secrets';

/** What an account may do with the keys and values of the clusters that it sees. */
export const KEY_RIGHTS = ['none', 'read', 'write'] as const;
export type KeyRight = (typeof KEY_RIGHTS)[number];

export interface Account {
  readonly name: string;
  readonly role: Role;
  /** The businesses that it sees. An empty list means all, and admins and auditors always have that. */
  readonly businesses: readonly string[];
  readonly keys?: KeyRight | undefined;
  /** '' if it has only tokens. */
  readonly passwordHash: string;
}

export interface Token {
  readonly id: string;
  readonly hash: string;
  readonly account: string;
  readonly label: string;
  readonly createdAtMs: number;
  readonly expiresAtMs: number;
}

export type NewToken = { token: string; id: string; expiresAtMs: number };

export const ACCOUNTS = new Table<Account>('accounts');
/** A token is stored under its hash. */
export const TOKENS = new Table<Token>('tokens');

const INCLUDED: Readonly<Record<Role, readonly Role[]>> = {
  viewer: ['viewer'],
  auditor: ['viewer', 'auditor'],
  operator: ['viewer', 'operator'],
  admin: ['viewer', 'auditor', 'operator', 'admin'],
};

export function hasRole({ role }: Account, needed: Role): boolean {
  return INCLUDED[role].includes(needed);
}

/** An admin could give itself any right. */
export function keyRightOf({ keys = 'none', role }: Account): KeyRight {
  return role === 'admin' ? 'write' : keys;
}

export class Accounts {
  private readonly setupPath: string;
  private setupHash: string | null = null;

  constructor(private readonly platform: Platform) {
    const { settings, store, world } = platform;
    this.setupPath = join(settings.dir, 'setup-token');
    world.files.remove(this.setupPath);
    if (store.all(ACCOUNTS).some(({ role }) => role === 'admin')) return;
    const token = newSecret();
    this.setupHash = hashOf(token);
    writeSettingsBytes(this.setupPath, Buffer.from(`${token}\n`));
    world.log('notice', `There is no account yet. Run 'slotcache setup <name> ${shellWord(this.setupPath)}'`);
  }

  get needsSetup(): boolean {
    return this.setupHash !== null;
  }

  /** @throws Problem unauthenticated */
  authenticate(token: string): Account {
    const { store, world } = this.platform;
    const found = store.get(TOKENS, hashOf(token));
    const account = found && store.get(ACCOUNTS, found.account);
    if (account !== undefined && found!.expiresAtMs > world.clock.wallMs()) return account;
    const message = token === '' ? 'a token is needed' : 'the token is unknown, revoked or expired';
    throw new Problem('unauthenticated', message, { hints: ['export CACHECTL_TOKEN=$(slotcache login <name>)'] });
  }

  /** @throws Problem unauthenticated */
  setUp(setupToken: string, account: Account): void {
    if (hashOf(setupToken) !== this.setupHash)
      throw new Problem('unauthenticated', 'this is not the setup token, or it was used already');
    this.platform.store.commit(ACCOUNTS.put(account.name, account));
    this.setupHash = null;
    this.platform.world.files.remove(this.setupPath);
  }

  /** The token itself is not stored, so it can be shown only now. */
  issue(account: string, label: string, lifeMs: number): NewToken {
    const { store, world } = this.platform;
    const token = newSecret();
    const hash = hashOf(token);
    const createdAtMs = world.clock.wallMs();
    const [id, expiresAtMs] = [hash.slice(0, 12), createdAtMs + lifeMs];
    const expired = store.all(TOKENS).filter((each) => each.expiresAtMs <= createdAtMs);
    store.commit(
      ...expired.map((each) => TOKENS.delete(each.hash)),
      TOKENS.put(hash, { id, hash, account, label, createdAtMs, expiresAtMs }),
    );
    return { token, id, expiresAtMs };
  }
}
