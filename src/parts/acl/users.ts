/**
 * Users: the users of a node, where they are stored, and what a change means for connected clients.
 *
 * `requirepass` sets the password of the user `default`, unless a `user` line or the ACL file defines that user. As in
 * Redis, users are neither replicated nor stored with the data.
 *
 * With `admin-user`, it sets the password of ADMIN_USER instead. No user of the cluster replaces that one, and `default`
 * is off until the cluster defines it. So the operator of a proxy keeps all rights, whatever happens to other users.
 *
 * A data node with cluster clients or a direct port keeps the users of the cluster apart, as *shared* users. They replace none of its own, with
 * which the daemons log in, so `default` can be both. The password then decides.
 */
import { resolve } from 'node:path';
import {
  CacheError,
  encodeUtf8,
  NameMap,
  NameSet,
  readSettingsBytes,
  type Settings,
  sum,
  systemReason,
  writeSettingsBytes,
  type Setting,
  type World,
} from '../../base';
import { closeClient, type CallSession, type CommandCall, type CommandSpec } from '../../commands';
import type { AccessControl } from './access-control';
import { parseAclFile } from './acl-file';
import { ClientLimits, type Admission } from './client-limits';
import { heapBytesOf, usersBytesMax, weightOf } from './room';
import type { Denial } from './selector';
import { ACCESS_SETTINGS } from './settings';
import { User } from './user';

export const ADMIN_USER = 'slotcache-admin';
const DEFAULT = 'default';

export class Users {
  readonly defaultUser: User;
  adminUser: User | null = null;
  private byName = new NameMap<string, User>();
  /** What the rules of all users take of the heap, by `heapBytesOf`. */
  private heapBytes = 0;
  private adoptedNames = new NameSet();
  private hidden: readonly User[] = [];
  private shared = new NameMap<string, User>();
  /** Whether shared users may log in at all ports, and not only at the direct ones. */
  sharesAllPorts = false;
  /** It grows with each change of a user. */
  revision = 0;
  /** It is called after each change of a user. */
  onChange: () => void = () => undefined;
  readonly clientLimits: ClientLimits;

  constructor(private readonly node: AclHost) {
    const { settings } = node;
    this.clientLimits = new ClientLimits(node);
    this.defaultUser = this.userOfRequirepass();
    this.byName.set(DEFAULT, this.defaultUser);
    this.heapBytes = weightOf(this.defaultUser);
    for (const [name, ...rules] of settings.values['user']) {
      // The line was checked without `acl-pubsub-default`. If it fails now, the user stays off.
      if (this.change(name, ['reset', ...rules]) !== null) this.change(name, ['reset']);
    }
    const setPassword = (): void => this.applyPasswords();
    settings.onChange('requirepass', setPassword);
    settings.onChange('requirepass-alternate', setPassword);
    // Also for an unchanged value, because ACL SETUSER may have set other passwords.
    settings.judgeTogether(['requirepass'], () => setPassword);
    if (node.hasAdminUser) this.applyPasswords();
  }

  /** Gives `requirepass` to the user that it is for. */
  applyPasswords(): void {
    if (!this.node.hasAdminUser) return void this.change(DEFAULT, this.passwordRules);
    this.change(ADMIN_USER, [
      'reset',
      'on',
      '~*',
      '&*',
      '+@all',
      ...this.passwordRules.filter((rule) => rule !== 'nopass'),
    ]);
    this.adminUser = this.byName.get(ADMIN_USER)!;
    this.adoptedNames.delete(ADMIN_USER);
    this.hidden = this.hidden.map((user) => (user.name === DEFAULT ? new User(DEFAULT) : user));
    if (!this.adoptedNames.has(DEFAULT)) this.change(DEFAULT, ['reset']);
  }

  /** Whether a new client must authenticate. */
  get requiresPassword(): boolean {
    return !this.defaultUser.acceptsAnyPassword || !this.defaultUser.isEnabled;
  }

  get all(): User[] {
    return [...this.byName.keys()].sort().map((name) => this.byName.get(name)!);
  }

  get(name: string): User | undefined {
    return this.byName.get(name);
  }

