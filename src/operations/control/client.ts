/**
 * ConfigClient: the typed client of the config servers, for cachectl, the admin and the operations.
 *
 * Its route is a parameter: usually a Caller, and for `cachectl --cluster` the API of the admin. A request that fails
 * rejects with a Refusal.
 */
import { PushReply, type Reply } from '../../resp';
import { ClusterView } from '../../slots';
import type { ChangeRequest, Reads, Word } from './requests';

/** A JSON value. */
export type Plain = null | string | number | boolean | readonly Plain[] | { readonly [name: string]: Plain };

/**
 * Whether a request may be sent again after its outcome is unknown. `with-id` adds a request id, so that a server
 * applies it once.
 */
export type Retry = 'always' | 'with-id' | 'never';

export class ConfigClient {
  /** @param send the route; callers use it directly only for words that a user has chosen */
  constructor(readonly send: (words: readonly string[], retry: Retry) => Promise<Plain>) {}

  read<Name extends keyof Reads>(name: Name, ...args: Parameters<Reads[Name]>): Promise<ReturnType<Reads[Name]>> {
    return this.send(wordsOf(name, args), 'always') as Promise<ReturnType<Reads[Name]>>;
  }

  change(...[name, ...args]: ChangeRequest): Promise<Plain> {
    return this.send(wordsOf(name, args), 'with-id');
  }

  async view(): Promise<ClusterView> {
    return ClusterView.parse(await this.read('VIEW GET'));
  }
}

function wordsOf(name: string, args: readonly Word[]): string[] {
  return [...name.split(' '), ...args.map(String)];
}

/**
 * Converts a reply to JSON values: maps become objects, sets and pushes become lists, numbers beyond 2^53
 * become text, and bytes become text with one character for each.
 */
export function plainOf(reply: Reply): Plain {
  if (reply instanceof Map) {
    return Object.fromEntries(Array.from(reply, ([name, value]) => [String(name), plainOf(value)]));
  }
  if (reply instanceof Set) return Array.from(reply, plainOf);
  if (reply instanceof PushReply) return reply.values.map(plainOf);
  if (Array.isArray(reply)) return reply.map(plainOf);
  if (Buffer.isBuffer(reply)) return reply.toString('latin1');
  if (typeof reply === 'bigint') return reply.toString();
  return reply instanceof Error ? reply.message : reply;
}
