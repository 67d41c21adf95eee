/**
 * Formats a client's line in CLIENT LIST and CLIENT INFO.
 *
 * It has every field of Redis 7.2 in Redis' order, so tools can read the clients of a data node and of a proxy in
 * the same way. For features that a node does not have, the fields have the values
 * of a new Redis client.
 */
import { replyName } from './replies';
import type { CommandSpec } from './table';

/** What the sessions of all nodes have. */
interface Client {
  readonly id: number;
  readonly connection: { readonly remoteAddress: string; readonly localAddress: string; readonly unsentBytes: number };
  readonly name: string;
  /** Monotonic ms. */
  readonly createdMs: number;
  readonly lastActiveMs: number;
  /** Input that was received but not yet processed. */
  readonly parser: { readonly bufferedBytes: number; readonly memoryBytes: number };
  /** The commands queued since MULTI; null outside of a transaction. */
  readonly transaction: { readonly count: number; readonly memoryBytes: number } | null;
  readonly subscriptions?: Readonly<Record<'channel' | 'pattern' | 'shard', { readonly size: number }>> | null;
  readonly lastSpec: CommandSpec | null;
  readonly libraryName: string;
  readonly libraryVersion: string;
  readonly reply: { readonly protocol: 2 | 3 };
  /** The replies that are sent at the end of the turn. */
  readonly out: { readonly length: number };
}

/** What each kind of node finds in its own way. */
interface Details {
  readonly nowMs: number;
  /** Letters as in Redis; an empty text is shown as "N". */
  readonly flags: string;
  readonly followsRedirects?: boolean;
  readonly database: number;
  /** Number of replies, or runs of replies, queued behind those of `out`. */
  readonly waitingCount: number;
  /** Bytes of replies in other queues. */
  readonly waitingBytes: number;
  /** The client that gets its invalidations. */
  readonly redirect?: number;
  readonly user?: string;
}

export function clientLine(client: Client, details: Details): string {
  const { connection, parser } = client;
  const queuedBytes = client.transaction === null ? 0 : client.transaction.memoryBytes;
  const seconds = (sinceMs: number): number => Math.floor((details.nowMs - sinceMs) / 1000);
  const fields: readonly (readonly [string, string | number])[] = [
    ['id', client.id],
    ['addr', connection.remoteAddress],
    ['laddr', connection.localAddress],
    ['fd', client.id],
    ['name', client.name],
    ['age', seconds(client.createdMs)],
    ['idle', seconds(client.lastActiveMs)],
    ['flags', details.flags === '' ? 'N' : details.flags],
    // Only Valkey has this field, and some clients of Redis refuse fields that they do not know.
    ...(details.followsRedirects === true ? [['capa', 'r'] as const] : []),
    ['db', details.database],
    ['sub', client.subscriptions?.channel.size ?? 0],
    ['psub', client.subscriptions?.pattern.size ?? 0],
    ['ssub', client.subscriptions?.shard.size ?? 0],
    ['multi', client.transaction === null ? -1 : client.transaction.count],
    ['qbuf', parser.bufferedBytes],
    ['qbuf-free', Math.max(0, parser.memoryBytes - parser.bufferedBytes)],
    ['argv-mem', 0],
    ['multi-mem', queuedBytes],
    ['rbs', 0],
    ['rbp', 0],
    ['obl', client.out.length],
    ['oll', details.waitingCount],
    ['omem', details.waitingBytes],
    ['tot-mem', parser.memoryBytes + queuedBytes + client.out.length + details.waitingBytes],
    ['events', connection.unsentBytes > 0 ? 'rw' : 'r'],
    ['cmd', client.lastSpec === null ? 'NULL' : replyName(client.lastSpec)],
    ['user', details.user ?? 'default'],
    ['redir', details.redirect ?? -1],
    ['resp', client.reply.protocol],
    ['lib-name', client.libraryName],
    ['lib-ver', client.libraryVersion],
  ];
  return fields.map(([name, value]) => `${name}=${value}`).join(' ');
}
