/**
 * ClientLimits: applies the limits of users on their clients: how many may be connected, how fast they may send, and which are kept out.
 * Each proxy and data node counts by itself, as a broker of Kafka does.
 *
 * A client is checked at its login. It is checked again before a command if its user or its name has changed since, which also
 * covers a client that needs no login. A client that has been admitted stays, also if the limit of connections is lowered.
 */
import { decodeUtf8 } from '../../base';
import { hostIn, type CommandSpec } from '../../commands';
import { DELAY_MS_MAX, isFreeOfRate, Rate } from './rate';
import type { User } from './user';
import type { AclSession } from './users';

/** The ids of closed clients are kept until there are so many more than clients of the node. */
const SPARE_IDS = 1000;

/** What a node knows of the clients of one user. */
export class UserClients {
  /** Some of these clients may have left. */
  readonly ids = new Set<number>();
  readonly rate = new Rate();
  refusals = 0;
  delays = 0;

  constructor(readonly name: string) {}
}

/** A session keeps the result of its last check. */
export interface Admission {
  readonly user: User;
  readonly name: string;
  readonly clients: UserClients;
}

export class ClientLimits {
  /** By the name of the user. A data node may have two users with one name, which then share their counts. */
  private readonly byName = new Map<string, UserClients>();

  constructor(private readonly node: { readonly sessions: ReadonlyMap<number, AclSession> }) {}

  get all(): Iterable<UserClients> {
    return this.byName.values();
  }

  /** Drops the counts of users that are gone, or have no such limits any more. */
  keepOnly(isKept: (name: string) => boolean): void {
    for (const name of this.byName.keys()) if (!isKept(name)) this.byName.delete(name);
  }

  /** Returns the error reply if the client may not be one of this user, and else null. */
  admit(session: AclSession, user: User): string | null {
    if (!user.limitsClients) return null;
    const clients = this.of(user);
    const refusal = denialOf(session, user) ?? this.excessOf(session, user, clients);
    if (refusal === null) this.add(session, user);
    else clients.refusals++;
    return refusal;
  }

  /**
   * Must be called once for each command of a user whose `limitsClients` is true. Returns for how many ms the command must wait,
   * or the error reply. A client that may not stay is closed after that reply.
   */
  verdictOn(session: AclSession, spec: CommandSpec, nowMs: number): number | string {
    const { admission, user } = session;
    if (admission === null || admission.user !== user || admission.name !== session.name) {
      // The client may be about to log in as another user.
      if (!session.authenticated || spec.name === 'AUTH' || spec.name === 'HELLO') return 0;
      const refusal = this.admit(session, user);
      if (refusal === null) return this.verdictOn(session, spec, nowMs);
      session.closing = true;
      return refusal;
    }
    const { rate } = user.limits;
    // After a refused MULTI, its commands would run one by one.
    if (rate === Infinity || isFreeOfRate(spec) || spec.family === 'transactions') return 0;
    const { clients } = admission;
    const waitMs = clients.rate.waitMs(rate, nowMs);
    if (waitMs > DELAY_MS_MAX) {
      clients.refusals++;
      return overUserLimit('rate', user.name, `is ${rate}, and the command would wait for over ${DELAY_MS_MAX} ms`);
    }
    clients.rate.take(rate, nowMs);
    if (waitMs > 0) clients.delays++;
    return waitMs;
  }

  /** Must be called for each client when users have changed. Returns false if it is kept out from now on. */
  keeps(session: AclSession): boolean {
    const { authenticated, lastSpec, user } = session;
    // A client that has sent nothing yet may log in as another user.
    if (!user.limitsClients || !authenticated || lastSpec === null) return true;
    if (denialOf(session, user) !== null) return false;
    this.add(session, user);
    return true;
  }

  private of({ name }: User): UserClients {
    return this.byName.getOrInsertComputed(name, () => new UserClients(name));
  }

  private add(session: AclSession, user: User): void {
    const clients = this.of(user);
    if (clients.ids.size > 2 * this.node.sessions.size + SPARE_IDS) this.dropLeavers(user, clients);
    clients.ids.add(session.id);
    session.admission = { user, name: session.name, clients };
  }

  private excessOf({ id }: AclSession, user: User, clients: UserClients): string | null {
    const { connections } = user.limits;
    if (clients.ids.size < connections || clients.ids.has(id)) return null;
    this.dropLeavers(user, clients);
    return clients.ids.size < connections ? null : overUserLimit('connections', user.name, `is ${connections}`);
  }

  private dropLeavers(user: User, { ids }: UserClients): void {
    for (const id of ids) {
      const session = this.node.sessions.get(id);
      if (session?.user.name !== user.name || session.closing) ids.delete(id);
    }
  }
}

/** @param rest continues the sentence "the limit … of the user …" */
export function overUserLimit(limit: 'memory' | 'connections' | 'rate', user: string, rest: string): string {
  return `${limit === 'memory' ? 'OOM' : 'OVERLIMIT'} the limit '${limit}' of the user ${decodeUtf8(user)} ${rest}`;
}

function denialOf({ connection, name }: AclSession, user: User): string | null {
  const { deniedHosts, deniedNames } = user.limits;
  const host = deniedHosts.length === 0 ? '' : hostIn(connection.remoteAddress);
  const whom = deniedNames.includes(name) ? `named ${name}` : deniedHosts.includes(host) ? `from ${host}` : null;
  return whom && `NOPERM the user ${decodeUtf8(user.name)} keeps out the clients ${whom}`;
}
