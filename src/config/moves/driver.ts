/**
 * MoveDriver: on the leader, begins the queued moves in their order, and keeps an Attempt for each one that has begun
 * and a Removal for each group with leftovers. All of it is derived from the state, so any later leader continues.
 */
import { HOLDS_SLOTS } from '../../views';
import type { ControlHost, ControlPart } from '../control-host';
import type { LeaseManager } from '../leases/lease-manager';
import type { Monitor } from '../failover/monitor';
import { Attempt } from './attempt';
import { runIdOf } from './changes';
import { Progress } from './progress';
import { movesOf, type QueuedMove } from './records';
import { Removal } from './removal';
import { againstBeginning } from './schedule';
import { Surroundings } from './context';

const TICK_MS = 50;
/** Between the beginnings of two attempts of one move. */
const ATTEMPT_EVERY_MS = 1000;

export class MoveDriver implements ControlPart {
  readonly around: Surroundings;
  readonly progress: Progress = new Progress(this);
  /** By the id of the move. */
  readonly attempts = new Map<number, Attempt>();
  /** By group. */
  readonly removals = new Map<number, Removal>();
  private readonly begunMs = new Map<number, number>();
  private isBeginning = false;
  private cancelTick: (() => void) | null = null;

  constructor(
    private readonly host: ControlHost,
    monitor: Monitor,
    leases: LeaseManager,
  ) {
    this.around = new Surroundings(host, monitor, leases);
  }

  start(): void {}

  stop(): void {
    this.cancelTick?.();
    this.cancelTick = null;
    for (const attempt of this.attempts.values()) attempt.stop();
    for (const each of [this.attempts, this.removals, this.begunMs, this.around.capableProxies]) each.clear();
    this.around.tendRelays([]);
    this.progress.reset();
  }

  leadershipChanged(): void {
    this.stop();
    this.stateChanged();
  }

  stateChanged(): void {
    const { isLeader, state, world } = this.host;
    if (!isLeader || movesOf(state).queue.length + state.view.leftovers.length === 0) return this.stop();
    this.cancelTick ??= world.timers.every(TICK_MS, () => this.tick());
    this.followView();
    this.advance();
  }

  /** Must be called after each renewal of a proxy's lease. */
  proxyRenewed(runId: string, report: string | null): void {
    if (report === HOLDS_SLOTS && this.cancelTick !== null) this.around.capableProxies.add(runId);
    for (const attempt of this.attempts.values()) attempt.advance();
  }

  /** Why a move that has not begun waits; '' if it is about to begin. */
  whyQueued(move: QueuedMove): string {
    const isEarly = this.around.nowMs - (this.begunMs.get(move.id) ?? -Infinity) < ATTEMPT_EVERY_MS;
    const cause = move.reason === '' ? '' : `, and has ended: ${move.reason}`;
    return againstBeginning(this.around, move) || (isEarly ? `an attempt began less than a second ago${cause}` : '');
  }

  private tick(): void {
    const { state } = this.host;
    const { queue, relay } = movesOf(state);
    const hasStockLeftovers = state.view.leftovers.some(({ group }) => state.view.group(group)!.engine === 'redis');
    this.around.tendRelays([...queue.map(({ via }) => via), hasStockLeftovers ? relay : ''].filter(Boolean));
    this.followView();
    for (const removal of this.removals.values()) removal.advance();
    this.advance();
    this.progress.sample();
  }

  private followView(): void {
    const { around, attempts, removals } = this;
    const { view } = this.host.state;
    const { queue } = movesOf(this.host.state);
    for (const [id, attempt] of attempts) {
      const move = view.moves.find((each) => each.attempt === attempt.move.attempt);
      if (move !== undefined) attempt.move = move;
      else if (attempts.delete(id)) attempt.stop();
    }
    for (const move of view.moves)
      if (!attempts.has(move.id))
        attempts.set(move.id, new Attempt(around, move, queue.find(({ id }) => id === move.id)!.via));
    for (const group of removals.keys()) if (view.leftoversOf(group).length === 0) removals.delete(group);
    for (const { group } of view.leftovers) if (!removals.has(group)) removals.set(group, new Removal(around, group));
  }

  private advance(): void {
    const { around } = this;
    const { state } = this.host;
    for (const attempt of this.attempts.values()) attempt.advance();
    // A proposal now would delay the hand-over.
    if (this.isBeginning || state.view.heldMove !== null) return;
    const move = movesOf(state).queue.find((each) => !this.attempts.has(each.id) && this.whyQueued(each) === '');
    if (move === undefined) return;
    const [ofSource, importer] = [move.source, move.target].map((id) => runIdOf(state, state.view.group(id)!));
    const exporter = around.relayInfo(move.via)?.report.runId ?? ofSource;
    this.isBeginning = true;
    this.begunMs.set(move.id, around.nowMs);
    around.propose({ does: 'begin-move', id: move.id, exporter, importer }, () => (this.isBeginning = false));
  }
}
