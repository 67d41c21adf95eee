/**
 * AccessControl: authenticates clients, checks their commands, and records what it refuses for ACL LOG.
 *
 * The rules are read anew for each command, so a change of a user applies at once. A client without a password can
 * cause entries of the log. Therefore their number and length are limited, and a repeated refusal only raises a count.
 */
import { decodeUtf8, encodeUtf8, flatCopy, stringOfBytes } from '../../base';
import { replyName, type CallAccess, type CommandArguments, type CommandSpec, type Credentials } from '../../commands';
import type { Denial } from './selector';
import { hashOf, User } from './user';
import type { AclHost, AclSession } from './users';

/** A refusal is added to an equal one among so many of the newest, if that was this recent. */
const GROUPED_ENTRIES = 10;
const GROUPED_MS = 60_000;
const ENTRIES_MAX = 10_000;
const SHOWN_BYTES_MAX = 1024;
const DECODED_BYTES_MAX = 1024 * 1024;
/** This user is checked for an unknown name, so that the time of the reply does not show which users exist. */
const NO_USER = new User('');

interface Refusal {
  readonly reason: Denial['reason'] | 'auth';
  readonly context: 'toplevel' | 'multi' | 'lua';
  readonly object: string;
  readonly username: string;
}

export interface AccessLogEntry extends Refusal {
  readonly id: number;
  readonly count: number;
  readonly createdMs: number;
  readonly updatedMs: number;
  readonly clientInfo: string;
}

export class AccessControl implements CallAccess {
  /** The newest entry comes first. */
  readonly log: AccessLogEntry[] = [];
  private nextId = 0;
  private readonly logins = new WeakMap<AclSession, { readonly user: User; readonly hash: string }>();

  /** Whether the login hook of a gateway has decided before `authenticate` is called. */
  isDelegated = false;

  constructor(private readonly node: AclHost) {}

  get hasDefaultPassword(): boolean {
    const { users } = this.node;
    const { acceptsAnyPassword, name } = users.defaultUser;
    return this.isDelegated || !acceptsAnyPassword || users.adminUser !== null || users.getShared(name) !== undefined;
  }

  hasUser(name: string): boolean {
    return (this.node.users.get(name) ?? this.node.users.getShared(name)) !== undefined;
  }

  authenticate(
    session: AclSession & { admittedUser?: User | null },
    credentials: Credentials,
    command: string,
  ): boolean | string {
    const login = this.find(credentials, this.node.users.sharesAllPorts || session.isAtDirectPort === true);
    const isDecided = this.isDelegated && session.admittedUser !== undefined;
    // The Sentinel port shows only addresses. Clients may share a password for it that the hook does not know.
    const takesPassword = !isDecided || session.mode === 'sentinel';
    const user = (isDecided ? session.admittedUser : null) ?? (takesPassword ? login?.user : null);
    if (isDecided) session.admittedUser = null;
    if (user == null) {
      this.record(session, {
        reason: 'auth',
        context: contextOf(session),
        object: command,
        username: shortened(credentials.user),
      });
      return false;
    }
    const refusal = session.mode === 'sentinel' ? null : this.node.users.clientLimits.admit(session, user);
    if (refusal !== null) return refusal;
    session.user = user;
    if (login?.user === user) this.logins.set(session, login);
    return true;
  }

  /** The user that has this password, and its hash. */
  find(
    { user: name, password }: Credentials,
    seesShared = false,
  ): { readonly user: User; readonly hash: string } | null {
    const { users } = this.node;
    // `requirepass` is text, in which bytes that are not UTF-8 have been replaced.
    const asText = password.length <= DECODED_BYTES_MAX ? encodeUtf8(decodeUtf8(password)) : password;
    const hashes = (asText === password ? [password] : [password, asText]).map(hashOf);
    // Tools that know only `requirepass` give no name.
    const isAdmin = name === users.defaultUser.name && users.adminUser?.acceptsHash(hashes[0]) === true;
    const own = (isAdmin ? users.adminUser : users.get(name)) ?? NO_USER;
    const shared = (seesShared ? users.getShared(name) : null) ?? NO_USER;
    for (const user of own.acceptsAnyPassword ? [shared, own] : [own, shared]) {
      const hash = hashes.find((each) => user.acceptsHash(each));
      if (hash !== undefined) return { user, hash };
    }
    return null;
  }

  /** What CLIENT LIST adds for a client that has not logged in with the newest password of its user. */
  passwordFieldOf(session: AclSession): string {
    const login = this.logins.get(session);
    const newest = session.user.passwordHashes.at(-1);
    return login?.user === session.user && newest !== undefined && login.hash !== newest ? ' password=old' : '';
  }

  /** Why the client's user may not run a command, as the text after the error code; null if it may. */
  reasonAgainst(
    session: AclSession,
    spec: CommandSpec,
    args: CommandArguments,
    isInScript = false,
    user = session.user,
    prefix?: Uint8Array,
  ): string | null {
    const denial = user.isUnrestricted ? null : user.denialOf(spec, args, prefix);
    if (denial === null) return null;
    const { reason } = denial;
    const context = isInScript ? 'lua' : contextOf(session);
    this.node.statistics.denials[reason]++;
    this.record(session, { reason, context, object: objectOf(denial, spec, args), username: shortened(user.name) });
    return reason === 'command'
      ? decodeUtf8(explain(user, denial, spec, args))
      : `No permissions to access a ${reason}`;
  }

  private record(session: AclSession, refusal: Refusal): void {
    const { log, node } = this;
    const nowMs = Math.floor(node.world.clock.wallMs());
    const fields = Object.keys(refusal) as (keyof Refusal)[];
    const at = log
      .slice(0, GROUPED_ENTRIES)
      .findIndex(
        (entry) => nowMs - entry.updatedMs < GROUPED_MS && fields.every((name) => entry[name] === refusal[name]),
      );
    const entry = at >= 0 ? log.splice(at, 1)[0] : { ...refusal, id: this.nextId++, count: 0, createdMs: nowMs };
    log.unshift({ ...entry, count: entry.count + 1, updatedMs: nowMs, clientInfo: shortened(session.describe()) });
    log.length = Math.min(log.length, node.settings.values['acllog-max-len'], ENTRIES_MAX);
  }
}

/** The reply of ACL DRYRUN, with one character per byte. */
export function explain({ name }: User, denial: Denial, spec: CommandSpec, args: CommandArguments): string {
  const verb = denial.reason === 'command' ? 'run' : 'access';
  return `User ${name} has no permissions to ${verb} the '${objectOf(denial, spec, args)}' ${denial.reason}`;
}

function objectOf({ reason, at }: Denial, spec: CommandSpec, { buffer, starts, ends }: CommandArguments): string {
  return reason === 'command'
    ? replyName(spec)
    : stringOfBytes(buffer, starts[at], Math.min(ends[at], starts[at] + SHOWN_BYTES_MAX));
}

function contextOf({ transaction }: AclSession): Refusal['context'] {
  return transaction === null ? 'toplevel' : 'multi';
}

/** Returns a copy, because a part of a string keeps the whole string in memory. */
function shortened(text: string): string {
  return flatCopy(text.slice(0, SHOWN_BYTES_MAX));
}
