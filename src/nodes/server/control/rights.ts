/**
 * What a user of the cluster may do at a data node.
 *
 * Its rules were written for proxies, where even `+@all` cannot stop a data node, change its master, copy its data or read
 * its secrets. So here the commands that administer a node need one of the node's own users, and another port than a direct one.
 */
import { isTuning } from '../../../base';
import {
  argumentString,
  commands,
  FLAG_ADMIN,
  replyName,
  type CommandArguments,
  type CommandSpec,
} from '../../../commands';
import type { Users } from '../../../parts/acl';
import { scopeAt } from '../../../parts/settings';
import { MONITOR_CLIENT_NAME } from '../../../parts/views';
import { ClusterView } from '../../../slots';
import type { DataNode } from '../data-node';
import type { Session } from '../session';

const HARMLESS = /^(?:CLIENT (?:KILL|LIST|NO-EVICT)|MODULE LIST|MONITOR|SLOWLOG (?:GET|LEN))$/;
const ADMINISTERS = commands.all.map(
  ({ flags, name }) =>
    /^(?:SLOTCACHE(?! (?:CACHE|WHOLE)$)|MIGRATE)\b/.test(name) || ((flags & FLAG_ADMIN) !== 0 && !HARMLESS.test(name)),
);
const NAME_BYTES_MAX = 100;
const EVENTS = 'notify-keyspace-events';

export function shareUsers({ clusterClients, settings, users }: DataNode, view: ClusterView): void {
  users.sharesAllPorts = clusterClients !== null;
  // Only the view can say that `client-password` has not been replaced.
  users.share(view.users, view === ClusterView.empty ? '' : settings.values['client-password']);
}

export function isOfCluster(users: Users, { isAtDirectPort, user }: Session): boolean {
  return isAtDirectPort || users.isShared(user);
}

/** Whether it is an application that has come without a proxy: under the direct name, or as a client of Redis Cluster. */
export function isDirectClient({ clusterClients }: Pick<DataNode, 'clusterClients'>, session: Session): boolean {
  if (clusterClients === null) return session.isAtDirectPort;
  const { diverted, isApplication, isFromMaster, isReplica, name } = session;
  return isApplication && !isReplica && !isFromMaster && diverted === null && name !== MONITOR_CLIENT_NAME;
}

export function refusalForClusterUser(
  users: Users,
  session: Session,
  spec: CommandSpec,
  args: CommandArguments,
): string | null {
  if (!ADMINISTERS[spec.id] || !isOfCluster(users, session)) return null;
  const { isAtDirectPort, transaction } = session;
  if (spec.name === 'CONFIG GET' && namesNoSecret(args)) return null;
  if (spec.name === 'CONFIG SET' && isAtDirectPort && transaction === null && setsOnlyEvents(args)) return null;
  return `NOPERM a user of the cluster cannot run this '${replyName(spec)}' at a data node; use a proxy, or a verb of slotcache`;
}

/** Session stores and job queues set this when they start, so it does not count as administration. */
function setsOnlyEvents(args: CommandArguments): boolean {
  const isLikeName = args.argc === 4 && args.ends[2] - args.starts[2] === EVENTS.length;
  return isLikeName && argumentString(args, 2).toLowerCase() === EVENTS;
}

function namesNoSecret(args: CommandArguments): boolean {
  for (let at = 2; at < args.argc; at++) {
    if (args.ends[at] - args.starts[at] > NAME_BYTES_MAX) return false;
    const name = argumentString(args, at);
    const scope = scopeAt('server', name);
    // An unknown name finds nothing, unless it is a pattern.
    if (scope === null ? !/^[\w-]+$/.test(name) : !isTuning(scope)) return false;
  }
  return true;
}
