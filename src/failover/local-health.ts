/**
 * LocalHealth: how much longer an observer waits for answers because its own timers come late.
 *
 * On a starved machine, silence says more about the machine than about the node that is silent. (Dadgar, Phillips,
 * Currey, "Lifeguard: Local Health Awareness for More Accurate Failure Detection", 2018.) Each late timer adds to the
 * patience of the observer, which fades when the timers are on time again.
 */
import { isFailpointOn } from '../base';

/** Timers are this late on a healthy machine too. */
const TOLERATED_MS = 50;
/** The node is probably delayed as much as the observer. */
const LATENESS_FACTOR = 2;
const FADE_MS = 4000;

export class LocalHealth {
  extraSilenceMs = 0;

  constructor(private tickedMs: number) {}

  /** A timer that is due every `intervalMs` has fired. */
  tick(nowMs: number, intervalMs: number, extraMsMax: number): void {
    const lateMs = Math.max(0, nowMs - this.tickedMs - intervalMs - TOLERATED_MS);
    this.tickedMs = nowMs;
    if (isFailpointOn('own-stall-counts')) return;
    const keptMs = Math.floor(this.extraSilenceMs * (1 - intervalMs / FADE_MS));
    this.extraSilenceMs = Math.min(extraMsMax, keptMs + LATENESS_FACTOR * lateMs);
  }
}
