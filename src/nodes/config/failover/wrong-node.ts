/**
 * Decides whether the process that answers at a member's address is a wrong node.
 *
 * Addresses are reused and names resolve late, so any server may answer there. As a replica it would lose its own data,
 * and as a master it would replace those of the group. A cache-server says to which cluster and group its data belong.
 * A stock server shows it only by its replication stream, and not at all after it has loaded an append-only file.
 * A node that belongs to nobody may take any role, and so may one with the disk of another member of the same group.
 */
import { isComplete, isRecorded, OFFSET_OF_NOTHING, positionOf, type MemberReport } from '../../../failover';
import { TOO_OLD, type Group } from '../../../slots';
import type { IndexedMember } from '../leases/member-index';
import { whyUnfitForClients } from '../state/cluster-clients';
import type { ConfigState } from '../state/state';
import type { NodeInfo } from './info-reader';

/** What a config server has found at the address of a member. */
export interface FoundNode {
  readonly info: NodeInfo;
  /** The other member that this process is taken for; null if there is none. */
  readonly twin: string | null;
  /** The last report of the process that was at this address before; null if none was seen. */
  readonly predecessor: MemberReport | null;
  /** The replication stream of the process at the address of the group's master, if one has answered. */
  readonly masterStream?: string | undefined;
  /** The last report from this address that was taken for the member's. */
  readonly accepted?: MemberReport | null;
}

/** Returns a sentence that says why the node is not that member; null if it may be. */
export function whyWrong(state: ConfigState, member: IndexedMember, found: FoundNode): string | null {
  const reason = reasonOf(state, member, found);
  return reason === null ? null : `The server at ${member.id} ${reason}.`;
}

function reasonOf(state: ConfigState, member: IndexedMember, found: FoundNode): string | null {
  const { group } = member;
  const { cluster, dataGroup, duty, node, report } = found.info;
  if (cluster !== '' && cluster !== state.clusterId) return `belongs to another cluster, ${cluster}`;
  if (found.info.isOutdated) return TOO_OLD;
  if ((report.hasKeys || report.isLoading) && dataGroup >= 0 && dataGroup !== group.id)
    return `has the data of group ${dataGroup}, not of group ${group.id}`;
  const lack = whyUnfitForClients(state.view, found.info);
  if (lack !== null) return lack;
  if (found.twin !== null) return `also answers as the member ${found.twin}`;
  const hasNode = ({ members }: Group): boolean => members.some((each) => each.node === node);
  const home = node === '' || hasNode(group) ? undefined : state.view.groups.find(hasNode);
  if (home !== undefined) return `is a node of group ${home.id}, not of group ${group.id}`;
  if (state.members.get(member.id)?.runId === report.runId) return null;
  if (group.engine === 'redis') return foreignDataOf(state, member, found);
  return duty === '' ? 'is not a cache-server that follows config servers' : null;
}

function foreignDataOf(state: ConfigState, { id, group }: IndexedMember, found: FoundNode): string | null {
  const { report } = found.info;
  if (state.members.get(id)?.runId === '' || !report.hasKeys) return null;
  const streams = [report.stream, report.formerStream];
  const hasStream = (each: Group): boolean =>
    streams.some((stream) => isRecorded(state.lineages.get(each.id) ?? [], stream));
  const hasMaster = ({ members }: Group): boolean =>
    members.some(({ host, port }) => host === report.masterHost && port === report.masterPort);
  const groups = [group, ...state.view.groups];
  const home = groups.find(hasStream) ?? groups.find(hasMaster);
  if (home !== undefined) return home === group ? null : `has the data of group ${home.id}, not of group ${group.id}`;
  // A master may have died before its stream was recorded. The rules for restarted masters decide about it.
  if (id === group.master?.id || !isComplete(state.lineages.get(group.id) ?? [])) return null;
  const { stream, offset } = positionOf(report);
  if (offset <= OFFSET_OF_NOTHING || stream === found.predecessor?.stream) return null;
  // A restarted master feeds its replicas before its stream is recorded, and one of them may have been promoted since.
  if (stream === found.masterStream || keepsAcceptedData(found)) return null;
  return `has data of the replication stream ${stream}, which group ${group.id} is not known to have had`;
}

/** A process may have been recognised only by its master, which it no longer names after its promotion. */
function keepsAcceptedData({ accepted, info: { report } }: FoundNode): boolean {
  if (accepted?.runId !== report.runId || !accepted.hasKeys || accepted.isLoading) return false;
  const { offset, stream } = positionOf(accepted);
  return offset > OFFSET_OF_NOTHING && stream === positionOf(report).stream;
}
