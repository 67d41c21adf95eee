/**
 * The limits on what a path may cost. They are counted, not timed, so a command is refused on every machine or on none.
 *
 * None of them holds for a command from the master or from a file: it was accepted once, and to refuse it would make the
 * copies differ. A handler spends its work before its first change, so a refusal changes nothing.
 */
import { KIB, MIB } from '../../../base';
import { LimitReached } from '../../../commands';

export const PATH_BYTES_MAX = 128 * KIB;
/** Levels of filters and parentheses in a path, and of groups and classes in a pattern. */
export const NESTING_MAX = 128;
/** Steps of a path that are under way at once, with those of its filters. It keeps the evaluator within the stack. */
export const OPEN_STEPS_MAX = 512;
export const MATCHES_MAX = 2 ** 24;
export const PATTERN_STATES_MAX = 10_000;
/** Every command may take so many steps. A step is the visit of one value, or of three states of a pattern. */
const STEPS_MIN = 1_000_000;
/** It may take so many more for each byte of its documents and arguments. */
const STEPS_PER_BYTE = 4;
/** Documents earn steps up to this size, so that a path that runs away in a huge one ends too. */
const GRANTED_BYTES_MAX = 16 * MIB;
/** Reading or comparing so many bytes counts as one step. */
const BYTES_PER_STEP = 16;

export const PATH_TOO_LONG = `ERR a JSON path may have at most ${PATH_BYTES_MAX} bytes`;
export const PATH_TOO_DEEP = 'ERR the JSON path is nested too deeply';
export const PATTERN_TOO_LARGE = `ERR a pattern in a JSON path may have at most ${PATTERN_STATES_MAX} characters, with its repetitions written out`;
export const TOO_MANY_MATCHES = 'ERR the JSON path has too many matches';
const TOO_MUCH_WORK = 'ERR the JSON path takes too many steps; use fewer descents, unions or nested filters';

/** The work that one command may still do. */
export class Budget {
  private isLimited = true;
  private steps = Infinity;
  private grantableBytes = 0;

  /** A command that names one document many times is granted no more than for all stored data. */
  begin(argumentBytes: number, storedBytes: number): void {
    this.isLimited = true;
    this.steps = STEPS_MIN + argumentBytes * STEPS_PER_BYTE;
    this.grantableBytes = Math.min(storedBytes, GRANTED_BYTES_MAX);
  }

  /** Ends all limits, for a command that must not be refused any more. */
  lift(): void {
    this.isLimited = false;
    this.steps = Infinity;
  }

  /** Adds the steps for a document of this size. */
  grant(bytes: number): void {
    const granted = Math.min(bytes, this.grantableBytes);
    this.grantableBytes -= granted;
    this.steps += granted * STEPS_PER_BYTE;
  }

  /** Spends the steps for passing over values of this size. Large ones are not scanned. */
  skip(bytes: number): void {
    this.read(Math.min(bytes, KIB));
  }

  spend(steps: number): void {
    this.steps -= steps;
    if (this.steps < 0) throw new LimitReached(TOO_MUCH_WORK);
  }

  /** Spends one step, and those for reading so many bytes. */
  read(bytes: number): void {
    this.spend(1 + bytes / BYTES_PER_STEP);
  }

  check(amount: number, limit: number, error: string): void {
    if (amount > limit && this.isLimited) throw new LimitReached(error);
  }
}
