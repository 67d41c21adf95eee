/**
 * A counter on three processes. Start it with 1, 2 and 3 as its argument, and kill any of them.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { startRaft } from 'slotcache/raft';

const [id, port = 7100] = process.argv.slice(2).map(Number);
let count = 0;
const raft = await startRaft({
  id,
  peers: { 1: `127.0.0.1:${port + 1}`, 2: `127.0.0.1:${port + 2}`, 3: `127.0.0.1:${port + 3}` },
  dir: `counter/${id}`,
  timeoutMs: Infinity, // Without a majority it waits.
  machine: {
    apply: (amount) => (count += amount),
    snapshot: () => count,
    restore: (saved) => (count = saved),
  },
});

for (;;) {
  console.log(`count ${await raft.propose(1)}`);
  await sleep(500);
}
