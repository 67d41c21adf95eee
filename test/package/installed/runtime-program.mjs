/** A program of a user, which touches files, sockets, timers and scripts. It prints one line of results. */
import { mkdtempSync } from 'node:fs';
import { connect, createCache, keyPrefix, startGateway, startServer } from 'slotcache';
import { startRaft } from 'slotcache/raft';

const dir = mkdtempSync('data-');
const results = [];

const cache = createCache();
cache.set('key', 'saved');
await cache.save(`${dir}/dump.rdb`);
const copy = createCache();
copy.load(`${dir}/dump.rdb`);
results.push(copy.get('key'));

// The second round finds the files of the first.
for (let round = 0; round < 2; round++) {
  const server = await startServer({ dir, appendonly: true, appendfsync: 'always' });
  const gateway = await startGateway({
    servers: [`127.0.0.1:${server.port}`],
    use: [keyPrefix(() => 'shop:', { transparent: true })],
  });
  const client = await connect(`127.0.0.1:${gateway.port}`);
  results.push(await client.command('EVAL', "return redis.call('INCR', KEYS[1])", 1, 'visits'));
  await client.close();
  await gateway.stop();
  await server.stop();

  let count = 0;
  const raft = await startRaft({
    id: 1,
    peers: { 1: `127.0.0.1:${process.argv[2]}` },
    dir: `${dir}/raft`,
    snapshotEvery: 10,
    machine: { apply: (amount) => (count += amount), snapshot: () => count, restore: (saved) => (count = saved) },
    onError: (error) => results.push(error.message),
  });
  for (let i = 0; i < 50; i++) await raft.propose(1);
  results.push(await raft.read(() => count));
  await raft.stop();
}
console.log(results.join(' '));
