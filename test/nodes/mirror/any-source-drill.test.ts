/**
 * Imports from real servers of each kind under writes, and then switches back and forth while each part fails in turn.
 */
import { afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { clusterSlotOf } from '../../../src/parts/external';
import type { ConfigNode } from '../../../src/public';
import { startCluster } from '../../../src/public/testing';
import { build, connectTo, Daemon, endAll } from '../../harness/daemon';
import { CLOUDS, NEWEST_REDIS, RedisCluster, startRedis, startSentinels } from '../../parts/external/servers';
import { oracleVersion } from '../../compatibility/oracle/oracle-stage';
import { RedisPeer, stopAll, stopLater, type Peer } from '../server/replicas';
import { addressOf, ctlOf } from './stage';

const PASSWORD = 'of-the-old-server';
const OLD_KEYS = 20_000;
const LOGS = Array.from({ length: 12 }, (_, i) => `log:${i}`);
const PATIENCE = { timeout: 40_000, interval: 100 };

interface Source extends Pick<Peer, 'port' | 'say'> {
  /** Planned changes, which no client may notice. */
  change?(): Promise<void>;
  /** Kills a master, and resolves when it has a successor with all acknowledged writes. */
  crash(): Promise<void>;
}

/** Redis may acknowledge a write a moment before it sends it to its replica. That loss is not ours. */
const stopWrites = (master: Peer) => master.say('CLIENT', 'PAUSE', '10000', 'WRITE').then(() => master.say('PING'));

const SOURCES: Record<string, () => Promise<Source>> = {
  async 'a Redis Cluster that reshards and fails over'() {
    const cluster = await RedisCluster.start({ replicas: 2, password: PASSWORD });
    const added = await cluster.addMaster();
    return {
      port: cluster.port,
      say: (...words) => cluster.say(...words),
      async change() {
        for (const [i, key] of LOGS.entries())
          await cluster.moveSlot(clusterSlotOf(Buffer.from(key)), i < 3 ? added : cluster.masters[i % 3], {
            batch: 100,
          });
        await cluster.failOver(1, 'planned');
      },
      crash: () => stopWrites(cluster.masters[0]).then(() => cluster.failOver(0, 'kill')),
    };
  },
  async 'a master behind Sentinel'() {
    const { failOver, master, port, replica } = await startSentinels({ password: PASSWORD });
    let current = master;
    async function crash() {
      await stopWrites(master);
      await failOver('kill');
      current = replica;
    }
    return { port, say: (...words) => current.say(...words), crash };
  },
  async 'a service without PSYNC, CONFIG, CLIENT and HELLO'() {
    const settings = [...CLOUDS.Tair, '--notify-keyspace-events', 'EA', '--appendonly', 'yes'];
    let server = await startRedis({ settings, password: PASSWORD });
    const { directory, port } = server;
    async function crash() {
      await server.stop(true);
      server = stopLater(
        await RedisPeer.start([...settings, '--requirepass', PASSWORD], port, directory, NEWEST_REDIS),
      );
      await server.say('AUTH', PASSWORD);
    }
    return { port, say: (...words) => server.say(...words), crash };
  },
};

/** Appends growing numbers to each log. A write that got an error may or may not have been made. */
async function startLogWriters(port: number) {
  let isOver = false;
  let count = 0;
  const errors = new Map<string, string>();
  const writers = LOGS.map(async (key, i) => {
    const client = await connectTo(port);
    await client.command('HELLO', 2 + (i % 2));
    const acknowledged: string[] = [];
    while (!isOver) {
      const element = `${count++}`;
      const [outcome] = await client.pipeline([['RPUSH', key, element]]);
      if (outcome instanceof Error) errors.set(element, outcome.message);
      else acknowledged.push(element);
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
    await client.close();
    return acknowledged;
  });
  const all = Promise.all(writers);
  all.catch(() => undefined);
  onTestFinished(() => void (isOver = true));
  return {
    errors,
    advance() {
      const progress = () => ({ written: count - errors.size, errors: new Set(errors.values()) });
      const wanted = progress().written + 100;
      return Promise.race([all, expect.poll(progress, PATIENCE).toSatisfy(({ written }) => written > wanted)]);
    },
    stop() {
      isOver = true;
      return all;
    },
  };
}

async function startTarget() {
  const cluster = await startCluster({ proxies: 2, proxySettings: { 'dualwrite-password': PASSWORD } });
  onTestFinished(() => cluster.stop());
  const servers = [1, 2, 3].map((id) => addressOf(cluster.node(`config ${id}`))).join();
  const startMirror = () =>
    new Daemon('dist/bin/cache-mirror.js', ['--config-servers', servers, '--dualwrite-password', PASSWORD]);
  let mirror = startMirror();
  await mirror.says(/is running/);
  const ctl = ctlOf(servers);
  const setMode = (mode: string) => expect.poll(() => ctl(`dualwrite set-mode ${mode}`), PATIENCE).toMatch(/^0 /);

  /** Begins the fault as soon as the leader has begun the switch. */
  async function switchWith(mode: string, fault: () => Promise<unknown>) {
    const leader = cluster.node('config leader').node as ConfigNode;
    const failed = new Promise((resolve) =>
      leader.on('view', function onView({ dualWrite }) {
        if (dualWrite?.phase !== 'switching') return;
        leader.off('view', onView);
        resolve(fault());
      }),
    );
    await Promise.all([setMode(mode), failed]);
    await cluster.restart();
    await cluster.settled();
  }
  const replaceMirror = () => mirror.kill('SIGKILL').then(() => (mirror = startMirror()));
  return { cluster, ctl, replaceMirror, switchWith };
}

beforeAll(build);
afterEach(() => endAll().then(stopAll));

describe.skipIf(oracleVersion === null)('no acknowledged write is lost or repeated', () => {
  test.each(Object.keys(SOURCES))('with %s', async (name) => {
    const source = await SOURCES[name]();
    // Half of the keys share the slots of the logs, so that these take several steps to move.
    const oldKeys = Array.from({ length: OLD_KEYS }, (_, i) =>
      i % 2 ? `old:${i}` : `{${LOGS[(i / 2) % LOGS.length]}}${i}`,
    );
    await Promise.all(oldKeys.map((key) => source.say('SET', key, key)));
    const { cluster, ctl, replaceMirror, switchWith } = await startTarget();

    const imported = ctl(`import ${addressOf(source)}`);
    await Promise.race([
      imported,
      expect.poll(() => ctl('dualwrite show'), { ...PATIENCE, interval: 10 }).toMatch(/phase\W+running/),
    ]);
    const writers = await startLogWriters(cluster.port);
    await source.change?.();
    expect(await imported).toMatch(/^0 [^]*\b0 differing keys/);

    const faults = [
      () => cluster.kill(cluster.groupOf(LOGS[0])),
      () => cluster.kill('config leader'),
      () => cluster.kill('proxy 2'),
      replaceMirror,
    ];
    for (const [i, fault] of faults.entries()) {
      await writers.advance();
      await switchWith(i % 2 === 0 ? 'target-first' : 'source-first', fault);
    }
    expect([...writers.errors.values()]).toEqual([]);
    await switchWith('target-first', () => source.crash());
    await writers.advance();
    await switchWith('source-first', async () => undefined);
    await writers.advance();
    const acknowledged = await writers.stop();

    expect(await ctl('dualwrite verify')).toMatch(
      new RegExp(`^0 [^]*\\b0 differing keys of ${OLD_KEYS + LOGS.length}\\b`),
    );
    expect(await ctl(`import ${addressOf(source)} --switch`)).toMatch(/^0 /);
    const proxy = await connectTo(cluster.port);
    onTestFinished(() => proxy.close());
    for (const say of [source.say, (...words: string[]) => proxy.command(...words)]) {
      const logs = (await Promise.all(LOGS.map((key) => say('LRANGE', key, '0', '-1')))) as string[][];
      expect(logs.map((log) => log.filter((element) => !writers.errors.has(element)))).toEqual(acknowledged);
      expect(await Promise.all(oldKeys.map((key) => say('GET', key)))).toEqual(oldKeys);
    }
  });
});
