/**
 * A worker of shared-cache.test.ts. With the argument `primary`, it runs four workers with node:cluster, and replaces them at SIGHUP.
 *
 * The "database" is the clock. A writer deletes a key, and then notes when it began and ended. A read that begins more than 100 ms
 * after that end must not get a value that was loaded before that beginning.
 */
const cluster = require('node:cluster');
const { appendFileSync, existsSync, readFileSync, renameSync, writeFileSync } = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');

const note = (line) => appendFileSync('events', `${line}\n`);

async function work() {
  const cache = await require('slotcache/cache').openCache({
    project: process.cwd(),
    private: false,
    name: 'app',
    lingerMs: 3000,
    timeoutMs: 60_000,
    onError() {},
  });
  note(`ready ${process.pid} ${await cache.fetch('first', () => process.pid)}`);
  process.send('ready');
  for (let checks = 0; ; await sleep(2)) {
    const key = `key${Math.floor(10 * Math.random())}`;
    const [begunMs, endedMs] = existsSync(key) ? JSON.parse(readFileSync(key, 'utf8')) : [0, Infinity];
    const nowMs = Date.now();
    const loadedMs = await cache.fetch(key, () => sleep(10, Date.now()));
    if (nowMs > endedMs + 100 && ++checks % 100 === 0) note('checked');
    if (nowMs > endedMs + 100 && loadedMs < begunMs) note(`fault: ${nowMs - endedMs} ms stale`);
    if (Math.random() > 0.02) continue;
    const times = [Date.now(), await cache.delete(key).then(Date.now)];
    writeFileSync(`${process.pid}.tmp`, JSON.stringify(times));
    renameSync(`${process.pid}.tmp`, key);
  }
}

if (process.argv[2] === 'primary' && cluster.isPrimary) {
  for (let i = 0; i < 4; i++) cluster.fork();
  cluster.on('exit', () => cluster.fork());
  process.on('SIGHUP', () => Object.values(cluster.workers).forEach((worker) => worker.process.kill()));
} else {
  work().catch((error) => note(`fault: ${error.message}`));
}
