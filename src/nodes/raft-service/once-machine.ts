/**
 * OnceMachine: applies each proposal once and in the order of its proposer, however often it is in the log.
 *
 * A proposer repeats its commands until it sees them applied, so it numbers them. The state includes the next number of
 * each *run*, which is one start of one member (dissertation §6.3). Entries and snapshots are JSON:
 *
 *   entry      [member, run, number, the oldest number that the proposer still waits for, command, { id } or { change }]
 *   snapshot   { runs: [[member, run, next number], …], roster, answers: [[id, outcome as JSON], …], refusals, state }
 *
 * An entry without a command stands for a read. The files of 0.3.0 have neither the sixth element nor the three fields in
 * the middle. Ids and changes are proposed only after the roster has begun.
 */
import { asBuffer, CacheError, isPlainObject } from '../../base';
import type { Entry, NodeId, StateMachine } from '../../raft';
import { changedRoster, type Roster, type RosterChange } from './roster';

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

/** The entries for which `apply` has thrown, among those after one index and up to another. */
export interface Refusals {
  after: number;
  through: number;
  readonly indexes: number[];
  /** How many there were since the roster began, which is at the same entry for all members; -1 before that. */
  count: number;
}

export interface Extras {
  readonly id?: string;
  readonly change?: RosterChange;
}

type Run = [member: NodeId, run: string, next: number];

/** No message is still under way after so many restarts of its sender. */
const RUNS_PER_MEMBER_MAX = 16;
const ANSWERS_MAX = 10_000;
const ANSWER_CHARS_MAX = 4096;
const REFUSALS_MAX = 1024;

/** The leader appends such an entry itself, so it needs no number. */
export function leaderEntryOf(change: RosterChange): Uint8Array {
  return Buffer.from(JSON.stringify([0, '', -1, 0, null, { change }]));
}

export class OnceMachine implements StateMachine {
  onApplied: (run: string, number: number, outcome: Outcome) => void = () => {};
  onRoster: () => void = () => {};
  roster: Roster | null = null;
  refusals: Refusals = { after: 0, through: 0, indexes: [], count: -1 };
  /** What `apply` has thrown last. */
  lastError: unknown;
  /** The last entry since the last `restore`. A member that has discarded its log gets these entries again. */
  appliedIndex = 0;
  private runs: Run[] = [];
  /** By the id of a command, oldest first. */
  private answers = new Map<string, string>();

  constructor(private readonly machine: Machine<unknown, unknown>) {}

  nextOf(run: string): number {
    return this.runs.find(([, each]) => each === run)?.[2] ?? 0;
  }

  apply({ data, index }: Entry): void {
    if (index <= this.appliedIndex) return;
    this.appliedIndex = index;
    const [member, run, number, oldest, command, extras = {}] = parse(data) as [...Run, number, unknown, Extras?];
    // A snapshot of version 0.3.0 does not say what was refused.
    if (this.refusals.after < 0) this.refusals.after = index - 1;
    this.refusals.through = index;
    if (run === '') return this.changeRoster(extras.change!);
    if (number !== Math.max(this.nextOf(run), oldest)) return;
    const own = this.runs.filter(([id, each]) => id === member && each !== run).slice(1 - RUNS_PER_MEMBER_MAX);
    this.runs = [...this.runs.filter(([id]) => id !== member), ...own, [member, run, number + 1]];
    this.onApplied(run, number, command === undefined ? { result: undefined } : this.outcomeOf(command, extras));
  }

  snapshot(roster = this.roster): Uint8Array {
    const { answers, refusals, runs } = this;
    const head = JSON.stringify({ runs, roster, answers: [...answers], refusals }).slice(0, -1);
    return Buffer.from(`${head},"state":${exactJson(this.machine.snapshot(), 'a snapshot')}}`);
  }

  /** @throws CacheError BAD_LOG */
  restore(data: Uint8Array): void {
    const saved = parse(data) as {
      runs: Run[];
      state: unknown;
      roster?: Roster | null;
      answers?: [string, string][];
      refusals?: Refusals;
    };
    this.appliedIndex = 0;
    this.runs = saved.runs;
    this.roster = saved.roster ?? null;
    this.answers = new Map(saved.answers);
    this.refusals = saved.refusals ?? { after: -1, through: 0, indexes: [], count: -1 };
    try {
      this.machine.restore(saved.state);
    } catch (cause) {
      throw new CacheError('BAD_LOG', `restore() has failed: ${String(cause)}`, { cause });
    }
    this.rosterChanged();
  }

  private changeRoster(change: RosterChange): void {
    this.roster = changedRoster(this.roster, change);
    this.rosterChanged();
  }

  private rosterChanged(): void {
    if (this.roster === null) return;
    this.refusals.count = Math.max(this.refusals.count, 0);
    this.onRoster();
  }

  private outcomeOf(command: unknown, { change, id }: Extras): Outcome {
    const { answers, refusals } = this;
    if (change !== undefined) return attempt(() => this.changeRoster(change));
    if (id !== undefined && answers.has(id)) return outcomeIn(answers.get(id)!);
    const outcome = attempt(() => this.machine.apply(command));
    if ('error' in outcome) {
      this.lastError = outcome.error;
      refusals.indexes.push(refusals.through);
      if (refusals.count >= 0) refusals.count++;
      if (refusals.indexes.length > REFUSALS_MAX) refusals.after = refusals.indexes.shift()!;
    }
    if (id !== undefined) answers.set(id, answerOf(outcome));
    if (answers.size > ANSWERS_MAX) answers.delete(answers.keys().next().value!);
    return outcome;
  }
}

function attempt(work: () => unknown): Outcome {
  try {
    return { result: work() };
  } catch (error) {
    return { error };
  }
}

/** Returns '' for a result that cannot be kept. */
function answerOf(outcome: Outcome): string {
  if ('error' in outcome) {
    const { code, message = outcome.error, name } = Object(outcome.error) as Record<string, unknown>;
    const kept = (field: unknown): unknown =>
      typeof field === 'string' ? field.slice(0, ANSWER_CHARS_MAX) : typeof field === 'number' ? field : undefined;
    return JSON.stringify({ error: kept(String(message)), name: kept(name), code: kept(code) });
  }
  const { result = '' } = attempt(() => exactJson(outcome, 'a result')) as { result?: string };
  return result.length <= ANSWER_CHARS_MAX ? result : '';
}

function outcomeIn(answer: string): Outcome {
  if (answer === '')
    return {
      error: new CacheError(
        'APPLIED_BEFORE',
        'this command was applied before, but only results of up to 4 KiB of JSON are kept',
      ),
    };
  const { error, result, ...fields } = JSON.parse(answer) as { error?: string; result?: unknown };
  return error === undefined ? { result } : { error: Object.assign(new Error(error), fields) };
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
