/**
 * Memory that clients take without writing anything. The peaks include the queues of sockets, as the limit of a container does.
 */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { readdir, readlink } from 'node:fs/promises';
import { connect } from 'node:net';
import { KIB, numberAfter, sum } from '../../../src/base';
import { encodeCommand } from '../../../src/resp';
import { askOf, connectResp3, infoOf, type Node } from '../../harness/node';
import { sleep, until } from '../../harness/until';
import { NOISE, times, type Scenario, type Stage } from './stage';

export const READ_SCENARIOS: Record<string, Scenario> = {
  tracking: {
    does: 'three clients track all keys of a full cache',
    async play(stage) {
      const count = 1000 * Math.floor(Math.min(1.5e6, stage.dataBytes / 85) / 1000);
      await stage.fill(count * 40, 40, (i, value) => [['SET', `key:${i}`, value]]);
      await atEachNode(stage, async (node) => {
        const readers = await Promise.all(times(3, () => connectResp3(node, undefined, { push() {} })));
        for (const reader of readers) await reader.command('CLIENT', 'TRACKING', 'ON');
        for (let first = 0; first < count; first += 1000) {
          const reads = times(1000, (i) => ['GET', `key:${first + i}`]);
          await Promise.all(readers.map((reader) => stage.send(reads, reader)));
        }
        for (const reader of readers) await reader.close();
      });
    },
  },
  'fan-out': {
    does: '1,000 subscribers get long and short messages, at a full cache',
    play: (stage) =>
      atEachNode(stage, async (node) => {
        const messages = [...times(3, () => 120_000), 1e6, ...times(1000, () => 200)].map((n) => NOISE.subarray(0, n));
        const bytes = sum(messages, (message) => encodeCommand(['message', 'news', message]).length);
        const subscribers = [];
        for (let i = 0; i < 1000; i++) {
          const socket = connect(node.port, '127.0.0.1').on('error', () => undefined);
          socket.write('SUBSCRIBE news\r\n');
          await once(socket, 'data');
          subscribers.push({ socket: socket.resume(), end: socket.bytesRead + bytes });
        }
        await stage.send(messages.map((message) => ['PUBLISH', 'news', message]));
        for (const { socket, end } of subscribers) await until(() => socket.closed || socket.bytesRead === end);
        const closed = subscribers.filter(({ socket }) => socket.closed).length;
        stage.expect(closed === 0, `${node.name} has closed ${closed} subscribers`);
        for (const { socket } of subscribers) socket.destroy();
      }),
  },
  flood: {
    does: 'four publishers send 1 GB to subscribers at all nodes, which pause in turn',
    groups: [2, 2],
    clusterClients: true,
    async play(stage) {
      const nodes = [...new Set([stage.front, ...(stage.options.isPeer ? [] : stage.cluster.servers)])];
      const counts = nodes.map(() => -1);
      for (const [i, node] of nodes.entries())
        (await connectResp3(node, undefined, { push: () => counts[i]++ })).tell('SUBSCRIBE', 'news');
      await until(() => counts.every((count) => count === 0));
      // This subscriber may be closed, but until then the proxy needs the long messages too.
      connect(stage.front.port, '127.0.0.1')
        .on('error', () => undefined)
        .resume()
        .write('SUBSCRIBE other\r\n');
      const count = 500;
      const pair = Buffer.concat([
        encodeCommand(['PUBLISH', 'other', NOISE.subarray(0, 500_000)]),
        encodeCommand(['PUBLISH', 'news', 'x']),
      ]);
      const publishing = [stage.master, stage.master, stage.front, nodes.at(-1)!].map(async ({ port }) => {
        const socket = connect(port, '127.0.0.1');
        for (let i = 0; i < count; i++) socket.write(pair);
        socket.write('QUIT\r\n');
        const error = /-.*/.exec((await socket.toArray()).join(''));
        stage.expect(error === null, String(error));
      });
      for (const node of [...nodes].reverse()) {
        process.kill(node.process.pid, 'SIGSTOP');
        await sleep(700);
        process.kill(node.process.pid, 'SIGCONT');
        await sleep(300);
      }
      await Promise.all(publishing);
      await until('all arrive', () => counts.every((each) => each === 4 * count), 10_000).catch(() => undefined);
      stage.values['lost'] = sum(counts, (each) => 4 * count - each);
      stage.expect(stage.values['lost'] === 0, `of ${4 * count} messages, the subscribers got ${counts.join(', ')}`);
    },
  },
  stalled: {
    does: '100 and 400 clients ask for 20 MB each and never read, at a full cache',
    play: (stage) =>
      atEachNode(stage, async (node) => {
        for (const count of [100, 400]) {
          const sockets = times(count, () => connect(node.port, '127.0.0.1').on('error', () => undefined));
          for (const socket of sockets) socket.write('GET 0\r\n'.repeat(1250));
          await sleep(3000);
          for (const socket of sockets) socket.destroy();
        }
      }),
  },
};

/** Fills the cache, and does the work at the data node and at the proxy. No key may go, and no write may fail. */
async function atEachNode(stage: Stage, work: (node: Node) => Promise<void>): Promise<void> {
  const { front, master, values } = stage;
  const roomBytes = 0.9 * stage.dataBytes - Number((await infoOf(master))!['used_memory']);
  await stage.fill(roomBytes, 16_000, (i, value) => [['SET', i, value]]);
  await askOf(master, ['CONFIG', 'SET', 'maxmemory-policy', 'allkeys-lru']);
  const writer = await master.connect();
  let isOver = false;
  const watching = [
    () => stage.send([['SET', 'small', 'write']], writer),
    async () => stage.notePeak('serverMiB', { peakBytes: await chargedBytes(master) }),
    async () => stage.notePeak('proxyMiB', { peakBytes: await chargedBytes(front) }),
  ].map(async (step) => {
    for (; ; await sleep(50)) {
      if (isOver) return;
      await step();
    }
  });
  try {
    for (const node of new Set([master, front])) await work(node);
  } finally {
    isOver = true;
    await Promise.all(watching);
  }
  values['evicted'] = Number((await infoOf(master))!['evicted_keys']);
  stage.expect(values['evicted'] === 0, 'keys were evicted');
}

/** The resident size and the queues. A closed socket has no descriptor but may still have bytes, so the port counts too. */
async function chargedBytes({ port, process: { pid } }: Node): Promise<number> {
  const folder = `/proc/${pid}/fd`;
  const own = new Set(
    await Promise.all((await readdir(folder)).map((fd) => readlink(`${folder}/${fd}`).catch(String))),
  );
  const table = readFileSync('/proc/net/tcp', 'latin1');
  const status = readFileSync(`/proc/${pid}/status`, 'latin1');
  const queues = table
    .split('\n')
    .slice(1, -1)
    .map((line) => line.trim().split(/ +/))
    .filter((row) => parseInt(row[1].slice(-4), 16) === port || own.has(`socket:[${row[9]}]`))
    .flatMap((row) => row[4].split(':'));
  return numberAfter('VmRSS', status)! * KIB + sum(queues, (hex) => parseInt(hex, 16));
}
