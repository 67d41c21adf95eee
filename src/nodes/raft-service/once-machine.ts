/**
 * OnceMachine: applies each proposal once and in the order of its proposer, however often it is in the log.
 *
 * A proposer repeats its commands until it sees them applied, so it numbers them. The state includes the next number of
 * each *run*, which is one start of one member (dissertation §6.3). Entries and snapshots are JSON:
 *
 *   entry      [member, run, number, the oldest number that the proposer still waits for, command]
 *   snapshot   { runs: [[member, run, next number], …], state }
 *
 * An entry without a command stands for a read.
 */
import { asBuffer, isPlainObject } from '../../base';
import type { Entry, NodeId, StateMachine } from '../../raft';

/** The state that `startRaft` replicates. Commands and snapshots must be values that JSON can express. */
export interface Machine<Command, Result, State = unknown> {
  /** Runs at every member, in the same order. It must be synchronous and deterministic. If it throws, `propose` rejects. */
  apply(command: Command): Result;
  /** Returns the whole state. */
  snapshot(): State;
  /** Replaces the whole state, at a start or when this member is far behind. */
  restore(state: State): void;
}

export type Outcome = { readonly result: unknown } | { readonly error: unknown };

type Run = [member: NodeId, run: string, next: number];

/** No message is still under way after so many restarts of its sender. */
const RUNS_PER_MEMBER_MAX = 16;

export class OnceMachine implements StateMachine {
  onApplied: (run: string, number: number, outcome: Outcome) => void = () => {};
  private runs: Run[] = [];

  constructor(private readonly machine: Machine<unknown, unknown>) {}

  nextOf(run: string): number {
    return this.runs.find(([, each]) => each === run)?.[2] ?? 0;
  }

  apply({ data }: Entry): void {
    const [member, run, number, oldest, command] = parse(data) as [...Run, number, unknown];
    if (number !== Math.max(this.nextOf(run), oldest)) return;
    const own = this.runs.filter(([id, each]) => id === member && each !== run).slice(1 - RUNS_PER_MEMBER_MAX);
    this.runs = [...this.runs.filter(([id]) => id !== member), ...own, [member, run, number + 1]];
    this.onApplied(run, number, command === undefined ? { result: undefined } : this.outcomeOf(command));
  }

  snapshot(): Uint8Array {
    return Buffer.from(
      `{"runs":${JSON.stringify(this.runs)},"state":${exactJson(this.machine.snapshot(), 'a snapshot')}}`,
    );
  }

  restore(data: Uint8Array): void {
    const { runs, state } = parse(data) as { runs: Run[]; state: unknown };
    this.runs = runs;
    this.machine.restore(state);
  }

  private outcomeOf(command: unknown): Outcome {
    try {
      return { result: this.machine.apply(command) };
    } catch (error) {
      return { error };
    }
  }
}

/** JSON.stringify alone would silently turn a Map into `{}`, and NaN into null. @throws TypeError */
export function exactJson(root: unknown, what: string): string {
  return JSON.stringify(root, function (this: Record<string, unknown>, key: string, converted: unknown) {
    const value = this[key];
    const isScalar =
      value === null || typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value);
    const isAbsent = value === undefined && root !== undefined && !Array.isArray(this);
    if (isScalar || isAbsent || Array.isArray(value) || isPlainObject(value)) return converted;
    const kind = typeof value === 'number' ? value : Object.prototype.toString.call(value).slice('[object '.length, -1);
    throw new TypeError(`${what} must be JSON, which has no ${kind}; use plain objects, arrays, strings and numbers`);
  });
}

function parse(data: Uint8Array): unknown {
  return JSON.parse(asBuffer(data).toString());
}
