/**
 * Admission: `accept-rate-max`. A connection beyond that rate is not refused, because its client would try again at
 * once. It is not read from until its turn.
 */
import { refusalOf, type Connection } from '../../../net';
import { TOO_MANY_NEW_CLIENTS } from '../error-replies';
import type { ProxyNode } from '../proxy-node';

/** So much of the rate may be used at once. */
const BURST_MS = 100;
/** A client that would wait longer is refused. */
const WAIT_MS_MAX = 10_000;

export class Admission {
  /** When the next connection may begin, monotonic ms. */
  private nextMs = -Infinity;
  /** How long the connection that was admitted last is not read from, ms. */
  lastWaitMs = 0;

  constructor(private readonly node: ProxyNode) {}

  /** Returns the error for a connection that is refused; else null. An insider (net/reserve.ts) is neither counted nor delayed. */
  admit(connection: Connection, isInsider = false): string | null {
    const { sessions, settings, world } = this.node;
    const count = isInsider ? 0 : sessions.size;
    const refusal = refusalOf(connection, settings.values, 'cache-proxy', count, this.node.requiresPassword());
    const rate = isInsider ? 0 : settings.values['accept-rate-max'];
    this.lastWaitMs = 0;
    if (refusal !== null || rate === 0) return refusal;
    const nowMs = world.clock.monotonicMs();
    const waitMs = Math.max(-BURST_MS, this.nextMs - nowMs);
    if (waitMs > WAIT_MS_MAX) return TOO_MANY_NEW_CLIENTS;
    this.nextMs = nowMs + waitMs + 1000 / rate;
    if (waitMs <= 0) return null;
    this.lastWaitMs = waitMs;
    connection.pauseReading();
    world.timers.after(Math.ceil(waitMs), () => connection.resumeReading());
    return null;
  }
}
