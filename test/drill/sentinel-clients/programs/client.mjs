// See ../clients.ts for what this program does.
import { setTimeout as sleep } from 'node:timers/promises';

const { CACHE_SENTINELS, CACHE_MASTER_NAME: name, CACHE_PASSWORD: password } = process.env;
const sentinels = CACHE_SENTINELS.split(',').map((each) => ({ host: each.split(':')[0], port: +each.split(':')[1] }));
const [library, way, list] = process.argv.slice(2);
const usesReplicas = way === 'replicas';

const LIBRARIES = {
  async ioredis() {
    const { Redis } = await import('ioredis');
    const timeouts = { connectTimeout: 1000, sentinelCommandTimeout: 1000, socketTimeout: 4000 };
    const options = usesReplicas && timeouts;
    const open = (role) => {
      const cache = new Redis({ sentinels, name, password, sentinelPassword: password, role, ...options });
      return cache.on('error', () => {});
    };
    const master = open('master');
    const reader = usesReplicas ? open('slave') : master;
    return { W: (n) => master.rpush(list, n), R: (key) => reader.get(key) };
  },

  async 'node-redis'() {
    const { createSentinel } = await import('redis');
    const login = { password, ...(usesReplicas && { socket: { connectTimeout: 1000 } }) };
    const options = { nodeClientOptions: login, sentinelClientOptions: login, replicaPoolSize: Number(usesReplicas) };
    const cache = createSentinel({ name, sentinelRootNodes: sentinels, ...options }).on('error', () => {});
    await cache.connect();
    return { W: (n) => cache.rPush(list, String(n)), R: (key) => cache.get(key) };
  },
};

const steps = await LIBRARIES[library]();
for (let n = 0; ; n++) {
  console.log('W', n, await steps.W(n).catch((error) => `- ${error.message}`));
  console.log('R', n, await steps.R(`seed:${n % 20}`).catch((error) => `- ${error.message}`));
  await sleep(10);
}
