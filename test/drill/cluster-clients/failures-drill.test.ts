/**
 * What real clients do when something fails, in slotcache and at the same time in a Redis Cluster. It prints its figures.
 *
 * For each event, each library gets new clients in each way of use: a reader and a writer that run throughout, and one that
 * starts 5 s after the event. Readers do not write, because a redirected write would renew their topology. Each write
 * increments a new key, so the value of that key says how often it has run.
 */
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { clusterSlotOf } from '../../../src/slots';
import { build } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';
import { askOf, infoOf, type Node } from '../../harness/node';
import { insist, sleep, until, within } from '../../harness/until';
import { Authority } from '../../net/authority';
import { Libraries, NO_REPLY, type Send } from './libraries';
import { startRedisCluster, startSlotcache, type Product } from './products';

interface Event {
  readonly begin: (product: Product) => Promise<unknown>;
  /** The clients still run, so those with an old topology meet the node while it is empty or stale. */
  readonly end?: (product: Product) => Promise<unknown>;
  /** A client that runs has no reason to ask for the topology, and so would not notice the event. */
  readonly needsNewReaders?: true;
  readonly cutsWriters?: true;
  readonly stopsWrites?: true;
}

interface Command {
  readonly library: string;
  readonly way: string;
  readonly role: 'reader' | 'writer' | 'late';
  readonly key: string;
  readonly sentMs: number;
  endMs: number;
  reply: string;
}

/** A key of each group, with the value 1. Only the first is affected by the events. */
const KEYS = ['{b}', '{c}', '{a}'];
const SLOT = clusterSlotOf(Buffer.from(KEYS[0]));
const FILL_2_MB = `for i = 1, 5000 do redis.call('SET', KEYS[1] .. ARGV[1] .. ':' .. i, string.rep(i % 10, 400)) end`;
const PAUSE_MS = 100;
const LATE_MS = 5000;
const HANG_MS = 10_000;
/** With its defaults, only this client repeats a command after a timeout. */
const JEDIS_TIMEOUT_MS = 2000;
/** It comes after 250 ms, so a busy machine causes it too. */
const GLIDE_TIMEOUT = '-TimeoutError timed out';
/** It is chance whether a read is on its way when a node dies, and when the client drops that node. */
const READS_BY_CHANCE = 2;
/** Some library takes each of these codes to mean that the command has not run. */
const NOT_RUN = /\b(NOREPLICAS|READONLY|CLUSTERDOWN|MASTERDOWN|TRYAGAIN|LOADING|MOVED)\b/;

const EVENTS: Readonly<Record<string, Event>> = {
  'a new replica': { begin: (product) => product.addReplica(), needsNewReaders: true },
  'a dead replica': { begin: ({ replica }) => replica.kill(), end: ({ replica }) => replica.start() },
  'a frozen replica': {
    begin: (product) => product.setQuorum(1).then(() => product.replica.freeze()),
    end: (product) => product.setQuorum(0).then(() => product.replica.thaw()),
    stopsWrites: true,
  },
  'a dead master': { begin: ({ master }) => master.kill(), end: ({ master }) => master.start(), cutsWriters: true },
  'a move': { begin: (product) => product.move(SLOT) },
};

let libraries: Libraries;
let writeCount = 0;

beforeAll(() => {
  build();
  libraries = new Libraries();
});

/** The clients of one product during one event. */
class Load {
  readonly commands: Command[] = [];
  isOver = false;
  /** The event has happened between these times. */
  beforeMs = 0;
  eventMs = 0;

  constructor(readonly product: Product) {}

  /** Resolves when all clients are connected, with the promises of their ends. */
  async start(): Promise<Promise<void>[]> {
    const clients = [...this.open('reader'), ...this.open('writer')];
    await Promise.all(
      clients.map(async ({ library, send, way }) => {
        for (const key of [...KEYS, ...KEYS])
          await expect.poll(() => send('get', key), { message: `${library} ${way}` }).toBe('1');
      }),
    );
    return this.keepBusy(clients);
  }

  keepBusy(clients: ReturnType<Load['open']>): Promise<void>[] {
    return clients.map(async ({ role, run }) => {
      while (!this.isOver) await Promise.all([run(role === 'reader' ? 'get' : 'incr', KEYS[0]), sleep(PAUSE_MS)]);
    });
  }

