/**
 * Verb: the declaration of one command of cachectl. verbs.ts has the table.
 */
import type { ControlVerb } from '../api';
import type { VerbContext } from './dialogue';

/** The options of a verb by their long names. Options that were not given are absent. */
export type VerbOptions = Readonly<Record<string, string | boolean | undefined>>;

export interface Verb {
  /** The name has one word or two, and chooses the words that are sent. */
  readonly name: ControlVerb;
  /** Arguments in the form of commander: `<needed> [optional] <several...>`. */
  readonly syntax?: string;
  readonly description: string;
  /** Flags in the form of commander, each with its description. */
  readonly options?: readonly (readonly [flags: string, description: string])[];
  /**
   * `read`: may be repeated at any server. `change`: applied once. `long`: a change that replies when it is
   * complete, with progress shown.
   */
  readonly kind: 'read' | 'change' | 'long';
  /** For a verb that does more than send its words and show the reply. */
  readonly steps?: (context: VerbContext, words: readonly string[], options: VerbOptions) => Promise<void>;
}

/** The options that were given with a value. */
export function valuesOf(options: VerbOptions): Partial<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(options).filter((pair): pair is [string, string] => typeof pair[1] === 'string'),
  );
}
