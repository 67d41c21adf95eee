/**
 * RaftChecks: checks the promises of consensus from outside while the cluster runs.
 *
 * The checks do not rely on what a node reports about itself. They use what the node did: the entries it saved, the
 * messages it sent, the entries it applied. Each check costs one table lookup per entry or message, so all checks run
 * on everything.
 *
 * - R1: there is one leader per term (a node that sends messages as a leader counts as one).
 * - R2: a leader never replaces entries.
 * - R3: entries with the same index and term are equal, and so are the entries before them.
 * - R4: a new leader has all entries that were committed in earlier terms.
 * - R5: all nodes apply the same entries.
 * - R6: an entry that any node has applied is never replaced.
 * - R7: terms never decrease, and a node votes once per term, also across crashes.
 * - R8: a read is not older than what was acknowledged before it.
 * - R9: only one change of membership is in progress, and any quorum before it intersects any quorum after it.
 * - pre-vote: a node becomes a candidate only if a quorum would elect it (dissertation §9.6).
 * - check-quorum: a leader that a quorum cannot reach soon stops leading (§6.2). RaftSimulation checks this.
 * - C1: an acknowledged entry is on the disk.
 * - C4: an applied entry is on the disk.
 * - transfer: the target of a leadership transfer has the complete log (§3.10).
 */
import {
  isJoint,
  isVoter,
  reachedByQuorum,
  voteResult,
  type Entry,
  type Membership,
  type Message,
  type NodeId,
  type SavedLog,
  type Snapshot,
} from '../../../../src/raft';
import { demand, Probes } from '../violation';

/** The properties of a node that the checks use. */
export interface CheckedNode {
  readonly id: NodeId;
  readonly isLeader: boolean;
  readonly term: number;
  readonly applied: number;
  readonly commit: number;
  readonly membership: Membership;
}

interface KnownEntry {
  readonly sum: number;
  readonly previousTerm: number;
}

interface Committed {
  readonly term: number;
  /** The term of the first node that applied the entry. It was committed in this term or an earlier one. */
  readonly inTerm: number;
  readonly digest: number;
}

/** The log of a node, as the node has saved it. */
class ExpectedLog {
  base = 0;
  baseTerm = 0;
  terms: number[] = [];
  /** The index of the last entry that is on the disk. */
  durable = 0;
  /** Indexes of entries that change the membership. */
  changes: number[] = [];
  /** The index of the last entry that is known to be applied. */
  advanced = 0;
  /**
   * The last change of membership that this node started as a leader: the term, and the membership before the change.
   */
  changing: { readonly term: number; readonly from: Membership } | null = null;

  get lastIndex(): number {
    return this.base + this.terms.length;
  }

  termAt(index: number): number | null {
    return index === this.base ? this.baseTerm : (this.terms[index - this.base - 1] ?? null);
  }

  rebase(index: number, term: number): void {
    this.terms = this.termAt(index) === term ? this.terms.slice(index - this.base) : [];
    this.base = index;
    this.baseTerm = term;
    this.changes = this.changes.filter((at) => at > index && at <= this.lastIndex);
  }
}

const TERMS_PER_INDEX = 1_000_000;

export class RaftChecks {
  readonly probes = new Probes();
  /**
   * The index of the last entry that a client may know to be committed, because its effect was acknowledged or read.
   */
  acknowledged = 0;
  private readonly leaders = new Map<number, NodeId>();
  private readonly known = new Map<number, KnownEntry>();
  private readonly committed = new Map<number, Committed>();
  private lastCommitted = 0;
  private readonly memberships = new Map<NodeId, readonly Membership[]>();
  /** By term, the commit index of the leader when it was elected. */
  private readonly commitsAtElection = new Map<number, number>();
  private readonly logs = new Map<NodeId, ExpectedLog>();
  private readonly votes = new Map<string, NodeId>();
  private readonly highestTerms = new Map<NodeId, number>();
  /**
   * By candidate and term of its pre-vote: the nodes that would vote for it, and whether they were a quorum when the
   * last reply arrived.
   */
  private readonly preVotes = new Map<string, { readonly granted: Map<NodeId, boolean>; isElected: boolean }>();

  /** A process has loaded the contents of its disk. */
  loaded(id: NodeId, { hardState, snapshot, entries }: SavedLog): void {
    this.forgetUnsavedTerm(id, hardState.term);
    const log = new ExpectedLog();
    this.logs.set(id, log);
    if (snapshot !== null) log.rebase(snapshot.index, snapshot.term);
    this.add(id, log, entries);
    log.durable = log.lastIndex;
    const said = this.highestTerms.get(id) ?? 0;
    demand(hardState.term >= said, 'R7', () => `node ${id} was in term ${said} and restarts in term ${hardState.term}`);
  }

