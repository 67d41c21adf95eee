/**
 * The counters of a proxy, in addition to what all nodes count.
 */
import { ErrorCounts, TrafficStatistics } from '../../../parts/metrics';
import { SLOT_COUNT } from '../../../slots';
import { TOO_MANY_NEW_CLIENTS } from '../error-replies';
import { COMMAND_CLASSES, CommandTimer, Durations } from './durations';
import { ServerTotals } from './server-totals';

export class ProxyStatistics extends TrafficStatistics {
  readonly failedCalls = new Float64Array(this.calls.length);
  readonly rejectedCalls = new Float64Array(this.calls.length);
  /** The error replies of servers to commands of clients. */
  readonly serverErrors = new ErrorCounts();
  readonly serverTotals = new ServerTotals();
  /** Commands by slot. One that is split counts once for each key. */
  readonly slotRequests = new Float64Array(SLOT_COUNT);
  readonly denials = { command: 0, key: 0, channel: 0 };
  /** Commands that were to be sent again, by the reason. */
  readonly retries = { lost: 0, refused: 0, noscript: 0 };
  /** Writes that were under way when the connection to their server was lost, by their outcome. */
  readonly interruptedWrites = { resent: 0, answered: 0, unknown: 0 };
  readonly readRoutes = {
    local: { master: 0, replica: 0 },
    remote: { master: 0, replica: 0 },
    unknown: { master: 0, replica: 0 },
  };
  readonly rejections = { maxclients: 0, rate: 0, protected: 0 };
  /** The durations by group and class of command; null unless metrics are collected. */
  durations: Map<number, readonly Durations[]> | null = null;
  private readonly shownSuccesses = new Float64Array(this.calls.length);

  timerFor(group: number): CommandTimer | null {
    if (this.durations === null) return null;
    if (!this.durations.has(group))
      this.durations.set(
        group,
        COMMAND_CLASSES.map(() => new Durations()),
      );
    return new CommandTimer(this.durations.get(group)!);
  }

  /** A call is counted before it fails, but a counter of Prometheus must not decrease. */
  successesOf(id: number): number {
    return (this.shownSuccesses[id] = Math.max(this.shownSuccesses[id], this.calls[id] - this.failedCalls[id]));
  }

  countRejection(error: string): void {
    this.connectionsRejected++;
    this.rejections[
      error === TOO_MANY_NEW_CLIENTS ? 'rate' : error.startsWith('DENIED') ? 'protected' : 'maxclients'
    ]++;
  }

  override reset(): void {
    super.reset();
    this.failedCalls.fill(0);
    this.rejectedCalls.fill(0);
    this.serverErrors.reset();
    this.slotRequests.fill(0);
    this.shownSuccesses.fill(0);
  }
}
