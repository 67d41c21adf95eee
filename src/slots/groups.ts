/**
 * Groups and members of a cluster view, and the rules that each group and each member must satisfy by itself.
 *
 * A group has one master and any number of replicas, or is still empty. A member is a server at an
 * address. The address (`host:port`) is its name, and `node` says which cache-server must answer there. Rules that
 * concern several groups (a member in two of them, the owner of each slot) are checked by `ClusterView`.
 *
 * Each type has two forms: the *parts* (plain numbers and strings, as in JSON or as a caller writes
 * them), and the checked, frozen object with branded numbers. Only the functions here convert the
 * first into the second, so a `Group` never has to be checked again.
 */
import { CacheError } from '../base';

declare const brand: unique symbol;
/** The number of a group, 0 … {@link GROUP_ID_MAX}. */
export type GroupId = number & { readonly [brand]: 'GroupId' };
/** Counts the changes of a group's master. Each change adds one; a higher epoch outranks a lower one. */
export type Epoch = number & { readonly [brand]: 'Epoch' };

export type Role = 'master' | 'replica';

/**
 * The kind of servers in a group. `slotcache`: our data nodes, which follow the config servers (they have
 * leases and know their role). `redis`: any server with Redis' protocol, which receives its role by commands.
 */
export type Engine = 'slotcache' | 'redis';

/**
 * Whether commands may be sent to the master. `switching`: a planned change of master is in progress;
 * proxies hold back new commands and let those in flight finish. `failing-over`: the master is
 * considered lost, and so are the commands in flight to it.
 */
export type GroupState = 'serving' | 'switching' | 'failing-over';

/** What describes a member when it is added to a view. */
export interface MemberParts {
  /** Name or IP address. */
  readonly host: string;
  /** 1 … 65535. */
  readonly port: number;
  /** The location of the member, for reads from nearby replicas; '' if not set. */
  readonly zone: string;
  readonly role: Role;
  /**
   * The id of the cache-server that was accepted at this address. It is missing for stock servers, for cache-servers
   * that are too old to have one, and until the config servers have seen the server.
   */
  readonly node?: string | undefined;
  /**
   * Why clients without a proxy are not sent to this replica, in the words of CLUSTER SHARDS. This and the next field exist only
   * with `cluster-clients` or direct ports. @internal
   */
  readonly health?: 'loading' | 'fail' | undefined;
  /** The addresses that it announces to clients without a proxy, in the form of a URL's query. @internal */
  readonly announcement?: string | undefined;
}

/** A server of a group. */
export interface Member extends MemberParts {
  /** `host:port`; unique in a view. */
  readonly id: string;
}

export interface GroupParts {
  readonly id: number;
  readonly epoch: number;
  /** `redis` if missing. */
  readonly engine?: Engine;
  /** `serving` if missing. */
  readonly state?: GroupState;
  /** The run id of the master's process. When it changes, connections to that address lead to a former process. */
  readonly masterRunId?: string | undefined;
  readonly members: readonly MemberParts[];
}

/** A master with its replicas. */
export interface Group extends GroupParts {
  readonly id: GroupId;
  readonly epoch: Epoch;
  readonly engine: Engine;
  readonly state: GroupState;
  readonly members: readonly Member[];
  /** The member with the role `master`; null only if the group is empty. */
  readonly master: Member | null;
}

export const GROUP_ID_MAX = 9999;
export const GROUP_MEMBERS_MAX = 64;

const HOST_CHARS_MAX = 253;
const ZONE_CHARS_MAX = 64;

/** Throws a CacheError BAD_VIEW. */
export function refuse(message: string, cause?: unknown): never {
  throw new CacheError('BAD_VIEW', message, cause === undefined ? undefined : { cause });
}

/** Checks that `id` is a valid group number. @throws CacheError BAD_VIEW */
export function groupId(id: number): GroupId {
  if (!Number.isInteger(id) || id < 0 || id > GROUP_ID_MAX) {
    refuse(`a group is numbered 0 to ${GROUP_ID_MAX}, not ${id}`);
  }
  return id as GroupId;
}

