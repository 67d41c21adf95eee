/**
 * What a server without a log does, after it has called the others. These are pure functions.
 *
 * A waiting server takes only a number that a cluster has recorded for its present disk. So it never votes under a number
 * whose votes it has forgotten. The founding is no exception: when all founders wait, the first of them writes a state
 * that lists the disks of all, and the others find their numbers there.
 *
 * A server whose settings give it a number uses that number, unless an answer shows that it had another disk before.
 * Then it waits too. A majority of such founders can found a cluster, but not while one of the others waits.
 */
import { isFailpointOn } from '../../../base';
import type { NodeId } from '../../../raft';
import {
  ASSIGNED_ID_MIN,
  type Applicant,
  type CallResult,
  type ListedServer,
  type PeerStatus,
  type Wording,
} from './peer-status';

/** A change for which the server's Raft node is started again. */
export type NumberChange =
  /** `founders` is given to the one server that writes the first state. */
  | { readonly kind: 'take'; readonly id: NodeId; readonly founders?: readonly ListedServer[] }
  | { readonly kind: 'give-up'; readonly reason: string };

export type Decision = NumberChange | { readonly kind: 'keep' } | { readonly kind: 'wait'; readonly reason: string };

interface Round {
  readonly me: Applicant;
  readonly self: PeerStatus;
  readonly members: readonly PeerStatus[];
  /** The results of the other founders. */
  readonly founders: readonly CallResult[];
}

const KEEP: Decision = { kind: 'keep' };

/** @param results has one for each other founder */
export function decide(me: Applicant, self: PeerStatus, results: readonly CallResult[], wording: Wording): Decision {
  const members = results.filter((result): result is PeerStatus => result.phase === 'member');
  const founders = results.filter((result) => isFounder(me, result.peerAddress));
  const round = { me, self, members, founders };
  switch (self.phase) {
    case 'waiting':
      return members.length > 0 ? findNumber(round, wording) : found(round);
    case 'unconfirmed':
      return me.isJoining ? checkJoiner(round) : checkFounder(round);
    case 'admitted':
      return checkAdmitted(round);
    case 'member':
      return KEEP;
  }
}

export function isFounder({ initialConfigs }: Applicant, peerAddress: string): boolean {
  return initialConfigs.some((founder) => founder.peerAddress === peerAddress);
}

function findNumber({ self, members }: Round, { listing, name, recovery }: Wording): Decision {
  const own = members.flatMap(({ configs }) => configs).find(({ incarnation }) => incarnation === self.incarnation);
  if (own !== undefined) return { kind: 'take', id: own.id };
  const leader = members.find(({ isLeader }) => isLeader);
  if (leader !== undefined) {
    return wait(
      `the leader, ${leader.peerAddress}, has not admitted it yet. The leader must reach ${self.peerAddress}, ` +
        `and have that address in ${listing}`,
    );
  }
  const survivors = members.map(({ peerAddress }) => peerAddress).join(' and ');
  return wait(
    `its cluster exists at ${survivors}, but no leader answers. Start the other ${name}s. If most of them have ` +
      `lost their disks for good, restart ${survivors} with an empty directory too${recovery}`,
  );
}

function found({ me, self, founders }: Round): Decision {
  if (me.isJoining) return wait('no member of its cluster answers');
  const blockers = founders.flatMap((other) => {
    if ('reason' in other) return `${other.peerAddress}: ${other.reason}`;
    if (other.founders !== self.founders) return `${other.peerAddress} has other peers: ${other.founders}`;
    return other.phase === 'waiting' ? [] : `${other.peerAddress} still has a number`;
  });
  if (blockers.length > 0) {
    return wait(
      `it founds a cluster only when all peers answer that they are empty (${blockers.join('; ')}). ` +
        'Start them all with the same peers; one whose disk is lost for good with an empty directory',
    );
  }
  const all = [self, ...(founders as PeerStatus[])].sort((a, b) => a.id - b.id);
  if (all[0] !== self) return wait(`${all[0].peerAddress} founds the cluster when it reaches all peers`);
  return { kind: 'take', id: self.id, founders: all };
}

function checkFounder({ self, members, founders }: Round): Decision {
  const isOwn = (listed: ListedServer): boolean => listed.id === self.id && !hasOtherDisk(listed, self);
  const witness = members.find(({ configs }) => !configs.some(isOwn));
  if (isFailpointOn('founder-ignores-cluster')) return KEEP;
  if (witness !== undefined) return giveUp(`the cluster exists at ${witness.peerAddress}, and does not know this disk`);
  // A member that has been away may never have heard of a former disk. A leader has, and so has one of all founders.
  const absent = founders.find((other) => 'reason' in other);
  const isVouched =
    absent === undefined || members.some(({ isLeader }) => isLeader) || isFailpointOn('late-founder-trusted');
  if (members.length > 0)
    return isVouched
      ? KEEP
      : wait(`its cluster has no leader, and ${absent.peerAddress} may know it with another disk. Start that one`);
  const waiting = founders.find(({ phase }) => phase === 'waiting');
  if (waiting !== undefined) return giveUp(`${waiting.peerAddress} waits until all founders are empty`);
  const silent = founders.find(({ phase }) => phase === 'silent');
  return silent === undefined ? KEEP : wait(`${silent.peerAddress} runs, and has not said whether it has a cluster`);
}

/** A server that an operator has given a new number, at the address of a former one, is left to the operator. */
function checkJoiner({ self, members }: Round): Decision {
  const isFormerSelf = (listed: ListedServer): boolean =>
    listed.peerAddress === self.peerAddress &&
    hasOtherDisk(listed, self) &&
    (listed.id === self.id || listed.id >= ASSIGNED_ID_MIN);
  const witness = members.find(({ configs }) => configs.some(isFormerSelf));
  return witness === undefined ? KEEP : giveUp(`${witness.peerAddress} knows it with another disk`);
}

function checkAdmitted({ me, self, members, founders }: Round): Decision {
  const leader = members.find(({ isLeader }) => isLeader);
  if (leader?.configs.every(({ incarnation }) => incarnation !== self.incarnation))
    return giveUp('it was removed before it had the log');
  const isLogLost = !me.isJoining && members.length === 0 && founders.every((other) => !('reason' in other));
  return isLogLost ? giveUp('no founder has the log') : KEEP;
}

function hasOtherDisk({ incarnation }: ListedServer, self: PeerStatus): boolean {
  return incarnation !== '' && incarnation !== self.incarnation;
}

function wait(reason: string): Decision {
  return { kind: 'wait', reason };
}

function giveUp(reason: string): Decision {
  return { kind: 'give-up', reason };
}
