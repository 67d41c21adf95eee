import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { createInterface } from 'node:readline';
import { GlideClient, GlideClusterClient } from '@valkey/valkey-glide';
import { Queue, Worker } from 'bullmq';
import { Cluster, Redis } from 'ioredis';
import { createClient, createCluster } from 'redis';

const [ownPort, authority] = process.argv.slice(2);
const ca = authority && readFileSync(authority);
const ignore = () => undefined;

const LIBRARIES = {
  ioredis(route, seed) {
    const redisOptions = ca ? { tls: { ca } } : {};
    if (route === 'proxy') return new Redis({ ...seed, ...redisOptions }).on('error', ignore);
    return new Cluster([seed], { redisOptions, scaleReads: route === 'replicas' ? 'slave' : 'master' }).on(
      'error',
      ignore,
    );
  },

  'node-redis'(route, seed) {
    const socket = ca ? { tls: true, ca } : {};
    const client =
      route === 'proxy'
        ? createClient({ socket: { ...seed, ...socket } })
        : createCluster({ rootNodes: [{ socket: seed }], defaults: { socket }, useReplicas: route === 'replicas' });
    return client.on('error', ignore).connect();
  },

  GLIDE: (route, seed) =>
    (route === 'proxy' ? GlideClient : GlideClusterClient).createClient({
      addresses: [seed],
      readFrom: route === 'replicas' ? 'preferReplica' : 'primary',
      // On a busy machine, the TLS handshakes with all nodes can take longer than the default of two seconds.
      ...(ca && {
        useTLS: true,
        advancedConfiguration: { connectionTimeout: 60_000, tlsAdvancedConfiguration: { rootCertificates: ca } },
      }),
    }),

  /** The worker counts, so a job that runs twice gives a wrong count. */
  BullMQ(_route, seed) {
    const options = { connection: new Cluster([seed]), prefix: '{jobs}' };
    const queue = new Queue('counts', options);
    const counts = {};
    let finish;
    const worker = new Worker(
      'counts',
      async (job) => finish((counts[job.name] = (counts[job.name] ?? 0) + 1)),
      options,
    );
    for (const each of [queue, worker]) each.on('error', (error) => process.nextTick(() => assert.fail(error)));
    return {
      async incr(key) {
        const done = new Promise((resolve) => (finish = resolve));
        await queue.add(key, {});
        return done;
      },
    };
  },
};

createServer(async (socket) => {
  let client;
  for await (const line of createInterface(socket)) {
    const [library, route, host, port, verb, key] = line.split(' ');
    try {
      client ??= await LIBRARIES[library](route, { host, port: Number(port) });
      socket.write(`${await client[verb](key)}\n`);
    } catch (error) {
      socket.write(`-${error.constructor.name} ${error.message.replaceAll('\n', ' ')}\n`);
    }
  }
}).listen(Number(ownPort), '127.0.0.1', () => console.log('listening'));
