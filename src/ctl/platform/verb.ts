/**
 * PlatformVerb: the declaration of a command of cachectl that goes to cache-admin.
 */
import type { Dialogue } from '../dialogue';
import { textOf, type Plain } from '../present';
import type { Verb, VerbOptions } from '../verb';

export interface AdminDialogue extends Pick<Dialogue, 'show' | 'say' | 'confirm'> {
  /** Whether `--json` was given. */
  readonly isJson: boolean;
  /** Writes to standard output, and adds nothing. */
  print(text: string): void;
  /** Sends a request, such as `GET /hosts`, and resolves with the answer. Rejects with a Failure. */
  request<Answer = Plain>(route: string, body?: object): Promise<Answer>;
  /** Reads a password: from the terminal without showing it, or else the first line of standard input. */
  password(prompt: string): Promise<string>;
}

export interface PlatformVerb extends Pick<Verb, 'name' | 'syntax' | 'description' | 'options'> {
  run(dialogue: AdminDialogue, args: readonly string[], options: VerbOptions): Promise<void>;
}

/** A template for routes, in which each value is one part of the path. */
export function route(parts: TemplateStringsArray, ...values: readonly (string | number)[]): string {
  return String.raw({ raw: parts }, ...values.map(encodeURIComponent));
}

/** Prints `text`, or the answer of the admin if JSON is wanted. */
export function showAs(dialogue: AdminDialogue, answer: object, text: string): void {
  dialogue.show(answer as Plain, text);
}

/** Requests a list, and prints it as a table. */
export async function listing<Item>(
  dialogue: AdminDialogue,
  request: string,
  rowOf: (item: Item) => Plain,
): Promise<void> {
  const items = await dialogue.request<Item[]>(request);
  showAs(dialogue, items, textOf(items.map(rowOf)));
}
