/**
 * LoadMeter: what the clients of a managed node do: how long their turns take, for the pace of a move, and which slots
 * they use, for plans by load.
 *
 * It looks at one command per turn, the last, and counts all commands of the turn for its slot. So it costs nothing per
 * command.
 */
import { Histogram } from '../../metrics';
import { SLOT_COUNT } from '../../slots';
import type { Session } from '../session';

const LOAD_PERIOD_MS = 5 * 60_000;

export class LoadMeter {
  /** Turns with commands on keys, since the start. */
  turns = 0;
  private durations = new Histogram();
  /** By slot: commands in the present period, and in the one before it. */
  private load = new Float64Array(SLOT_COUNT);
  private formerLoad = new Float64Array(SLOT_COUNT);
  private periodEndMs = 0;
  private commands = 0;

  /** @param commands the node's count of commands. @param session that of the last command */
  sawTurn(durationMs: number, commands: number, session: Session | undefined): void {
    const count = commands - this.commands;
    const spec = session?.lastSpec;
    this.commands = commands;
    if (count <= 0 || spec == null || (spec.firstKey === 0 && !spec.movableKeys && spec.name !== 'EXEC')) return;
    this.turns++;
    this.durations.counts[Histogram.bucketOf(durationMs * 1000)]++;
    this.load[session!.database.slot] += count;
  }

  /** The 99th percentile of the turns since the last call, in ms; 0 without any. */
  takeLatencyMs(): number {
    const latencyMs = this.durations.quantile(0.99) / 1000;
    this.durations.counts.fill(0);
    return latencyMs;
  }

  /** Commands in the last five to ten minutes. */
  loadOf(slot: number): number {
    return this.load[slot] + this.formerLoad[slot];
  }

  /** Must be called regularly. */
  age(nowMs: number): void {
    if (nowMs < this.periodEndMs) return;
    this.periodEndMs = nowMs + LOAD_PERIOD_MS;
    [this.load, this.formerLoad] = [this.formerLoad.fill(0), this.load];
  }
}