  /** Returns the clients that do not work, each with its reason. */
  async startLate({ stopsWrites }: Event): Promise<string[]> {
    const reads = [...KEYS, ...KEYS, ...KEYS].map((key) => ['get', key] as const);
    const writes = KEYS.slice(stopsWrites ? 1 : 0).map((key) => ['incr', key] as const);
    const failures = this.open('late').map(async ({ library, run, way }) => {
      for (const [verb, key] of [...reads, ...writes]) {
        const attempt = () => within(run(verb, key), HANG_MS).then((reply) => reply !== GLIDE_TIMEOUT && reply);
        const reply = await until('a reply', attempt, HANG_MS).catch(() => NO_REPLY);
        if (reply !== '1') return [`${library} ${way} ${reply}`];
      }
      return [];
    });
    return (await Promise.all(failures)).flat();
  }

  open(role: Command['role']) {
    const pairs = libraries.names.flatMap((library) => Object.keys(this.product.ways).map((way) => ({ library, way })));
    // The cluster client of Jedis 5.1 cannot read from replicas.
    return pairs
      .filter(({ library, way }) => library !== 'Jedis' || way !== 'replicas')
      .map(({ library, way }) => {
        const send = libraries.open(library, ...this.product.ways[way]);
        const run: Send = async (verb, tag) => {
          const key = verb === 'get' ? tag : `${tag}write:${writeCount++}`;
          const command = { library, way, role, key, sentMs: performance.now(), endMs: Infinity, reply: NO_REPLY };
          this.commands.push(command);
          command.reply = await send(verb, key);
          command.endMs = performance.now();
          return command.reply;
        };
        return { library, way, role, send, run };
      });
  }
}

/** Waits until all nodes are shown to clients, and all replicas have their data. */
function untilWhole({ seed }: Product): Promise<unknown> {
  return insist('all nodes serve', async () => {
    const ranges = (await askOf(seed, ['CLUSTER', 'SLOTS'])) as [string, number][][];
    const ports = new Set(ranges.flatMap((range) => range.slice(2).map(([, port]) => port)));
    const infos = await Promise.all([...ports].map((port) => infoOf({ port })));
    const known = String(await askOf(seed, ['CLUSTER', 'NODES']))
      .trim()
      .split('\n');
    return (
      ports.size === known.length && infos.filter((info) => info!.master_link_status !== 'up').length === KEYS.length
    );
  });
}

async function fill(product: Product): Promise<void> {
  await untilWhole(product);
  const ranges = (await askOf(product.seed, ['CLUSTER', 'SLOTS'])) as [string, number][][];
  for (const [i, key] of KEYS.entries())
    await insist('the key is set', () => askOf({ port: ranges[i][2][1] }, ['SET', key, 1]));
  // Both tags are in group 1, so a replica loads 80 MB, and the move takes 10 MB of them.
  for (let i = 0; i < 40; i++) await askOf(product.master, ['EVAL', FILL_2_MB, 1, i < 5 ? KEYS[0] : '{f}', i]);
}

/** Returns the late clients of the first load that do not work. */
async function play(event: Event, loads: readonly Load[], authority: string): Promise<string[]> {
  const inBoth = <T>(act: (load: Load) => T) => Promise.all(loads.map(act));
  await libraries.start(authority);
  const ends = (await inBoth((load) => load.start())).flat();
  await inBoth(async (load) => {
    load.beforeMs = performance.now();
    await event.begin(load.product);
    load.eventMs = performance.now();
    if (event.needsNewReaders) ends.push(...load.keepBusy(load.open('reader')));
  });
  await sleep(LATE_MS);
  const unable = await loads[0].startLate(event);
  await inBoth(({ product }) => event.end?.(product));
  await inBoth(({ product }) => untilWhole(product));
  for (const load of loads) load.isOver = true;
  await within(Promise.all(ends), HANG_MS).catch(() => undefined);
  libraries.stop();
  return unable;
}