  /** Whether there is room for the rules in these bytes of a command. */
  hasRoomFor(rules: Uint8Array, wordCount: number): boolean {
    return this.heapBytes + heapBytesOf(rules, wordCount) <= usersBytesMax();
  }

  /** Creates or changes a user. */
  change(name: string, rules: readonly string[], caller: AclSession | null = null): ReturnType<User['change']> {
    const user = this.byName.get(name) ?? new User(name, this.hasAllChannels);
    const bytesBefore = weightOf(this.byName.get(name));
    const error = user.change(rules, this.hasAllChannels);
    if (error !== null) return error;
    this.byName.set(name, user);
    this.heapBytes += weightOf(user) - bytesBefore;
    this.reviewSessions(caller);
    return null;
  }

  /** Returns how many of these users existed. */
  delete(names: Iterable<string>, caller: AclSession): number {
    const { size } = this.byName;
    // On Node 26, a lookup in a Map copies its key into the old generation of the heap, even if it finds nothing (measured).
    const lengths = new Set(Array.from(this.byName.keys(), (name) => name.length));
    for (const name of names) {
      if (!lengths.has(name.length)) continue;
      this.heapBytes -= weightOf(this.byName.get(name));
      this.byName.delete(name);
    }
    this.reviewSessions(caller);
    return size - this.byName.size;
  }

  /**
   * Takes the users of the cluster, as lines of ACL LIST. They hide the node's own users of the same names.
   * @param isFirst clients that came before did not need the cluster's password, and must authenticate now
   */
  adopt(lines: readonly string[], isFirst: boolean): void {
    const adopted = lines.map((line) => User.parse(line)).filter(({ name }) => name !== this.adminUser?.name);
    const own = [
      ...this.all.filter(({ name }) => !this.adoptedNames.has(name)).map((user) => User.parse(String(user))),
      ...this.hidden,
    ];
    this.adoptedNames = new NameSet(adopted.map(({ name }) => name));
    this.hidden = own.filter(({ name }) => this.adoptedNames.has(name));
    for (const session of this.node.sessions.values())
      if (isFirst && this.adoptedNames.has(session.user.name)) session.setAuthenticated(false);
    this.replace([...own, ...adopted], null);
  }

  /**
   * Takes the users of the cluster as shared users.
   * @param password that of `default` if the lines lack that user; '' for none
   */
  share(lines: readonly string[], password: string): void {
    const given = lines.map((line) => User.parse(line));
    if (password !== '' && !given.some(({ name }) => name === DEFAULT)) {
      given.push(User.unrestricted(DEFAULT));
      given.at(-1)!.change([`>${encodeUtf8(password)}`]);
    }
    // A proxy guards a `default` without a password by its protected mode. Here it would defeat `requirepass`.
    const users = given.filter(({ acceptsAnyPassword, name }) => name !== DEFAULT || !acceptsAnyPassword);
    this.shared = new NameMap(
      users.map((user) => [user.name, Object.assign(this.shared.get(user.name) ?? user, user)] as const),
    );
    this.reviewSessions(null);
  }

  getShared(name: string): User | undefined {
    return this.shared.get(name);
  }

  isShared(user: User): boolean {
    return this.shared.get(user.name) === user;
  }

  // ── files ────────────────────────────────────────────────────────────────────────────────────────────────────

  get hasFile(): boolean {
    return this.node.settings.values['aclfile'] !== '';
  }

  /** @throws CacheError BAD_SETTING */
  loadAtStart(): void {
    if (!this.hasFile) return;
    const hasLines = this.node.settings.values['user'].length > 0;
    const error = hasLines
      ? 'users are defined both by `user` lines and by `aclfile`; use only one of them'
      : this.load(null);
    if (error !== null) throw new CacheError('BAD_SETTING', error);
  }

  /** Replaces all users by those of the file. Returns the errors if it has any; then nothing is changed. */
  load(caller: AclSession | null): string | null {
    let loaded;
    try {
      const warn = (text: string): void => this.node.world.log('warning', text);
      loaded = parseAclFile(readSettingsBytes(this.path), this.path, this.hasAllChannels, warn);
    } catch (error) {
      return `Error loading ACLs, opening file '${this.path}': ${systemReason(error)}`;
    }
    if (typeof loaded === 'string') return loaded;
    this.replace([this.userOfRequirepass(), ...loaded], caller);
    return null;
  }

