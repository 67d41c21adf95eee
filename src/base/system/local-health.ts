/**
 * LocalHealth: how much longer a process waits for its peers because its own timers come late.
 *
 * On a starved machine, silence says more about the machine than about the peer that is silent. (Dadgar, Phillips,
 * Currey, "Lifeguard: Local Health Awareness for More Accurate Failure Detection", 2018.) A late timer earns a grace,
 * which fades when the timers are on time again. On a machine whose timers are punctual, there is none.
 */

export interface GraceRules {
  /** The grace is this multiple of a delay. */
  readonly factor: number;
  readonly halfLifeMs: number;
  /** Whether the graces of several delays add up. Otherwise the longest counts. */
  readonly addsUp: boolean;
}

export class LocalHealth {
  private exactMs = 0;

  constructor(private readonly rules: GraceRules) {}

  get graceMs(): number {
    return Math.floor(this.exactMs);
  }

  /** A timer has run. The process was awake for `awakeMs` since the last one, and delayed for `lateMs`. */
  timerRan(awakeMs: number, lateMs: number, graceMsMax: number): void {
    const { addsUp, factor, halfLifeMs } = this.rules;
    const keptMs = this.exactMs && this.exactMs * 0.5 ** (awakeMs / halfLifeMs);
    this.exactMs = Math.min(graceMsMax, addsUp ? keptMs + factor * lateMs : Math.max(keptMs, factor * lateMs));
  }
}
