/**
 * Admission: how a config server with an empty directory gets a number, from both sides. It lives as long as one control
 * plane.
 *
 * A server without a log calls the founders in rounds, and acts on their answers (decide.ts). The leader calls the
 * members that are not connected. If a server without a number answers, the leader removes the former member at that
 * address, and adds the new disk under a number that was never used. Those are the commands of CONFIG REMOVE and CONFIG
 * ADD, so every version can apply them. The rest is the work of peers/membership-reconciler.ts.
 *
 * A server acts only on answers to its own calls, because those are fresh and come from the address in question. A call
 * that it receives only makes it call back. Each step depends only on the state, so any leader can continue.
 */
import type { PeerMesh } from '../../../parts/peers';
import type { NodeId } from '../../../raft';
import type { ControlPlane } from '../control-plane';
import { ASSIGNED_ID_MIN, type OwnIdentity } from '../peers/own-identity';
import { decide, isFounder, type NumberChange } from './decide';
import type { OwnLog } from './own-log';
import { resultOf, type CallResult, type PeerStatus, type Phase } from './peer-status';

const ROUND_INTERVAL_MS = 200;
/** A usual start or election is over before the first warning. */
const FIRST_WARNING_MS = 3000;
const WARNING_INTERVAL_MS = 10_000;

export class Admission {
  /** This object has stopped, and the control plane must be started again with this change. */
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
    private readonly plane: ControlPlane,
    private readonly mesh: PeerMesh,
    private readonly me: OwnIdentity,
    private readonly number: OwnLog['number'],
  ) {}

  start(): void {
    const { me, mesh, plane } = this;
    const { clock, timers } = plane.world;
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
      if (this.openRounds === 0) this.beginRound();
    });
    this.beginRound();
  }

  stop(): void {
    this.cancelTick?.();
    this.cancelTick = null;
    this.mesh.onCall = null;
  }

  private get phase(): Phase {
    const { me, number, plane } = this;
    if (number === 'waiting') return 'waiting';
    const ownEntries = number === 'configured' && !me.isJoining ? 1 : 0;
    if (plane.raft.lastIndex > ownEntries) return 'member';
    return number === 'configured' ? 'unconfirmed' : 'admitted';
  }

  private get status(): PeerStatus {
    const { me, mesh, phase, plane } = this;
    // A server that does not find itself in its state is far behind, or was removed.
    const listed = plane.state.configs.some(({ id }) => id === plane.id) ? plane.state.configs : [];
    const founders = me.initialConfigs.map(({ id, peerAddress }) => `${id}@${peerAddress}`);
    return {
      id: me.id,
      peerAddress: me.peerAddress,
      incarnation: plane.identity.incarnation,
      phase,
      isLeader: plane.isLeader,
      founders: founders.sort().join(','),
      configs: listed.map(({ id, peerAddress, incarnation }) => ({
        id,
        peerAddress,
        incarnation: incarnation || mesh.firstIncarnationOf(id),
      })),
    };
  }

  private addressesToCall(): string[] {
    const { callers, me, mesh, plane } = this;
    const isMember = this.phase === 'member';
    if (isMember && !plane.isLeader) return [];
    const servers = isMember ? plane.state.configs.filter(({ id }) => !mesh.connected.includes(id)) : me.initialConfigs;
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
        if (this.plane.isLeader && !('reason' in result)) this.consider(result);
        if (results.length === addresses.length) this.endRound(results, connected);
      });
    }
  }

  private endRound(results: readonly CallResult[], connected: readonly NodeId[]): void {
    this.openRounds--;
    const decision = decide(this.me, this.status, results);
    if (decision.kind === 'keep') {
      for (const node of connected) this.cleared.add(node);
    } else if (decision.kind === 'wait') {
      this.warn(`This config server has no log and waits: ${decision.reason}`);
    } else {
      this.stop();
      this.onChange(decision);
    }
  }

  /** The leader has found this server at an address that it has called. */
  private consider(found: PeerStatus): void {
    const { plane } = this;
    if (found.phase === 'waiting' && !this.isAdmitting) {
      this.isAdmitting = true;
      plane.confirm((isConfirmed) => {
        this.isAdmitting = false;
        if (isConfirmed) this.admit(found);
      });
    }
    const listed = plane.state.configs.find(({ peerAddress }) => peerAddress === found.peerAddress);
    if (found.phase === 'member' && listed !== undefined && !['', found.incarnation].includes(listed.incarnation)) {
      this.warn(
        `The server at ${found.peerAddress} has another log than config server ${listed.id} had there: a former ` +
          'one, or that of another cluster. It joins if it is restarted with an empty directory',
      );
    }
  }

  private admit({ id: configuredId, peerAddress, incarnation }: PeerStatus): void {
    const { me, mesh, plane } = this;
    const { configs, view } = plane.state;
    if (configs.some((config) => config.incarnation === incarnation)) return;
    // The state has no address for a founder that has never reported one.
    const former =
      configs.find((config) => config.peerAddress === peerAddress) ??
      configs.find((config) => config.peerAddress === '' && config.id === configuredId);
    if (former === undefined ? !isFounder(me, peerAddress) : [plane.id, ...mesh.connected].includes(former.id)) return;
    // Each change raises the version, so no number is given twice.
    let id = ASSIGNED_ID_MIN + view.version;
    while (configs.some((config) => config.id === id)) id++;
    const by = `config server ${plane.id}`;
    const member = { id, peerAddress, incarnation, address: former?.address ?? '', zone: '' };
    this.isAdmitting = true;
    if (former !== undefined) plane.propose({ does: 'remove-config', id: former.id }, by, () => undefined);
    plane.propose({ does: 'add-config', member }, by, (outcome) => {
      this.isAdmitting = false;
      if (outcome?.accepted === false) this.warn(`The server at ${peerAddress} is not admitted: ${outcome.message}`);
    });
  }

  private warn(text: string): void {
    const { clock, log } = this.plane.world;
    if (clock.monotonicMs() < this.warnAtMs) return;
    this.warnAtMs = clock.monotonicMs() + WARNING_INTERVAL_MS;
    log('warning', text);
  }
}
