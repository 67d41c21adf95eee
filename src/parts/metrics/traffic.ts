/**
 * TrafficStatistics: the counters that every kind of node has, for its clients, their commands and its turns.
 *
 * They are plain numbers, so that the hot path can increment them without a function call. Nodes
 * extend the class by counters of their own. Turns of the event loop are timed, because the longest
 * one is the delay that a client can notice while others are served.
 */
import { storeAsDoubles } from '../../base';
import { ErrorCounts } from './error-counts';
import { Rate } from './rate';

const STALL_MS = 50;

export class TrafficStatistics {
  /** Calls by command id. */
  readonly calls: Float64Array;
  /** Error replies that this node produced itself. */
  readonly errors = new ErrorCounts();

  commands = 0;
  connectionsReceived = 0;
  connectionsRejected = 0;
  inputBytes = 0;
  outputBytes = 0;
  /** Reads from and writes to connections of clients. */
  reads = 0;
  writes = 0;
  outputLimitDisconnects = 0;
  evictedClients = 0;
  queryLimitDisconnects = 0;
  /** Attempts to authenticate with a wrong password. */
  deniedAuthentications = 0;
  /** Turns of the event loop that did some work, and their total duration in ms. */
  turns = 0;
  busyMs = 0;
  /** The duration of the longest turn, in ms. */
  longestTurnMs = 0;
  /** The time in which a command that arrived would have waited for more than STALL_MS. */
  stalledMs = 0;

  readonly commandRate = new Rate();
  readonly inputRate = new Rate();
  readonly outputRate = new Rate();
  readonly turnRate = new Rate();
  readonly busyRate = new Rate();

  constructor(commandCount: number) {
    this.calls = new Float64Array(commandCount);
    storeAsDoubles(this, 'commands', 'inputBytes', 'outputBytes');
  }

  /** Counts a command of a client when it has run. */
  ran(commandId: number): void {
    this.commands++;
    this.calls[commandId]++;
  }

  /** Counts a turn of the event loop. */
  sawTurn(durationMs: number): void {
    this.turns++;
    this.busyMs += durationMs;
    if (durationMs > STALL_MS) this.stalledMs += durationMs - STALL_MS;
    if (durationMs > this.longestTurnMs) this.longestTurnMs = durationMs;
  }

  /** Call this every RATE_SAMPLE_EVERY_MS; `nowMs` is monotonic. */
  sampleRates(nowMs: number): void {
    this.commandRate.sample(this.commands, nowMs);
    this.inputRate.sample(this.inputBytes, nowMs);
    this.outputRate.sample(this.outputBytes, nowMs);
    this.turnRate.sample(this.turns, nowMs);
    this.busyRate.sample(this.busyMs, nowMs);
  }

  /** Resets all counters, for CONFIG RESETSTAT. */
  reset(): void {
    this.calls.fill(0);
    this.errors.reset();
    this.commands = 0;
    this.connectionsReceived = 0;
    this.connectionsRejected = 0;
    this.inputBytes = 0;
    this.outputBytes = 0;
    this.reads = 0;
    this.writes = 0;
    this.outputLimitDisconnects = 0;
    this.evictedClients = 0;
    this.queryLimitDisconnects = 0;
    this.deniedAuthentications = 0;
    this.turns = 0;
    this.busyMs = 0;
    this.longestTurnMs = 0;
    this.stalledMs = 0;
    for (const rate of [this.commandRate, this.inputRate, this.outputRate, this.turnRate, this.busyRate]) rate.reset();
  }
}
