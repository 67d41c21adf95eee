/**
 * Violation: a promise was broken in a simulation.
 *
 * `rule` is the name of the invariant (R1 … R10, F1 … F6, C1 … C6; the checks of each stage describe them). It is
 * 'liveness' if a pending request did not finish, and 'assertion' if an assertion in the tested code failed.
 */
export class Violation extends Error {
  override readonly name = 'Violation';

  constructor(
    readonly rule: string,
    message: string,
  ) {
    super(`${rule}: ${message}`);
  }
}

/** Throws a Violation if the promise is broken. */
export function demand(isKept: boolean, rule: string, message: () => string): asserts isKept {
  if (!isKept) throw new Violation(rule, message());
}

/**
 * Counts rare events in a simulation, by name.
 *
 * A run without violations proves little if nothing difficult happened in it. Difficult situations are therefore
 * counted, and a long run is invalid if one of them never occurred. FoundationDB's CODE_PROBE has the same purpose.
 * {@link PROBES} in simulation.ts lists the required events.
 */
export class Probes {
  readonly counts = new Map<string, number>();

  /** Adds occurrences of an event. */
  saw(name: string, times = 1): void {
    if (times > 0) this.counts.set(name, (this.counts.get(name) ?? 0) + times);
  }
}