  /** A node starts to save entries. */
  saving(node: CheckedNode, entries: readonly Entry[]): void {
    const log = this.logs.get(node.id)!;
    this.checkReplaced(node, log, entries);
    this.add(node.id, log, entries);
    if (!node.isLeader) return;
    this.checkChanged(node, log);
    // The leader may apply no command before its membership changes, and `checkDecided` needs the former one.
    this.membershipsOf(node);
    for (const { index, kind } of entries) {
      if (kind !== 'membership') continue;
      const earlier = log.changes.find((at) => at < index && at > node.applied);
      demand(
        earlier === undefined,
        'R9',
        () => `leader ${node.id} starts membership change ${index} before ${earlier} is applied`,
      );
      log.changing = { term: node.term, from: node.membership };
      const former = log.changes.filter((at) => at < index).at(-1) ?? log.base;
      if (isJoint(node.membership) && log.termAt(former) !== node.term)
        this.probes.saw('joint membership left by another leader');
    }
  }

  /** The disk has entries up to this index. */
  saved(id: NodeId, lastIndex: number): void {
    this.logs.get(id)!.durable = lastIndex;
  }

  savedSnapshot(id: NodeId): void {
    const log = this.logs.get(id)!;
    log.durable = Math.min(Math.max(log.durable, log.base), log.lastIndex);
  }

  savingSnapshot(id: NodeId, { index, term }: Snapshot): void {
    const log = this.logs.get(id)!;
    const present = log.termAt(index);
    if (present !== null && present !== term) this.probes.saw('snapshot over a conflicting tail');
    log.rebase(index, term);
  }

  /** A node has applied an entry. */
  applied(node: CheckedNode, { index, term }: Pick<Entry, 'index' | 'term'>, digest: number): void {
    const log = this.logs.get(node.id)!;
    this.membershipsOf(node);
    demand(index <= log.durable, 'C4', () => `node ${node.id} applies entry ${index}, which is not on its disk`);
    const before = this.committed.get(index);
    if (before !== undefined) {
      const isSame = before.term === term && before.digest === digest;
      demand(isSame, 'R5', () => `node ${node.id} applies a different entry ${index} than other nodes`);
      return;
    }
    this.committed.set(index, { term, inTerm: node.term, digest });
    this.lastCommitted = Math.max(this.lastCommitted, index);
    if (node.isLeader && node.commit > (this.commitsAtElection.get(node.term) ?? 0))
      this.checkDecided(node, log, index);
  }

  /**
   * A node may have applied more entries, and their effects are unknown here. So the entries themselves must be the
   * same on all nodes (R3).
   */
  advanced(node: CheckedNode): void {
    const log = this.logs.get(node.id)!;
    for (let index = Math.max(log.base, log.advanced) + 1; index <= node.applied; index++) {
      const term = log.termAt(index);
      demand(term !== null, 'C4', () => `node ${node.id} has applied entry ${index}, which it never saved`);
      this.applied(node, { index, term }, this.known.get(keyOf(index, term))?.sum ?? 0);
      log.advanced = index;
    }
  }

  /** A snapshot has replaced the entries up to `index`. */
  restored(id: NodeId, index: number, digest: number): void {
    for (let at = index; at > 0; at--) {
      const known = this.committed.get(at);
      if (known === undefined) continue;
      demand(
        known.digest === digest,
        'R5',
        () => `node ${id} restores a different state than other nodes had after entry ${at}`,
      );
      return;
    }
  }

  becameLeader({ id, term, commit }: CheckedNode): void {
    this.commitsAtElection.set(term, commit);
    const log = this.logs.get(id)!;
    if (this.isContradicted(log)) this.probes.saw('leader whose log others contradict');
    for (let index = this.lastCommitted; index > log.base; index--) {
      const entry = this.committed.get(index);
      if (entry === undefined || entry.inTerm >= term) continue;
      demand(
        log.termAt(index) === entry.term,
        'R4',
        () => `leader ${id} of term ${term} lacks committed entry ${index}`,
      );
    }
  }