/** Returns the figures. */
async function judgeWrites(name: string, { beforeMs, commands, eventMs }: Load, proxy: Node): Promise<string> {
  const sent = commands.filter(({ key }) => !KEYS.includes(key));
  const values = (await askOf(proxy, ['MGET', ...sent.map(({ key }) => key)])) as (string | null)[];
  const writes = sent.map((write, i) => ({ ...write, runs: Number(values[i]) }));
  const twice = writes.filter(({ runs }) => runs > 1);
  const own = twice.filter(({ endMs, library, runs, sentMs, way }) => {
    const wasCut = EVENTS[name].cutsWriters && sentMs < eventMs && endMs > beforeMs && runs === 2;
    const hasTimedOut =
      library === 'Jedis' && !EVENTS[name].stopsWrites && endMs - sentMs >= (runs - 1) * JEDIS_TIMEOUT_MS;
    return !way.startsWith('proxy') && (wasCut || hasTimedOut);
  });
  const misled = twice.filter((write) => !own.includes(write));
  const denied = writes.filter(({ reply, runs }) => runs > 0 && NOT_RUN.test(reply));
  expect.soft(misled, `${name}: writes that ran twice because of a reply`).toEqual([]);
  expect.soft(denied, `${name}: writes that ran although their error denies it`).toEqual([]);
  if (EVENTS[name].stopsWrites)
    expect
      .soft(
        writes.some(({ reply }) => reply.includes('UNKNOWNOUTCOME')),
        `${name}: the quorum times out`,
      )
      .toBe(true);
  const repeats = own.map(({ library, runs }) => `${library} ran ${runs} times`).join(', ') || 'none';
  return `${writes.length} writes, ${misled.length} repeated after a reply, ${denied.length} denied; own repeats: ${repeats}`;
}

/** Returns the figures. Clients of the proxy are compared with the cluster clients that read at the same nodes. */
function judgeReads(name: string, ours: Load, theirs: Load): string[] {
  const readsOf = ({ commands }: Load, way: string) =>
    commands.filter((each) => each.role === 'reader' && each.way === way);
  const failed = (reads: Command[]) => reads.filter(({ reply }) => reply !== '1');
  const figuresOf = (reads: Command[]) =>
    `${failed(reads).length} of ${reads.length} (${reads.filter(({ reply }) => reply === GLIDE_TIMEOUT).length} GLIDE timeouts)`;
  return Object.keys(ours.product.ways).map((way) => {
    const both = [readsOf(ours, way), readsOf(theirs, way.endsWith('replicas') ? 'replicas' : 'masters')];
    expect
      .soft(
        both[0].filter(({ reply }) => !/^(1$|-)/.test(reply)),
        `${name}: wrong values`,
      )
      .toEqual([]);
    for (const library of libraries.names) {
      const [here, there] = both.map((reads) =>
        failed(reads).filter((read) => read.library === library && read.reply !== GLIDE_TIMEOUT),
      );
      expect
        .soft(here.length, `${name}: ${library} ${way} ${here.at(-1)?.reply}`)
        .toBeLessThanOrEqual(there.length + READS_BY_CHANCE);
    }
    return `failed reads, ${way}: ${both.map(figuresOf).join('; Redis Cluster: ')}`;
  });
}

test.each(['addresses', 'host names and TLS'])('clients do the right thing in failures, with %s', async (kind) => {
  const authority = kind === 'addresses' ? null : new Authority(makeFolder(), 'authority');
  // ioredis turns the name of a seed into its address.
  const tls = authority?.issue('node', '', 2, 'subjectAltName=DNS:localhost,IP:127.0.0.1') ?? null;
  onTestFinished(() => libraries.stop());
  const products = await Promise.all([startSlotcache(tls), startRedisCluster(tls)]);
  await Promise.all(products.map(fill));
  for (const [name, event] of Object.entries(EVENTS)) {
    const [ours, theirs] = products.map((product) => new Load(product));
    const unable = await play(event, [ours, theirs], authority?.cert ?? '');
    expect.soft(unable, `${name}: clients that start afterwards`).toEqual([]);
    const figures = [await judgeWrites(name, ours, products[0].proxy), ...judgeReads(name, ours, theirs)];
    console.log([`${name}: ${unable.length} late clients fail`, ...figures].join('\n  '));
  }
});
