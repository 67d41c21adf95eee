/**
 * Readiness: whether this config server can take the place of another in a majority. A rolling restart waits for that.
 *
 * Knowing a leader is not enough. The server may not vote yet. Or it may be connected to the leader only, because names
 * still resolve to former addresses; then no leader could be elected when this one stops. So after its start it asks the
 * other voters how far their logs are and whom they reach, until it is level with them once.
 */
import { isVoter, NOBODY, votersOf, type NodeId } from '../../../raft';
import type { RequestForwarder, Verdict } from '../api/request-forwarder';
import type { ControlPart } from '../control-host';
import type { PeerDirectoryHost } from './peer-directory';

/** The question between config servers. Clients cannot send it, because it is not in the table of commands. */
export const KNOWS_PROGRESS = 'CONFIG KNOWS progress';
const ASK_AGAIN_MS = 100;

export class Readiness implements ControlPart {
  private hasCaughtUp = false;
  private pendingAnswers = 0;
  private cancelTick: (() => void) | null = null;

  constructor(
    private readonly host: PeerDirectoryHost,
    private readonly forwarder: RequestForwarder,
  ) {}

  get isReady(): boolean {
    return this.isVoting && (this.hasCaughtUp || votersOf(this.host.raft.membership).length === 1);
  }

  /** The answer to the question: the last applied entry, then the connected voters. */
  get progress(): number[] {
    return [this.host.raft.applied, ...this.connectedVoters];
  }

  start(): void {
    if (this.host.peers.connected === undefined) this.hasCaughtUp = true;
    else this.cancelTick = this.host.world.timers.every(ASK_AGAIN_MS, () => this.ask());
  }

  stop(): void {
    this.cancelTick?.();
  }

  private get isVoting(): boolean {
    const { raft, state } = this.host;
    const isListed = state.configs.some(({ id, incarnation }) => id === raft.id && incarnation !== '');
    return raft.leader !== NOBODY && isListed && isVoter(raft.membership, raft.id);
  }

  private get connectedVoters(): NodeId[] {
    const { peers, raft } = this.host;
    return (peers.connected ?? []).filter((id) => isVoter(raft.membership, id));
  }

  private ask(): void {
    if (this.isReady) {
      this.hasCaughtUp = true;
      return this.stop();
    }
    // The server must still know of its vote after a restart.
    if (!this.isVoting || this.host.raft.isSavingCommit || this.pendingAnswers > 0) return;
    const voters = this.connectedVoters;
    let isLevel = true;
    this.pendingAnswers = voters.length;
    for (const id of voters) {
      this.forwarder.askPeer(id, KNOWS_PROGRESS.split(' '), (verdict) => {
        isLevel &&= verdict !== null && this.isLevelWith(verdict);
        this.pendingAnswers--;
        if (this.pendingAnswers === 0 && isLevel) this.hasCaughtUp = true;
      });
    }
  }

  private isLevelWith(verdict: Verdict): boolean {
    if (verdict.kind !== 'value' || !Array.isArray(verdict.value)) return false;
    const [applied, ...reached] = verdict.value as number[];
    const { raft } = this.host;
    return raft.commit >= applied && reached.every((id) => id === raft.id || this.connectedVoters.includes(id));
  }
}
