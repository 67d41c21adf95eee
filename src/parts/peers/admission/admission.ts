/**
 * Admission: how a config server or a member of `startRaft` with an empty directory gets a number, from both sides. It lives
 * as long as one Raft node.
 *
 * A server without a log calls the founders in rounds, and acts on their answers (decide.ts). The leader calls the
 * members that are not connected. If a server without a number answers, the leader removes the former member at that
 * address, and adds the new disk under a number that was never used. The rest is the work of membership-reconciler.ts.
 *
 * A server whose disk has returned to an earlier state discards its log, and joins in the same way.
 *
 * A server acts only on answers to its own calls, because those are fresh and come from the address in question. A call
 * that it receives only makes it call back. Each step depends only on the state, so any leader can continue.
 */
import type { World } from '../../../base';
import { votersOf, type NodeId, type RaftNode } from '../../../raft';
import type { PeerMesh } from '../peer-mesh';
import { decide, isFounder, type NumberChange } from './decide';
import type { OwnLog } from './own-log';
import {
  resultOf,
  type Applicant,
  type CallResult,
  type ListedServer,
  type PeerStatus,
  type Phase,
  type Wording,
} from './peer-status';

export interface AdmissionHost {
  readonly world: World;
  readonly wording: Wording;
  readonly incarnation: string;
  /** How many entries a founder writes into its log by itself. */
  readonly foundingEntries: number;
  raft(): RaftNode;
  isLeader(): boolean;
  /** The servers that the replicated state lists. */
  servers(): readonly ListedServer[];
  /** Asks a majority whether this server still leads. */
  confirm(done: (isConfirmed: boolean) => void): void;
  /** Lists this disk under a new number, in place of `former`. */
  admit(found: ListedServer, former: NodeId | null, done: (refusal: string | null) => void): void;
}

const FORGOTTEN = 'its disk has lost entries that it had acknowledged, so it may have lost votes too';
const ROUND_INTERVAL_MS = 200;
/** A usual start or election is over before the first warning. */
const FIRST_WARNING_MS = 3000;
const WARNING_INTERVAL_MS = 10_000;

export class Admission {
  /** This object has stopped, and the Raft node must be started again with this change. */
  onChange: (change: NumberChange) => void = () => undefined;

  /** The addresses that have called since the last round began. */
  private readonly callers = new Set<string>();
  /** Peers that were connected before a round in which nobody objected to the number of this server. */
  private readonly cleared = new Set<NodeId>();
  private openRounds = 0;
  private isAdmitting = false;
  private warnAtMs = 0;
  private cancelTick: (() => void) | null = null;

  constructor(
    private readonly host: AdmissionHost,
    private readonly mesh: PeerMesh,
    private readonly me: Applicant,
    private readonly number: OwnLog['number'],
  ) {}

  start(): void {
    const { me, mesh, host } = this;
    const { clock, timers } = host.world;
    mesh.onCall = ([from, to]) => {
      if (to === me.peerAddress) this.callers.add(from);
      return JSON.stringify(this.status);
    };
    // Two founders that have lost their disks would elect each other before the third could object.
    mesh.isHeard = (node) => this.phase !== 'unconfirmed' || me.isJoining || this.cleared.has(node);
    mesh.onIncarnation = (node) => {
      if (!mesh.isHeard(node)) this.beginRound();
    };
    this.warnAtMs = clock.monotonicMs() + FIRST_WARNING_MS;
    this.cancelTick = timers.every(ROUND_INTERVAL_MS, () => {
      if (this.mustJoinAgain) this.change({ kind: 'give-up', reason: FORGOTTEN });
      else if (this.openRounds === 0) this.beginRound();
    });
    this.beginRound();
  }

  stop(): void {
    this.cancelTick?.();
    this.cancelTick = null;
    this.mesh.onCall = null;
  }

  private get phase(): Phase {
    const { me, number, host } = this;
    if (number === 'waiting') return 'waiting';
    const ownEntries = number === 'configured' && !me.isJoining ? host.foundingEntries : 0;
    if (host.raft().lastIndex > ownEntries) return 'member';
    return number === 'configured' ? 'unconfirmed' : 'admitted';
  }

