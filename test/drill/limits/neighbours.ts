/**
 * Heavy clients, and what the others notice of them.
 */
import { once } from 'node:events';
import { connect } from 'node:net';
import { MIB } from '../../../src/base';
import { askOf, connectResp3 } from '../../harness/node';
import { sleep, until } from '../../harness/until';
import { NOISE, times, type Scenario, type Stage } from './stage';

const PAGES = 500;
const fillPages = (stage: Stage) => stage.fill(PAGES * 100_000, 100_000, (i, value) => [['SET', `page:${i}`, value]]);
const getPages = (count: number) => times(count, (i) => ['GET', `page:${i % PAGES}`]);

export const NEIGHBOUR_SCENARIOS: Record<string, Scenario> = {
  'late-readers': {
    does: '12 clients ask for 1,000 values of 100 KB each, and read late',
    async play(stage) {
      await fillPages(stage);
      await stage.beside(() => stage.allReadLate(12, getPages(1000), stage.options.seconds * 1000));
      await stage.allReadLate(12, getPages(1000 * stage.scale), 500, stage.master);
      // The short replies at first make the proxy expect more of these.
      await stage.allReadLate(12, [...times(10_000, () => ['GET', 'none']), ...getPages(1000)], 2000);
    },
  },
  'client-limits': {
    does: '100 clients ask for 2 MB each, at a node with limits for its clients',
    async play(stage) {
      await fillPages(stage);
      await askOf(stage.master, [
        'CONFIG',
        'SET',
        'client-output-buffer-limit',
        'normal 32mb 0 0',
        'maxmemory-clients',
        '10%',
      ]);
      for (let round = 0; round < 3; round++) await stage.allReadLate(100, getPages(20), 0);
      await stage.allReadLate(1, getPages(1000), 0);
    },
  },
  'large-replies': {
    does: 'a client reads pipelines of 10,000 values of 100 KB',
    async play(stage) {
      await fillPages(stage);
      await stage.beside(() => stage.repeat(() => stage.allReadLate(1, getPages(10_000), 0)));
    },
  },
  'huge-replies': {
    does: 'a client reads a value of 20 MB again and again',
    async play(stage) {
      await stage.send([['SET', 'huge', NOISE.subarray(0, 20e6)]]);
      const client = await stage.front.connect();
      await stage.beside(() => stage.repeat(() => stage.send([['GET', 'huge']], client)));
    },
  },
  'short-batch': {
    does: 'a client writes 500,000 short commands before it reads',
    async play(stage) {
      const commands = times(500_000, (i) =>
        i % 2 === 0 ? ['SET', i % 1000, 'x'.repeat(50)] : ['GET', (i - 1) % 1000],
      );
      await stage.beside(() => stage.repeat(() => stage.allReadLate(1, commands, 0)));
    },
  },
  'slow-batch': {
    does: 'a client sends pipelines of 20,000 intersections of sets',
    async play(stage) {
      await stage.send(['{s}a', '{s}b'].map((key) => ['SADD', key, ...times(2000, (i) => `member${i}`)]));
      await stage.beside(() =>
        stage.repeat(() =>
          stage.allReadLate(
            1,
            times(20_000, () => ['SINTERCARD', 2, '{s}a', '{s}b']),
            0,
          ),
        ),
      );
    },
  },
  'held-writes': {
    does: '10 clients wait for a frozen replica',
    groups: [2],
    async play(stage) {
      const { isPeer } = stage.options;
      const clients = await Promise.all(times(10, () => stage.front.connect()));
      if (!isPeer) await askOf(stage.master, ['CONFIG', 'SET', 'write-quorum', 1]);
      if (!isPeer) await stage.cluster.servers[1].freeze();
      const commands = [['INCR', 'count'], ...(isPeer ? [['WAIT', 1, 1000]] : [])];
      await stage.beside(() =>
        stage.repeat(() =>
          Promise.all(clients.map((client) => stage.send(commands, client, /^(NOREPLICAS|UNKNOWNOUTCOME)/))),
        ),
      );
    },
  },
  burst: {
    does: 'bursts of 40 and 48 MB on one channel, and a message every 2 ms on another',
    async play(stage) {
      let received = 0;
      let published = 0;
      let isOver = false;
      const frames = await connectResp3(stage.front);
      const small = await connectResp3(stage.front, undefined, { push: () => received++ });
      frames.tell('SUBSCRIBE', 'frames');
      small.tell('SUBSCRIBE', 'invalidations');
      await until(() => received === 1);
      const publisher = await stage.front.connect();
      const publishing = (async () => {
        for (; !isOver; published++)
          await Promise.all([stage.send([['PUBLISH', 'invalidations', 'x']], publisher), sleep(2)]);
      })();
      const share = Math.min(1, stage.scale);
      const bursts = [
        [['PUBLISH', 'frames', NOISE.subarray(0, 40e6 * share)]],
        [['MULTI'], ...times(48 * share, () => ['PUBLISH', 'frames', NOISE.subarray(0, MIB)]), ['EXEC']],
      ];
      await stage.beside(async () => {
        for (const burst of bursts) await Promise.all([stage.send(burst), sleep(stage.options.seconds * 500)]);
      });
      isOver = true;
      await publishing;
      await until('all messages arrive', () => received > published, 5000).catch(() => undefined);
      stage.values['lost'] = published + 1 - received;
      stage.expect(stage.values['lost'] === 0, 'messages are lost');
    },
  },
  'deaf-subscribers': {
    does: '300 subscribers of a busy channel never read, at a full cache',
    async play(stage) {
      await askOf(stage.master, ['CONFIG', 'SET', 'maxmemory-policy', 'allkeys-lru']);
      await stage.fill(stage.dataBytes, 16_000, (i, value) => [['SET', i, value]]);
      for (const node of new Set([stage.front, stage.master])) {
        const sockets = times(300, () => connect(node.port, '127.0.0.1').on('error', () => undefined));
        for (const socket of sockets) socket.write('SUBSCRIBE news\r\n');
        await Promise.all(sockets.map((socket) => once(socket, 'readable')));
        await stage.fill(12e6, 2000, (_, value) => [['PUBLISH', 'news', value]]);
        for (const socket of sockets) socket.destroy();
      }
    },
  },
  workers: {
    does: '5,000 workers wait for jobs, while others use WATCH and WAIT',
    async play(stage) {
      const count = stage.scale < 1 ? 1200 : 5000;
      const jobs = [];
      for (let i = 0; i < count; i++) jobs.push(stage.send([['BRPOP', 'jobs', 0]], await stage.front.connect()));
      await stage.untilInfo(stage.master, 'blocked_clients', String(count));
      await stage.beside(() =>
        stage.repeat(() => stage.send([['WATCH', 'stock'], ['MULTI'], ['INCR', 'stock'], ['EXEC'], ['WAIT', 0, 10]])),
      );
      await stage.send(times(count, (i) => ['LPUSH', 'jobs', i]));
      stage.expect(new Set((await Promise.all(jobs)).map(String)).size === count, 'jobs are lost');
    },
  },
};
