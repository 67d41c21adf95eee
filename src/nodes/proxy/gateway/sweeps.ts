/**
 * DBSIZE, RANDOMKEY, FLUSHDB and FLUSHALL for a tenant. They never reach a server, where they would concern all tenants.
 * KEYS and SCAN are here too, so that a small tenant does not pay for the keys of a large one.
 *
 * Servers keep no index of prefixes, so the keys are found by SCAN, in pages that delay no other client for long.
 * In a transaction that is impossible, and one command that looks at all keys takes their place.
 */
import { User } from '../../../parts/acl';
import { isLease } from '../../../parts/loading';
import type { Tenant } from '../../../parts/tenants';
import { ReplyError, type CommandArgument, type Reply } from '../../../resp';
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';
import { sendNote } from '../servers/senders';

type Send = (database: number, words: readonly CommandArgument[]) => Promise<Reply>;

export const GATEWAY_USER = User.unrestricted('gateway');

const PAGE_KEYS = 2000;
/** One SCAN of a tenant reads at most so many pages. */
const SCAN_PAGES_MAX = 50;
const LIST_MATCHING = "return redis.call('KEYS', ARGV[1])";
const DELETE_MATCHING =
  "for _, key in ipairs(redis.call('KEYS', ARGV[1])) do redis.call('UNLINK', key) end return redis.status_reply('OK')";

export class Sweep {
  /** The keys that `run` has found. */
  count = 0;
  private readonly startMs: number;

  constructor(
    private readonly node: ProxyNode,
    private readonly tenant: Tenant,
    private readonly name: string,
    private readonly database: number,
  ) {
    this.startMs = node.world.clock.monotonicMs();
  }

  async run(send: Send): Promise<Reply> {
    const { name, node } = this;
    const databases = name === 'FLUSHALL' ? [...Array(node.settings.values.databases).keys()] : [this.database];
    let chosen: Reply = null;
    for (const database of databases) {
      for await (const page of pagesOf(this.tenant.addToPattern(), database, send)) {
        if (name.startsWith('FLUSH')) await send(database, ['UNLINK', ...page]);
        const keys = page.filter((key) => !isLease(key));
        this.count += keys.length;
        // Each key that was seen so far has the same chance.
        if (keys.length > 0) chosen = keys[node.world.random.below(this.count)] ?? chosen;
      }
    }
    return name === 'DBSIZE' ? this.count : name === 'RANDOMKEY' ? chosen : 'OK';
  }

  /** The servers have seen only UNLINKs, so one of them is told that these were the flush of this client. */
  reportFlush(session: Session): void {
    const { count, database, name, node, tenant } = this;
    if (!name.startsWith('FLUSH') || count === 0) return;
    const server = node.backends.owners(2).find(({ takesCommands }) => takesCommands);
    const command = name === 'FLUSHDB' ? `FLUSHDB ${database}` : name;
    const sweep = { command, pattern: tenant.addToPattern().toString(), tookMs: node.beginTurn() - this.startMs };
    if (server !== undefined) sendNote(node, server, session, { keys: count, sweep });
  }

  /** @param pattern given if the command is KEYS */
  async queue(
    pass: (words: readonly CommandArgument[]) => Promise<Reply>,
    pattern: Uint8Array = this.tenant.addToPattern(),
  ): Promise<Reply> {
    const { database, name, node, tenant } = this;
    const { routingKey } = tenant;
    if (!name.startsWith('FLUSH')) {
      // KEYS would concern all slots, and so could not join the other commands of a tenant in a cluster.
      const list = routingKey !== null && node.isFollower ? ['EVAL_RO', LIST_MATCHING, 1, routingKey] : ['KEYS'];
      const keys = ((await pass([...list, pattern])) as Buffer[]).filter((key) => !isLease(key));
      if (name === 'KEYS') return keys;
      return name === 'DBSIZE' ? keys.length : (keys[node.world.random.below(keys.length || 1)] ?? null);
    }
    const isInOneGroup = routingKey !== null || node.backends.ownersOf(database, 2).length === 1;
    if (name === 'FLUSHALL' || !isInOneGroup)
      throw new ReplyError(`ERR a tenant must send this ${name} outside of MULTI`);
    return pass(['EVAL', DELETE_MATCHING, ...(routingKey === null ? [0] : [1, routingKey]), pattern]);
  }
}

/** KEYS in short steps. A key may come twice in a scan. */
export async function listKeys(pattern: Buffer, database: number, send: Send): Promise<Reply> {
  const keys = new Map<string, Buffer>();
  for await (const page of pagesOf(pattern, database, send))
    for (const key of page) keys.set(key.toString('latin1'), key);
  return [...keys.values()];
}

/** Continues a SCAN whose page is empty, with growing pages, until it finds a key. */
export async function skipEmptyPages(
  page: Reply,
  options: readonly Buffer[],
  database: number,
  send: Send,
): Promise<Reply> {
  let [cursor, keys] = page as [Buffer, Buffer[]];
  for (let i = 0; i < SCAN_PAGES_MAX && keys.length === 0 && cursor.toString() !== '0'; i++)
    [cursor, keys] = (await send(database, [
      'SCAN',
      cursor,
      ...options,
      'COUNT',
      Math.min(PAGE_KEYS, 100 * 2 ** i),
    ])) as [Buffer, Buffer[]];
  return [cursor, keys];
}

async function* pagesOf(pattern: Buffer, database: number, send: Send): AsyncIterable<Buffer[]> {
  let cursor = '0';
  do {
    const [next, keys] = (await send(database, ['SCAN', cursor, 'MATCH', pattern, 'COUNT', PAGE_KEYS])) as [
      Buffer,
      Buffer[],
    ];
    if (keys.length > 0) yield keys;
    cursor = next.toString();
  } while (cursor !== '0');
}