/** Whether the text can be the id of a cluster or of a node. */
export function isIdentifier(text: string): boolean {
  return /^[A-Za-z0-9]{1,64}$/.test(text);
}

export function isHost(text: string): boolean {
  return /^[A-Za-z0-9._:%-]+$/.test(text) && text.length <= HOST_CHARS_MAX;
}

export function isZone(text: string): boolean {
  return /^[A-Za-z0-9._-]*$/.test(text) && text.length <= ZONE_CHARS_MAX;
}

/** Checks the values of one member. @throws CacheError BAD_VIEW */
function makeMember({ host, port, zone, role, node, health, announcement }: MemberParts): Member {
  if (!isHost(host)) {
    refuse(`${JSON.stringify(host)} is neither a host name nor an IP address`);
  }
  if (!Number.isInteger(port) || port < 1 || port > 65535) refuse(`a port is 1 to 65535, not ${port}`);
  if (!isZone(zone)) {
    refuse(`a zone is named with at most ${ZONE_CHARS_MAX} letters, digits, '.', '_' and '-'`);
  }
  if (role !== 'master' && role !== 'replica') refuse(`a role is master or replica, not ${String(role)}`);
  if (node !== undefined && !isIdentifier(node)) refuse('the id of a node has 1 to 64 letters and digits');
  return Object.freeze({
    id: `${host}:${port}`,
    host,
    port,
    zone,
    role,
    ...(node !== undefined && { node }),
    ...(health && { health }),
    ...(announcement && { announcement }),
  });
}

/** Checks the values of one group, its members, and that it has one master or is empty. @throws CacheError BAD_VIEW */
export function makeGroup({ id, epoch, engine = 'redis', state = 'serving', masterRunId, members }: GroupParts): Group {
  const checkedId = groupId(id);
  if (!Number.isSafeInteger(epoch) || epoch < 0) refuse(`group ${id} has the epoch ${epoch}`);
  if (engine !== 'slotcache' && engine !== 'redis') refuse(`an engine is slotcache or redis, not ${String(engine)}`);
  if (!isGroupState(state)) refuse(`a group is serving, switching or failing-over, not ${String(state)}`);
  if (members.length > GROUP_MEMBERS_MAX) refuse(`group ${id} has more than ${GROUP_MEMBERS_MAX} members`);
  const checked = members.map(makeMember);
  const masters = checked.filter((member) => member.role === 'master');
  if (masters.length > 1) refuse(`group ${id} has two masters, ${masters[0].id} and ${masters[1].id}`);
  if (masters.length === 0 && checked.length > 0) refuse(`group ${id} has members but no master`);
  if (state !== 'serving' && checked.length === 0) refuse(`group ${id} has no members, so it cannot be ${state}`);
  return Object.freeze({
    id: checkedId,
    epoch: epoch as Epoch,
    engine,
    state,
    ...(masterRunId && { masterRunId }),
    members: Object.freeze(checked),
    master: masters[0] ?? null,
  });
}

/** Whether the same cache-server is the master in both, but with another process. */
export function hasMasterRestarted(before: Group | null, now: Group | null): boolean {
  // A stock server serves before its new process is recorded, so its connections may be new ones already.
  if (!before?.masterRunId || !now?.masterRunId || now.engine === 'redis') return false;
  return before.master?.id === now.master?.id && before.masterRunId !== now.masterRunId;
}

/** A planned change is no failover. It raises the epoch by one when it begins, and lets commands in flight finish. */
export function mayHaveFailedOver(before: Group, now: Group | null): boolean {
  if (hasMasterRestarted(before, now)) return true;
  return now !== null && now.epoch > before.epoch + Number(now.state === 'switching');
}

function isGroupState(state: unknown): state is GroupState {
  return state === 'serving' || state === 'switching' || state === 'failing-over';
}
