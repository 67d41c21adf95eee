/**
 * VerbContext: what a verb with several steps can do.
 */
import type { Retry } from './caller';
import type { Plain } from './present';

export interface VerbContext {
  /** Sends words of the API. Rejects with a Failure. */
  ask(words: readonly string[], retry: Retry): Promise<Plain>;
  /** Prints a result: `text`, or `value` if JSON is wanted. */
  show(value: unknown, text: string): void;
  /** Prints a line to standard error. */
  say(line: string): void;
  /** Asks the user; null if there is no terminal. */
  confirm(question: string): Promise<boolean | null>;
  /** How long a call may take, and how long nothing may advance. */
  readonly timeoutMs: number;
}

const SAY_EVERY_MS = 1000;

/** Returns a function that prints a line of progress if it is new, and the last one is not too recent. */
export function progressOf(context: Pick<VerbContext, 'say'>): (line: string) => void {
  let [saidMs, said] = [performance.now(), ''];
  return (line) => {
    if (line === said || performance.now() - saidMs < SAY_EVERY_MS) return;
    [saidMs, said] = [performance.now(), line];
    context.say(line);
  };
}
