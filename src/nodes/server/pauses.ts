/**
 * Pauses: which commands of clients are held back, by CLIENT PAUSE or by an internal operation.
 *
 * A session whose command is held keeps a copy of it and joins `sessions`. When a pause ends, all of them try again.
 */
import type { World } from '../../base';
import { FLAG_MAY_REPLICATE, FLAG_READONLY, FLAG_RUNS_SCRIPT, FLAG_WRITE, type CommandSpec } from '../../commands';
import type { Session } from './session';

/** Which commands CLIENT PAUSE holds back. */
export type PauseMode = 'none' | 'writes' | 'all';

/** The longest delay of a timer of Node. */
const TIMER_MS_MAX = 2 ** 31 - 1;

interface PausesHost {
  readonly world: World;
  readonly states: { readonly awaitsLease: boolean };
  readonly replication: { updateStates(): void };
  resumeLater(session: Session): void;
}

export class Pauses {
  /** The mode in force: that of CLIENT PAUSE, or 'writes' if an internal operation pauses writes. */
  mode: PauseMode = 'none';
  readonly sessions = new Set<Session>();
  /** The internal operations that pause writes, such as a failover or a shutdown. */
  readonly owners = new Set<object>();
  private clientMode: PauseMode = 'none';
  private endMs = 0;
  private cancelTimer: (() => void) | null = null;

  constructor(private readonly node: PausesHost) {}

  /** The rest of a CLIENT PAUSE. */
  get remainingMs(): number {
    return Math.max(0, Math.ceil(this.endMs - this.node.world.clock.monotonicMs()));
  }

  /** Whether a command with these flags must wait. */
  holds({ transaction, isReplica }: Session, spec: CommandSpec, flags: number): boolean {
    // The pause may be waiting for acknowledgements of replicas.
    if (this.mode === 'none' || isReplica) return false;
    // CLIENT UNPAUSE must run.
    if (this.mode === 'all') return !spec.name.startsWith('CLIENT ');
    // EXEC writes if one of the queued commands does.
    if (transaction !== null && spec.name === 'EXEC') flags |= transaction.flags;
    const reads = this.node.states.awaitsLease ? FLAG_READONLY | FLAG_RUNS_SCRIPT : 0;
    return (flags & (FLAG_WRITE | FLAG_MAY_REPLICATE | reads)) !== 0;
  }

  begin(mode: 'writes' | 'all', durationMs: number): void {
    if (this.clientMode !== 'all') this.clientMode = mode;
    this.update();
    this.endMs = Math.max(this.endMs, this.node.world.clock.monotonicMs() + durationMs);
    this.waitForEnd();
  }

  end(): void {
    this.cancelTimer?.();
    this.cancelTimer = null;
    this.clientMode = 'none';
    this.endMs = 0;
    this.update();
    this.resumeAll();
  }

  setInternal(owner: object, isPaused: boolean): void {
    if (this.owners.has(owner) === isPaused) return;
    if (isPaused) this.owners.add(owner);
    else this.owners.delete(owner);
    this.update();
    if (!isPaused) this.resumeAll();
  }

  /** Commands that must still wait are held back again. */
  resumeAll(): void {
    for (const session of this.sessions) this.node.resumeLater(session);
    this.sessions.clear();
  }

  private waitForEnd(): void {
    const { clock, timers } = this.node.world;
    this.cancelTimer?.();
    const remainingMs = this.endMs - clock.monotonicMs();
    if (remainingMs <= 0) this.end();
    else this.cancelTimer = timers.after(Math.min(remainingMs, TIMER_MS_MAX), () => this.waitForEnd());
  }

  private update(): void {
    this.mode = this.clientMode === 'none' && this.owners.size > 0 ? 'writes' : this.clientMode;
    this.node.replication.updateStates();
  }
}
