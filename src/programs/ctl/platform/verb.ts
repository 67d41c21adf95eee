/**
 * PlatformVerb: the declaration of a verb that goes to cache-admin.
 */
import type { Readable } from 'node:stream';
import type { Plain } from '../../../operations';
import type { AdminClient, ApiRequest } from '../../../platform/api';
import { textOf } from '../present';
import type { Usage, VerbContext, VerbOptions } from '../verb';

export interface AdminContext extends Pick<VerbContext, 'show' | 'say' | 'confirm'> {
  /** Whether `--json` was given. */
  readonly isJson: boolean;
  /** Whether a token for an admin was given. */
  readonly hasToken: boolean;
  /** Writes to standard output, and adds nothing. */
  print(text: string): void;
  /** Resolves with the answer of the admin. Rejects with a Failure. */
  send<Answer>(request: ApiRequest<Answer>): Promise<Answer>;
  readonly call: AdminClient;
  /** Downloads from the path of a ticket, or uploads to it. Resolves with the body of the answer. */
  transfer(path: string, upload?: Readable): Promise<Readable>;
  /** Asks for a line; undefined if the input is not a terminal. */
  readonly question: ((text: string) => Promise<string>) | undefined;
  /** Reads a password: from the terminal without showing it, or else the next line of standard input. */
  password(prompt: string): Promise<string>;
}

export interface PlatformVerb extends Usage {
  run(context: AdminContext, args: readonly string[], options: VerbOptions): Promise<void>;
}

/** Requests a list, and prints it as a table. */
export async function listing<Item>(
  context: AdminContext,
  request: ApiRequest<readonly Item[]>,
  rowOf: (item: Item) => Plain,
): Promise<void> {
  const items = await context.send(request);
  context.show(items, textOf(items.map(rowOf)));
}

/** Sends a change. Its answer is shown with --json, and otherwise the text. */
export async function perform(context: AdminContext, request: ApiRequest, text = 'done'): Promise<void> {
  context.show(await context.send(request), text);
}
