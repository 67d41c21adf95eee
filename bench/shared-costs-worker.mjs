/**
 * A worker of shared-costs.ts. It is not bundled, so that it imports the packages as an application does.
 */
import { LRUCache } from 'lru-cache';

const TTL_MS = 600_000;
const KEYS = Array.from({ length: 1000 }, (_, i) => `key:${i}`);
const HOT_READS = 1_000_000;
const rowOf = (id) => ({ id, name: `User ${id}`, created: new Date(0), seen: new Date(1) });
const lines = Array.from({ length: 10 }, (_, i) => ({
  article: `article-${i}`,
  title: `A thing of the kind ${i}`,
  count: i,
}));
const documentOf = (id) => ({ id, customer: 'Ada Lovelace', mail: 'ada@example.com', lines });
const lru = new LRUCache({ max: KEYS.length, ttl: TTL_MS, fetchMethod: rowOf });
const anyKey = () => KEYS[Math.floor(KEYS.length * Math.random())];

let cache, frozen;
let fresh = 0;

/** Returns the number of calls. */
async function repeat(atOnce, call, count = atOnce === 1 ? 2000 : 6000) {
  let left = count;
  const serve = async () => {
    while (left-- > 0) await call();
  };
  await Promise.all(Array.from({ length: atOnce }, serve));
  return count;
}

async function hotReads(fetch) {
  for (let i = 0; i < HOT_READS; i++) await fetch(KEYS[i % KEYS.length]);
  return HOT_READS;
}

function miss(options) {
  const key = `new:${fresh++}`;
  return cache.fetch(key, () => documentOf(key), options?.(key));
}

function cacheOf(redis) {
  return {
    async fetch(key, load) {
      const text = await redis.get(key);
      if (text !== null) return JSON.parse(text);
      const value = await load();
      await redis.set(key, JSON.stringify(value), 'PX', TTL_MS);
      return value;
    },
  };
}

const CALLS = {
  async open(module, settings) {
    const { openCache, Redis } = await import(module);
    if (Redis) cache = cacheOf(new Redis(settings.url));
    if (Redis) return [process.pid];
    const options = { name: 'costs', ttlMs: TTL_MS, lingerMs: 1, timeoutMs: 30_000, ...settings };
    [cache, frozen] = [await openCache(options), await openCache({ ...options, frozen: true })];
    return [process.pid, (await cache.stats()).address];
  },
  /** Each cache loads its own number, so any other is foreign. */
  async foreign(url) {
    const { openCache } = await import('slotcache/cache');
    const places = [{ project: 'shop' }, { project: 'blog' }, { project: 'shop', url }, { project: 'blog', url }];
    let count = 0;
    for (const [i, place] of [...places, places[0]].entries()) {
      if (i === places.length) process.env.NODE_ENV = 'test';
      const users = await openCache({ name: 'users', lingerMs: 1, ...place });
      if ((await users.fetch(7, () => i)) !== i) count++;
    }
    return count;
  },
  write: (value) => cache.set('watched', value).then(() => true),
  async spin(forMs) {
    for (const endMs = performance.now() + forMs; performance.now() < endMs;) await cache.get('watched');
    return (await cache.get('watched')) ?? -1;
  },
  hot: () => hotReads((key) => frozen.fetch(key, () => rowOf(key))),
  lru: () => hotReads((key) => lru.fetch(key)),
  set: (atOnce) => repeat(atOnce, () => cache.set(`own:${anyKey()}`, documentOf(0)), atOnce === 1 ? 1000 : 3000),
  mix: (atOnce) =>
    repeat(
      atOnce,
      async () => {
        for (let i = 0; i < 4; i++) await cache.get(`shared:${anyKey()}`);
        await cache.set(`shared:${anyKey()}`, documentOf(0));
      },
      atOnce === 1 ? 300 : 1000,
    ),
  miss: (atOnce) => repeat(atOnce, miss),
  tagged: (atOnce) => repeat(atOnce, () => miss((key) => ({ tags: [key, `team:${Math.floor(fresh / 100)}`] }))),
  async many() {
    const keys = () => Array.from({ length: 100 }, () => `new:${fresh++}`);
    return (
      100 *
      (await repeat(
        1,
        () => cache.fetchMany(keys(), (missing) => new Map(missing.map((key) => [key, documentOf(key)]))),
        60,
      ))
    );
  },
};

process.on('message', (message) => {
  const [name, ...args] = JSON.parse(message);
  void CALLS[name](...args).then((reply) => process.send(reply));
});
