// A shop with four workers, logins, a rate limiter, jobs and a cache. It does not know where its Redis is. See shop.test.ts.
import cluster from 'node:cluster';
import { Queue, Worker } from 'bullmq';
import { RedisStore } from 'connect-redis';
import express from 'express';
import session from 'express-session';
import { Redis } from 'ioredis';
import { RateLimiterRedis } from 'rate-limiter-flexible';
import { createClient } from 'redis';
import { openCache, openRedis } from 'slotcache/cache';

async function serve() {
  const warn = (error) => console.warn(error.message);
  const redis = await openRedis({ project: 'shop', lingerMs: 1 });
  const prices = await openCache({ project: 'shop', name: 'prices', maxmemory: '1mb', lingerMs: 1, onError: warn });
  const client = new Redis(redis.ioredis).on('error', warn);
  const store = new RedisStore({ client: await createClient(redis.nodeRedis).on('error', warn).connect() });
  const limiter = new RateLimiterRedis({ storeClient: client, points: 1000, duration: 3600 });
  const orders = new Queue('orders', { connection: redis.bullmq }).on('error', warn);
  new Worker('orders', async () => 'shipped', { connection: redis.bullmq }).on('error', warn);

  const routes = {
    login: (user, request) => (request.session.user = user),
    me: (_, request) => request.session.user,
    visit: async (user) => (await limiter.consume(user)).consumedPoints,
    order: async (jobId) => (await orders.add('order', {}, { jobId })).id,
    preorder: async (jobId) => (await orders.add('order', {}, { jobId, delay: 3_600_000 })).id,
    state: (jobId) => orders.getJobState(jobId),
    reprice: (price) => prices.set('price', price).then(() => price),
    price: () => prices.get('price'),
    browse: (page) => prices.fetch(page, () => crypto.getRandomValues(new Uint8Array(60_000))).then(() => page),
  };
  express()
    .use(session({ store, secret: 'of the drill', resave: false, saveUninitialized: false }))
    .get('/:route/:argument', async (request, response) => {
      response.json((await routes[request.params.route](request.params.argument, request)) ?? null);
    })
    .listen(Number(process.env.PORT), '127.0.0.1');
}

if (cluster.isPrimary) {
  let listening = 0;
  for (let i = 0; i < 4; i++) cluster.fork();
  cluster.on('listening', () => ++listening === 4 && console.log('open'));
  cluster.on('exit', () => process.exit(1));
} else await serve();
