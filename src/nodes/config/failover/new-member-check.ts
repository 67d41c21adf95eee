/**
 * NewMemberCheck: asks a server for its INFO before it becomes a member of a group.
 *
 * The leader asks once, on a separate connection. The check is necessary because a new replica loses its own data, and
 * because some servers cannot be members: a node of a Redis Cluster answers MOVED, and a server that is loading does
 * not know its data yet. A server that already replicates from the group's master has nothing to lose.
 *
 * A cache-server takes no role outside the cluster and group of its data. Here an operator moves it on purpose, so it is
 * told to forget them, after all checks.
 */
import { OFFSET_OF_NOTHING } from '../../../failover';
import { parseInfo } from '../../../parts/metrics';
import { isOutdatedVersion, TOO_OLD, type Engine } from '../../../slots';
import { askServer, type ServerAsker } from '../ask-server';
import { whyUnfitForClients } from '../state/cluster-clients';
import { STREAM_CHARS_MAX } from '../state/records';
import type { StateParts } from '../state/state-parts';

export type Finding =
  | { readonly isFit: true; readonly engine: Engine; readonly runId: string; readonly priorStream?: string }
  /** An operator can override UNSAFE, but not REFUSED. */
  | { readonly isFit: false; readonly code: 'REFUSED' | 'UNSAFE'; readonly message: string };

export interface NewMember {
  readonly host: string;
  readonly port: number;
  readonly group: number;
  /** The master of the group that it joins as a replica; null if it is to be the master. */
  readonly master: { readonly host: string; readonly port: number } | null;
  /** Its data may be overwritten, and it may be taken from another cluster. */
  readonly isForced: boolean;
}

type Info = ReadonlyMap<string, string>;

/** Checks a server, and frees it from its former cluster or group if it is fit. `done` is called once. */
export function checkNewMember(
  host: ServerAsker & { readonly state: StateParts },
  candidate: NewMember,
  done: (finding: Finding) => void,
): void {
  const refuse = (reason: string): void =>
    done({ isFit: false, code: 'REFUSED', message: `${candidate.host}:${candidate.port} ${reason}` });
  askServer(host, candidate, [['INFO']], (replies) => {
    if (typeof replies === 'string') return refuse(replies);
    const { state } = host;
    const info = parseInfo(typeof replies[0] === 'string' ? replies[0] : '');
    const finding = judge(info, candidate, state);
    const isOfOtherGroup = ![-1, candidate.group].includes(Number(info.get('slotcache_data_group') ?? -1));
    const isBound = isOfOtherGroup || isOfOtherCluster(info, state) || formerPlaceOf(info, candidate, state) !== null;
    if (!finding.isFit || !isBound) return done(finding);
    askServer(host, candidate, [['SLOTCACHE', 'FORGET']], (result) =>
      typeof result === 'string' ? refuse(result) : done(finding),
    );
  });
}

function isOfOtherCluster(info: Info, { clusterId }: StateParts): boolean {
  return !['', clusterId].includes(info.get('slotcache_cluster') ?? '');
}

/** The member of another group whose directory this server has; null if there is none. */
function formerPlaceOf(info: Info, { group }: NewMember, { view }: StateParts): string | null {
  const others = view.groups.flatMap(({ id, members }) => (id === group ? [] : members));
  return others.find(({ node }) => node !== undefined && node === info.get('slotcache_node'))?.id ?? null;
}

function judge(info: Info, candidate: NewMember, state: StateParts): Finding {
  const id = `${candidate.host}:${candidate.port}`;
  const unfit = (code: 'REFUSED' | 'UNSAFE', reason: string): Finding => ({
    isFit: false,
    code,
    message: `${id} ${reason}`,
  });
  const runId = info.get('run_id') ?? '';
  if (runId === '') return unfit('REFUSED', 'has no run id, so it cannot be a member');
  if (info.get('cluster_enabled') === '1' && !info.has('slotcache_managed'))
    return unfit('REFUSED', 'is a node of a Redis Cluster');
  if (info.has('slotcache_managed') && isOutdatedVersion(info.get('slotcache_version') ?? ''))
    return unfit('REFUSED', TOO_OLD);
  const lack = whyUnfitForClients(state.view, { capabilities: info.get('slotcache_capabilities')?.split(' ') });
  if (lack !== null) return unfit('REFUSED', lack);
  if (info.get('loading') === '1') return unfit('REFUSED', 'is loading its data; try again when it has');
  const { master, isForced } = candidate;
  const twin = [...state.members.values()].find((other) => other.runId === runId && other.id !== id);
  if (twin !== undefined) return unfit('REFUSED', `is the server that is a member as ${twin.id}`);
  if (isOfOtherCluster(info, state) && !isForced) {
    const remedy =
      "if that has lost its config servers, run 'slotcache configs recover'; else check its config-servers";
    return unfit('UNSAFE', `belongs to the cluster ${info.get('slotcache_cluster')}: ${remedy}; FORCE takes it anyway`);
  }
  const place = formerPlaceOf(info, candidate, state);
  if (place !== null && !isForced)
    return unfit('UNSAFE', `has the directory of the member ${place}; remove that first; FORCE does it anyway`);
  const isFollowing =
    info.get('role') === 'slave' &&
    info.get('master_host') === master?.host &&
    info.get('master_port') === String(master?.port);
  const hasData = [...info.keys()].some((name) => /^db[0-9]+$/.test(name));
  if (master !== null && hasData && !isFollowing && !isForced) {
    return unfit('UNSAFE', 'has data, which would be replaced by those of the master; FORCE does it anyway');
  }
  const engine = info.get('slotcache_managed') === '1' ? 'slotcache' : 'redis';
  const priorStream = (info.get('master_replid') ?? '').slice(0, STREAM_CHARS_MAX);
  const hasPast = hasData || Number(info.get('master_repl_offset')) > OFFSET_OF_NOTHING;
  const isInSync = isFollowing && info.get('master_link_status') === 'up';
  return { isFit: true, engine, runId, ...(master !== null && hasPast && !isInSync && { priorStream }) };
}