  private replace(all: readonly User[], caller: AclSession | null): void {
    // The objects of existing users stay, so that their clients stay connected.
    const users = all.map((user) => Object.assign(this.byName.get(user.name) ?? user, user));
    this.byName = new NameMap(users.map((user) => [user.name, user] as const));
    this.heapBytes = sum([...this.byName.values()], weightOf);
    this.reviewSessions(caller);
  }

  /** Returns why it has failed, or null. */
  save(): string | null {
    try {
      writeSettingsBytes(this.path, Buffer.from(`${this.all.join('\n')}\n`, 'latin1'));
      return null;
    } catch (error) {
      return systemReason(error);
    }
  }

  /** Must be called before CONFIG REWRITE. */
  updateSettings(): void {
    const implied = String(this.userOfRequirepass());
    const lines = this.hasFile ? [] : this.all.map(String).filter((line) => line !== implied);
    this.node.settings.replace(
      'user',
      lines.map((line) => line.split(' ').slice(1)),
    );
  }

  private get path(): string {
    const { values } = this.node.settings;
    return resolve(values['dir'], values['aclfile']);
  }

  private get hasAllChannels(): boolean {
    return this.node.settings.values['acl-pubsub-default'] === 'allchannels';
  }

  private get passwordRules(): string[] {
    const { requirepass, 'requirepass-alternate': alternate } = this.node.settings.values;
    if (requirepass === '') return ['nopass'];
    // The last password counts as the newest.
    return ['resetpass', ...[alternate, requirepass].filter(Boolean).map((password) => `>${encodeUtf8(password)}`)];
  }

  private userOfRequirepass(): User {
    const user = User.unrestricted(DEFAULT);
    user.change(this.passwordRules);
    return user;
  }

  /** Closes the clients whose user is gone or keeps them out, or who have a subscription that is no longer allowed. */
  private reviewSessions(caller: AclSession | null): void {
    this.revision++;
    this.clientLimits.keepOnly((name) => [this.get(name), this.getShared(name)].some((user) => user?.limitsClients));
    for (const session of this.node.sessions.values()) {
      const { subscriptions, user } = session;
      session.blocked?.checkRules?.();
      if (!this.requiresPassword && !this.node.access.isDelegated) session.setAuthenticated(true);
      const mayListen =
        subscriptions === null ||
        user.isUnrestricted ||
        (['channel', 'pattern', 'shard'] as const).every((kind) =>
          [...subscriptions[kind]].every((name) => user.maySubscribe(name, kind === 'pattern')),
        );
      const hasUser = this.byName.get(user.name) === user || this.isShared(user) || user instanceof Guest;
      if (!mayListen || !hasUser || !this.clientLimits.keeps(session)) closeClient(session, caller);
    }
    this.onChange();
  }
}

/** A user that the login hook of a gateway has made for one connection. It is in no list. */
export class Guest extends User {}

export interface AclSession extends CallSession {
  user: User;
  admission: Admission | null;
  readonly lastSpec: CommandSpec | null;
  readonly transaction: object | null;
  readonly isAtDirectPort?: boolean;
  /** A command that waits at another server, which does not know the rules. */
  readonly blocked?: { checkRules?(): void } | null;
  readonly subscriptions: Readonly<Record<'channel' | 'pattern' | 'shard', ReadonlySet<string>>> | null;
}

/** What users and their checks need of a node and of its clients. */
export interface AclHost {
  readonly world: World;
  readonly settings: Settings<
    typeof ACCESS_SETTINGS & Record<'requirepass' | 'requirepass-alternate' | 'dir', Setting<string>>
  >;
  readonly hasAdminUser?: boolean;
  /** The data nodes do not know the users of a proxy, so those can have no rule for their keys. */
  readonly isProxy?: boolean;
  readonly sessions: ReadonlyMap<number, AclSession>;
  readonly statistics: { readonly denials: Record<Denial['reason'], number> };
  readonly users: Users;
  readonly access: AccessControl;
}

export type AclHandler = (call: CommandCall & { readonly node: AclHost; readonly session: AclSession }) => void;
