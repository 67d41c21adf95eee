/**
 * Compares the keyspaces of two servers key by key, at equal offsets of the replication stream.
 *
 * DUMP cannot be compared: our server and redis-server serialize the same value to different bytes, and so may
 * two processes of the same program, because the order of a hash table differs. Therefore values are compared
 * by type, digest, and expiry in milliseconds. Streams are also compared by their IDs and groups, which the
 * digest does not cover.
 */
import type { Client } from '../../src/net';
import type { Reply } from '../../src/resp';
import { sleep } from '../harness/until';
import type { Member } from './member';

export const DATABASES = 4;
const ATTEMPTS_MAX = 40;
const PAUSE_MS = 25;
const SHOWN_MAX = 5;
/** More than any database has, so that one SCAN covers it. */
const KEYS_MAX = 1_000_000;

/** Describes a keyspace: a text for each database and key. */
type Facts = ReadonlyMap<string, string>;

/**
 * How streams are compared: `whole`, or without the details that a master of version 7.0 does not replicate.
 * These are repeated deliveries to a consumer, consumers that got no entries, and how much a group has read.
 */
export type Strictness = 'whole' | 'as-replicated-by-7.0';

/** Waits until the replica has the master's offset, then returns the differences. */
export async function differences(master: Member, replica: Member, strictness: Strictness): Promise<string[]> {
  for (let attempt = 1; ; attempt++) {
    await removeDue(master.client);
    const offset = await replica.untilInSync(master);
    const [its, mine] = await Promise.all([factsOf(master.client, strictness), factsOf(replica.client, strictness)]);
    await removeDue(master.client);
    // If the offset has changed, a key expired or a ping was sent meanwhile, perhaps between the two reads.
    const wasStill = (await master.offset()) === offset;
    if (!wasStill && attempt < ATTEMPTS_MAX) {
      await sleep(PAUSE_MS);
      continue;
    }
    const found = compare(its, mine);
    return wasStill ? found : [...found, `${master.name} never stopped changing`];
  }
}

/** SCAN deletes expired keys. KEYS only skips them. */
async function removeDue(client: Client): Promise<void> {
  const ask = (index: number): Promise<Reply>[] => [
    client.command('SELECT', index),
    client.command('SCAN', 0, 'COUNT', KEYS_MAX),
  ];
  await Promise.all([...databases().flatMap(ask), client.command('SELECT', 0)]);
}

async function factsOf(client: Client, strictness: Strictness): Promise<Facts> {
  const facts = new Map<string, string>();
  for (const index of databases()) {
    await client.command('SELECT', index);
    const [keys, size] = await Promise.all([client.command('KEYS', '*'), client.command('DBSIZE')]);
    facts.set(`database ${index}`, `${String(size)} keys`);
    const names = (keys as string[]).sort();
    const values = await Promise.all(names.map((name) => factsOfKey(client, name, strictness)));
    names.forEach((name, i) => facts.set(`${index} ${JSON.stringify(name)}`, values[i]));
  }
  await client.command('SELECT', 0);
  return facts;
}

async function factsOfKey(client: Client, key: string, strictness: Strictness): Promise<string> {
  const replies = await Promise.all([
    client.command('TYPE', key),
    client.command('PEXPIRETIME', key),
    client.command('DEBUG', 'DIGEST-VALUE', key),
  ]);
  const [type, expiresAt, digest] = replies;
  // Our server stores the expiry as a double, so it is compared as a number.
  const facts = `${String(type)} ${Number(expiresAt)} ${String(digest)}`;
  return type === 'stream' ? `${facts} ${await streamFacts(client, key, strictness)}` : facts;
}

/** Fields about internal structure or access times, and those that Redis 7 lacks. */
const NOT_COMPARED: ReadonlySet<string> = new Set([
  'radix-tree-keys',
  'radix-tree-nodes',
  'seen-time',
  'active-time',
  'entries',
  // It follows from the other fields, by rules that Redis 8 has corrected.
  'lag',
  ...'idmp-duration idmp-maxsize pids-tracked iids-tracked iids-added iids-duplicates nacked-count'.split(' '),
]);
const NOT_REPLICATED: ReadonlySet<string> = new Set(['consumers', 'entries-read', 'pel']);

async function streamFacts(client: Client, key: string, strictness: Strictness): Promise<string> {
  try {
    const reply = await client.command('XINFO', 'STREAM', key, 'FULL', 'COUNT', 0);
    return JSON.stringify(withoutFields(reply, strictness));
  } catch (error) {
    // The key expired between two commands.
    return (error as Error).message;
  }
}

function withoutFields(value: Reply, strictness: Strictness): unknown {
  if (!Array.isArray(value)) return typeof value === 'bigint' ? String(value) : value;
  const isMap = typeof value[0] === 'string' && /^(length|name)$/.test(value[0]) && value.length % 2 === 0;
  if (!isMap) return value.map((each) => withoutFields(each, strictness));
  const fields: unknown[] = [];
  for (let i = 0; i < value.length; i += 2) {
    const name = value[i] as string;
    if (NOT_COMPARED.has(name) || (strictness !== 'whole' && NOT_REPLICATED.has(name))) continue;
    fields.push(name, withoutFields(value[i + 1], strictness));
  }
  return fields;
}

function compare(its: Facts, mine: Facts): string[] {
  const found: string[] = [];
  for (const key of new Set([...its.keys(), ...mine.keys()])) {
    const [should, is] = [its.get(key), mine.get(key)];
    if (should !== is) found.push(`${key} is ${is ?? 'missing'}, should be ${should ?? 'missing'}`);
  }
  return found.length <= SHOWN_MAX ? found : [...found.slice(0, SHOWN_MAX), `… ${found.length} differences`];
}

function databases(): number[] {
  return Array.from({ length: DATABASES }, (_, index) => index);
}
