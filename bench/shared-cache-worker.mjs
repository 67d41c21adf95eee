/**
 * A worker of shared-cache.ts. It is not bundled, so that it imports the packages as an application does.
 */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

const AT_ONCE = 8;
const HOT = { keys: 1000, reads: 300_000, rounds: 9 };
const openCache = async (options) =>
  (await import('slotcache/cache')).openCache({ project: 'bench', lingerMs: 1, ...options });

let values, trace, read;
let loads = 0;

/** Returns a function for the line with a number. The file stays outside the heap, whose size would change the cost of collections. */
function linesOf(name) {
  const bytes = readFileSync(`${process.env.SLOTCACHE_DIR}/${name}`);
  const ends = [-1];
  for (let at = -1; (at = bytes.indexOf(10, at + 1)) >= 0;) ends.push(at);
  const count = ends.push(bytes.length) - 1;
  return (i) => bytes.toString('utf8', ends[i % count] + 1, ends[(i % count) + 1]);
}

function load(key) {
  loads++;
  return JSON.parse(values(key));
}

const KINDS = {
  async openCache(options) {
    const cache = await openCache(options);
    read = (key) => cache.fetch(key, () => load(key));
    return (await cache.stats()).address;
  },
  async 'lru-cache'(maxSize) {
    const { LRUCache } = await import('lru-cache');
    const sizeCalculation = (_, key) => values(key).length;
    const cache = new LRUCache({ maxSize, sizeCalculation, fetchMethod: load });
    read = (key) => cache.fetch(key);
  },
  async Keyv(url) {
    const cache = (await import('@keyv/redis')).createKeyv(url, { throwOnErrors: true });
    await cache.get('connect');
    read = async (key) => (await cache.get(key)) ?? cache.set(key, load(key));
  },
};

const CALLS = {
  async open(kind, settings, name) {
    [values, trace] = [linesOf('values'), linesOf(name)];
    return { pid: process.pid, path: await KINDS[kind](settings) };
  },
  async step(at, end, stride) {
    const serve = async () => {
      while (at < end) await read(trace((at += stride) - stride));
    };
    await Promise.all(Array.from({ length: AT_ONCE }, serve));
    return loads;
  },
  async start(name) {
    const startMs = performance.now();
    await import('slotcache/cache');
    const importedMs = performance.now();
    await openCache({ name });
    return [importedMs - startMs, performance.now() - importedMs];
  },
  /** Fetches one key every 20 ms. Returns the calls of the loader, and the slowest answer in ms. */
  async steady(name, { forMs, loadMs, options, throws }) {
    const cache = await openCache({ name, onError() {} });
    const slowly = async () => {
      await sleep(loadMs);
      if (throws) throw new Error('down');
      return 'loaded';
    };
    const timed = async () => {
      const startMs = performance.now();
      await cache.fetch('k', slowly, options).catch(String);
      return performance.now() - startMs;
    };
    const waits = [];
    for (const endMs = performance.now() + forMs; performance.now() < endMs; await sleep(20)) waits.push(timed());
    const slowestMs = Math.max(...(await Promise.all(waits)));
    return [(await cache.stats()).loads, slowestMs];
  },
  async store(name, options) {
    await (await openCache({ name })).fetch('k', () => 'stored', options);
    return true;
  },
  /** Returns the microseconds to invalidate a tag with each of these numbers of values. */
  async tags(counts) {
    const cache = await openCache({ name: 'tags' });
    const micros = counts.map(() => []);
    for (let round = 0; round < HOT.rounds; round++)
      for (const [i, count] of counts.entries()) {
        // Both kinds of tag are invalidated after the same work.
        const tagOf = (key) => (key < count ? 'measured' : 'other');
        for (let key = 0; key < Math.max(...counts); key += 1000)
          await Promise.all(Array.from({ length: 1000 }, (_, j) => cache.set(key + j, j, { tags: [tagOf(key + j)] })));
        const startMs = performance.now();
        await cache.invalidate('measured');
        micros[i].push(1000 * (performance.now() - startMs));
        if (await cache.has(count - 1)) throw new Error('a value has outlived its tag');
      }
    return micros.map((each) => each.sort((a, b) => a - b)[HOT.rounds >> 1]);
  },
  async hot() {
    const { LRUCache } = await import('lru-cache');
    values = linesOf('values');
    const shapes = {
      'a string': values,
      'a small record': (id) => ({ id, name: `User ${id}`, mail: `${id}@example.com`, age: 36, roles: ['reader'] }),
      'a document': load,
      'a document with `frozen`': load,
      'a row with Dates and `frozen`': (id) => ({ id, name: `User ${id}`, created: new Date(0), seen: new Date(1) }),
    };
    const rows = [];
    for (const [name, valueOf] of Object.entries(shapes)) {
      const ours = await openCache({ name: 'hot', ttlMs: 600_000, frozen: name.includes('frozen') });
      const peer = new LRUCache({ max: HOT.keys, ttl: 600_000, fetchMethod: valueOf });
      const sides = [(key) => ours.fetch(key, () => valueOf(key)), (key) => peer.fetch(key)];
      const nanos = [[], []];
      await ours.clear();
      for (let turn = 0; turn < 2 * HOT.rounds; turn++) nanos[turn % 2].push(await nanosOf(sides[turn % 2]));
      rows.push([name, ...nanos.map((each) => each.sort((a, b) => a - b)[HOT.rounds >> 1])]);
    }
    return rows;
  },
};

async function nanosOf(fetch) {
  const keys = Array.from({ length: HOT.keys }, (_, i) => String(i));
  const startMs = performance.now();
  for (let i = 0; i < HOT.reads; i++) await fetch(keys[i % HOT.keys]);
  return ((performance.now() - startMs) * 1e6) / HOT.reads;
}

process.on('message', (message) => {
  const [name, ...args] = JSON.parse(message);
  void CALLS[name](...args).then((reply) => process.send(reply));
});
