/**
 * Verb: the declaration of one command of cachectl. verbs.ts has the table.
 */
import type { Dialogue } from './dialogue';

/** The options of a verb by their long names. Options that were not given are absent. */
export type VerbOptions = Readonly<Record<string, string | boolean | undefined>>;

export interface Verb {
  /** One word or two. */
  readonly name: string;
  /** Arguments in the form of commander: `<needed> [optional] <several...>`. */
  readonly syntax: string;
  readonly description: string;
  /** Flags in the form of commander, each with its description. */
  readonly options?: readonly (readonly [flags: string, description: string])[];
  /**
   * `read`: may be repeated at any server. `change`: applied once. `long`: a change that replies when it is
   * complete, with progress shown.
   */
  readonly kind: 'read' | 'change' | 'long';
  /** The words of the API. */
  readonly words: (args: readonly string[], options: VerbOptions) => string[];
  /** For a verb that does more than send its words and show the reply. */
  readonly steps?: (dialogue: Dialogue, words: readonly string[], options: VerbOptions) => Promise<void>;
}

export function named(name: string, value: string | boolean | undefined): string[] {
  return typeof value === 'string' ? [name, value] : [];
}

export function flag(name: string, isGiven: string | boolean | undefined): string[] {
  return isGiven === true ? [name] : [];
}