  /** A node sends a message. */
  sent(node: CheckedNode, message: Message): void {
    const { type, from, to, term } = message;
    if (type === 'pre-vote') {
      const key = `${from}:${term}`;
      if (!this.preVotes.has(key)) this.preVotes.set(key, { granted: new Map([[from, true]]), isElected: false });
      return;
    }
    if (type === 'pre-vote-reply') return;
    const highest = this.highestTerms.get(from) ?? 0;
    demand(term >= highest, 'R7', () => `node ${from} was in term ${highest} and sends a message in term ${term}`);
    this.highestTerms.set(from, term);
    if (type === 'append' || type === 'heartbeat' || type === 'snapshot') this.leads(from, term);
    else if (type === 'vote') {
      this.giveVote(from, term, from);
      const isElected = message.isTransfer || this.preVotes.get(`${from}:${term}`)?.isElected === true;
      demand(isElected, 'pre-vote', () => `node ${from} is a candidate in term ${term} without winning a pre-vote`);
    } else if (type === 'vote-reply' && message.isGranted) this.giveVote(from, term, to);
    else if (type === 'append-reply' && !message.isRejected && term === node.term)
      this.checkDurable(from, message.index);
    else if (type === 'timeout-now') this.checkTransfer(node, to);
  }

  /** A node receives a message. */
  received({ membership }: CheckedNode, message: Message): void {
    if (message.type !== 'pre-vote-reply' || !message.isGranted) return;
    const asked = this.preVotes.get(`${message.to}:${message.term}`);
    if (asked === undefined) return;
    asked.granted.set(message.from, true);
    asked.isElected ||= voteResult(membership, asked.granted) === 'won';
  }

  /** A node reports that it has applied everything that was acknowledged before a read started. */
  readable(node: CheckedNode, acknowledgedBefore: number): void {
    demand(
      node.applied >= acknowledgedBefore,
      'R8',
      () => `node ${node.id} allows a read at entry ${node.applied} although ${acknowledgedBefore} was acknowledged`,
    );
    this.acknowledged = Math.max(this.acknowledged, node.applied);
  }

  /**
   * A sole voter leads before its term is on the disk. If it loses that term in a crash, it may use it again, because
   * no disk has its entries, and it has sent none.
   */
  private forgetUnsavedTerm(id: NodeId, savedTerm: number): void {
    const { base, terms } = this.logs.get(id) ?? new ExpectedLog();
    for (const [at, term] of terms.entries())
      if (term > savedTerm && !this.leaders.has(term)) this.known.delete(keyOf(base + at + 1, term));
  }

  /** Whether another node has different entries in the place of some entries of this one. */
  private isContradicted(log: ExpectedLog): boolean {
    for (const other of this.logs.values()) {
      const index = Math.min(log.lastIndex, other.lastIndex);
      const [mine, others] = [log.termAt(index), other.termAt(index)];
      if (mine !== null && others !== null && mine !== others) return true;
    }
    return false;
  }

  private leads(id: NodeId, term: number): void {
    const other = this.leaders.get(term);
    this.leaders.set(term, id);
    demand(other === undefined || other === id, 'R1', () => `nodes ${other} and ${id} both lead in term ${term}`);
  }

  private giveVote(id: NodeId, term: number, candidate: NodeId): void {
    const key = `${id}:${term}`;
    const other = this.votes.get(key);
    this.votes.set(key, candidate);
    demand(
      other === undefined || other === candidate,
      'R7',
      () => `node ${id} votes for ${other} and ${candidate} in term ${term}`,
    );
  }

  /**
   * An entry that a leader commits must be on the disks of a quorum, and the last committed entry must be of the
   * leader's own term (Figure 8).
   */
  private checkDecided(node: CheckedNode, log: ExpectedLog, index: number): void {
    const { id, term, commit } = node;
    const ownTerm = log.termAt(commit);
    demand(
      ownTerm === null || ownTerm === term,
      'R4',
      () => `leader ${id} commits entry ${commit} of the earlier term ${ownTerm} by counting replicas`,
    );
    const decided = log.termAt(index);
    const reached = (voter: NodeId): number => {
      const other = this.logs.get(voter);
      if (other === undefined || other.durable < index) return 0;
      return other.base >= index || other.termAt(index) === decided ? index : 0;
    };
    // An entry that was committed before a change of membership may be applied after it.
    const isDecided = this.membershipsOf(node).some((membership) => reachedByQuorum(membership, reached) >= index);
    demand(isDecided, 'R4', () => `leader ${id} commits entry ${index}, which no quorum has on disk`);
  }