  private get status(): PeerStatus {
    const { me, mesh, phase, host } = this;
    // A server that does not find itself in its state is far behind, or was removed.
    const listed = host.servers().some(({ id }) => id === host.raft().id) ? host.servers() : [];
    const founders = me.initialConfigs.map(({ id, peerAddress }) => `${id}@${peerAddress}`);
    return {
      id: me.id,
      peerAddress: me.peerAddress,
      incarnation: host.incarnation,
      phase,
      isLeader: host.isLeader(),
      founders: founders.sort().join(','),
      configs: listed.map(({ id, peerAddress, incarnation }) => ({
        id,
        peerAddress,
        incarnation: incarnation || mesh.firstIncarnationOf(id),
      })),
    };
  }

  private addressesToCall(): string[] {
    const { callers, me, mesh, host } = this;
    const isMember = this.phase === 'member';
    if (isMember && !host.isLeader()) return [];
    const servers = isMember ? host.servers().filter(({ id }) => !mesh.connected.includes(id)) : me.initialConfigs;
    const addresses = new Set([...servers.map(({ peerAddress }) => peerAddress), ...callers]);
    return [...addresses].filter((address) => address !== '' && address !== me.peerAddress);
  }

  private beginRound(): void {
    const addresses = this.addressesToCall();
    const { connected } = this.mesh;
    const results: CallResult[] = [];
    this.callers.clear();
    if (addresses.length === 0) return;
    this.openRounds++;
    for (const address of addresses) {
      this.mesh.call(address, [this.me.peerAddress, address], (outcome) => {
        if (this.cancelTick === null) return;
        const result = resultOf(address, outcome);
        results.push(result);
        if (this.host.isLeader() && !('reason' in result)) this.consider(result);
        if (results.length === addresses.length) this.endRound(results, connected);
      });
    }
  }

  private endRound(results: readonly CallResult[], connected: readonly NodeId[]): void {
    this.openRounds--;
    const decision = decide(this.me, this.status, results, this.host.wording);
    if (decision.kind === 'keep') {
      for (const node of connected) this.cleared.add(node);
    } else if (decision.kind === 'wait') {
      this.warn(`This ${this.host.wording.name} has no log and waits: ${decision.reason}`);
    } else {
      this.change(decision);
    }
  }

  private change(change: NumberChange): void {
    this.stop();
    this.onChange(change);
  }

  /** The others must be a majority, because they admit it again. Without one, Raft catches it up under a new leader. */
  private get mustJoinAgain(): boolean {
    const raft = this.host.raft();
    if (!raft.hasForgotten) return false;
    const voters = votersOf(raft.membership);
    return 2 * voters.filter((id) => this.mesh.connected.includes(id)).length > voters.length;
  }

  /** The leader has found this server at an address that it has called. */
  private consider(found: PeerStatus): void {
    const { host } = this;
    if (found.phase === 'waiting' && !this.isAdmitting) {
      this.isAdmitting = true;
      host.confirm((isConfirmed) => {
        this.isAdmitting = false;
        if (isConfirmed) this.admit(found);
      });
    }
    const listed = host.servers().find(({ peerAddress }) => peerAddress === found.peerAddress);
    if (found.phase === 'member' && listed !== undefined && !['', found.incarnation].includes(listed.incarnation)) {
      this.warn(
        `The server at ${found.peerAddress} has another log than ${host.wording.name} ${listed.id} had there: a former ` +
          'one, or that of another cluster. It joins if it is restarted with an empty directory',
      );
    }
  }

  private admit(found: PeerStatus): void {
    const { id: configuredId, incarnation, peerAddress } = found;
    const { me, mesh, host } = this;
    const configs = host.servers();
    if (configs.some((config) => config.incarnation === incarnation)) return;
    // The state has no address for a founder that has never reported one.
    const former =
      configs.find((config) => config.peerAddress === peerAddress) ??
      configs.find((config) => config.peerAddress === '' && config.id === configuredId);
    if (former === undefined ? !isFounder(me, peerAddress) : [host.raft().id, ...mesh.connected].includes(former.id))
      return;
    this.isAdmitting = true;
    host.admit(found, former?.id ?? null, (refusal) => {
      this.isAdmitting = false;
      if (refusal !== null) this.warn(`The server at ${peerAddress} is not admitted: ${refusal}`);
    });
  }

  private warn(text: string): void {
    const { clock, log } = this.host.world;
    if (clock.monotonicMs() < this.warnAtMs) return;
    this.warnAtMs = clock.monotonicMs() + WARNING_INTERVAL_MS;
    log('warning', text);
  }
}