  /**
   * A change of membership that this leader started is now in force, and no other one came between. Every quorum
   * before the change must then intersect every quorum after it.
   */
  private checkChanged({ id, term, membership }: CheckedNode, log: ExpectedLog): void {
    const { changing } = log;
    if (changing === null || changing.from === membership) return;
    log.changing = null;
    const isSafe = changing.term !== term || quorumsIntersect(changing.from, membership);
    demand(isSafe, 'R9', () => `leader ${id} changes the membership so that two quorums may not intersect`);
  }

  /** The current membership of a node, and the one before. */
  private membershipsOf({ id, membership }: CheckedNode): readonly Membership[] {
    const [now = membership, before = now] = this.memberships.get(id) ?? [];
    const present = now === membership ? [now, before] : [membership, now];
    this.memberships.set(id, present);
    return present;
  }

  private checkDurable(id: NodeId, index: number): void {
    const { durable } = this.logs.get(id)!;
    demand(
      index <= durable,
      'C1',
      () => `node ${id} acknowledges entry ${index}, but its disk has only entries up to ${durable}`,
    );
  }

  /**
   * The target of a leadership transfer has all entries of the leader (§3.10). A leader that is no longer a voter may
   * transfer earlier.
   */
  private checkTransfer({ id, membership }: CheckedNode, target: NodeId): void {
    const { lastIndex } = this.logs.get(id)!;
    const has = this.logs.get(target)!.durable;
    const isDue = has >= lastIndex || !isVoter(membership, id);
    demand(
      isDue,
      'transfer',
      () => `leadership is transferred to node ${target}, which has entries up to ${has} of ${lastIndex}`,
    );
  }

  private checkReplaced(node: CheckedNode, log: ExpectedLog, entries: readonly Entry[]): void {
    if (entries.length === 0) return;
    const first = entries[0].index;
    for (let index = first; index <= log.lastIndex; index++) {
      const term = log.termAt(index);
      if (entries[index - first]?.term === term) continue;
      demand(!node.isLeader, 'R2', () => `leader ${node.id} replaces entry ${index}`);
      const committed = this.committed.get(index);
      demand(committed?.term !== term, 'R6', () => `node ${node.id} replaces entry ${index}, which is committed`);
    }
  }

  private add(id: NodeId, log: ExpectedLog, entries: readonly Entry[]): void {
    for (const { index, term, kind, data } of entries) {
      const previousTerm = log.termAt(index - 1);
      if (previousTerm === null) continue;
      this.checkKnown(id, index, term, { sum: sumOf(data), previousTerm });
      log.terms.length = index - log.base - 1;
      log.terms.push(term);
      while (log.changes.length > 0 && log.changes[log.changes.length - 1] >= index) log.changes.pop();
      if (kind === 'membership') log.changes.push(index);
    }
  }

  private checkKnown(id: NodeId, index: number, term: number, entry: KnownEntry): void {
    const key = keyOf(index, term);
    const known = this.known.get(key);
    if (known === undefined) {
      this.known.set(key, entry);
      return;
    }
    const isSame = known.sum === entry.sum && known.previousTerm === entry.previousTerm;
    demand(
      isSame,
      'R3',
      () => `node ${id} has a different entry ${index} of term ${term}, or a different entry before it`,
    );
  }
}

function keyOf(index: number, term: number): number {
  return index * TERMS_PER_INDEX + term;
}

function sumOf(data: Uint8Array): number {
  let sum = data.length;
  for (const byte of data) sum = Math.imul(sum ^ byte, 0x01000193);
  return sum;
}

/**
 * Checks whether any two quorums of two memberships have a node in common. A change of membership must preserve this
 * (§6); otherwise the two memberships could decide independently.
 *
 * A joint membership needs a majority on each side. It is therefore sufficient that one side of the first membership
 * and one side of the second always intersect. Majorities of two sets intersect if their sizes add up to more than
 * the number of all nodes.
 */
export function quorumsIntersect(one: Membership, other: Membership): boolean {
  return sidesOf(one).some((side) => sidesOf(other).some((otherSide) => majoritiesIntersect(side, otherSide)));
}

function sidesOf({ voters, votersOutgoing }: Membership): (readonly NodeId[])[] {
  return votersOutgoing.length === 0 ? [voters] : [voters, votersOutgoing];
}

function majoritiesIntersect(one: readonly NodeId[], other: readonly NodeId[]): boolean {
  return majorityOf(one) + majorityOf(other) > new Set([...one, ...other]).size;
}

function majorityOf({ length }: readonly NodeId[]): number {
  return (length >> 1) + 1;
}
