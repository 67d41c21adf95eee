/**
 * Changes that wait on a master's disk, for a replica that is away or has not caught up.
 */
import { afterEach, describe, expect, test } from 'vitest';
import { MIB, Random, realWorld } from '../../../src/base';
import { NO_CONNECTION } from '../../../src/net';
import { DataNode } from '../../../src/nodes/server/data-node';
import { serverSettings } from '../../../src/nodes/server/settings';
import { ReplicaFeed } from '../../../src/parts/replication';
import { SimulatedDisk } from '../../../src/testing/disk';
import { play } from '../../cluster/moves/virtual-stage';
import { memoryClient } from '../../harness/memory-client';
import { until } from '../../harness/until';
import { QUIET_MASTER, RawReplica } from './raw-replica';

const VALUE_BYTES = 100_000;
const masters: Master[] = [];
afterEach(() => Promise.all(masters.splice(0).map(({ node }) => node.stop())));

/** A node with a simulated disk and a clock that stands still. */
class Master {
  nowMs = 1_700_000_000_000;
  /** The commands that `write` has sent. */
  written = '';
  log = '';
  readonly node: DataNode;
  readonly client: ReturnType<typeof memoryClient>;

  constructor(
    settings = {},
    readonly disk = new SimulatedDisk(new Random(1), { directories: ['/data'] }),
  ) {
    const table = serverSettings();
    table.assign({
      ...QUIET_MASTER,
      save: '3600 1',
      'repl-backlog-size': '64kb',
      port: '0',
      dir: '/data',
      ...settings,
    });
    disk.onPending = () => void setImmediate(() => disk.runPending());
    const clock = { wallMs: () => this.nowMs, monotonicMs: () => this.nowMs };
    this.node = new DataNode(realWorld({ clock, files: disk, log: (_, line) => (this.log += `${line}\n`) }), table);
    this.client = memoryClient(this.node);
    masters.push(this);
  }

  async start(): Promise<void> {
    this.node.persistence.lockDirectoryAtStart();
    await this.node.persistence.start();
    this.node.replication.start();
  }

  get files(): string[] {
    return this.disk.list('/data').filter((name) => name.startsWith('temp-backlog'));
  }

  async write(megabytes: number): Promise<void> {
    for (let i = 0; i < megabytes * 10; i++) {
      const value = ''.padEnd(VALUE_BYTES, `${this.written.length} `);
      this.written += `*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$${VALUE_BYTES}\r\n${value}\r\n`;
      await this.client.command('SET', 'k', value);
    }
  }

  /** Lets a replica join and leave. Returns the command with which it would return. */
  async loseReplica(): Promise<string> {
    const replica = new RawReplica(this);
    const { id, offset } = await replica.join();
    replica.connection.destroy();
    await until(() => this.node.replication.feeds.all.length === 0);
    return `PSYNC ${id} ${offset + 1}`;
  }

  async expectAllAt(replica: RawReplica): Promise<void> {
    await until(() => replica.received.length > this.written.length || replica.isClosed);
    await until(() => replica.received.endsWith(this.written) || replica.isClosed);
    expect(replica.isClosed).toBe(false);
  }
}

describe('a replica that was away', () => {
  test('gets exactly what it has missed, and then the files are removed', async () => {
    const master = new Master();
    const psync = await master.loseReplica();
    await master.write(20);
    expect(master.files).toHaveLength(2);
    expect(master.node.replication.feeds.backlog!.memoryBytes).toBeLessThan(3 * MIB);
    const replica = new RawReplica(master);
    expect((await replica.ask(psync)).slice(0, 9)).toBe('+CONTINUE');
    replica.say('REPLCONF ACK 1');
    await master.write(1);
    await master.expectAllAt(replica);
    await until(() => master.files.length === 0);
    await master.write(2);
    expect(master.files).toEqual([]);
  });

  test('may take longer than repl-timeout to catch up', async () => {
    const master = new Master({ 'repl-timeout': '3' });
    const psync = await master.loseReplica();
    await master.write(4);
    const { feeds } = master.node.replication;
    const connection = { ...NO_CONNECTION, write: ({ length }: Uint8Array) => (connection.unsentBytes += length) > 0 };
    const feed = new ReplicaFeed(connection);
    feeds.attachAt(feed, Number(psync.split(' ')[2]) - 1);
    for (let second = 0; second < 10; second++) {
      master.nowMs += 1000;
      connection.unsentBytes = 0;
      feeds.acknowledge(feed, feed.position, 0);
      feeds.drained(feed);
      feeds.tick();
    }
    expect([feed.state, feed.isJoining]).toEqual(['online', true]);
  });

  test('is also awaited if its connection stays open', async () => {
    const master = new Master();
    const { id, offset } = await new RawReplica(master).join();
    await until(() => master.node.replication.feeds.all[0].hasAcknowledged);
    master.nowMs += 3000;
    await until(() => master.node.replication.diskBacklog.neededFrom < Infinity);
    await master.write(2);
    const replica = new RawReplica(master);
    replica.say(`PSYNC ${id} ${offset + 1}`);
    await master.expectAllAt(replica);
  });

  test.each<[string, (master: Master) => unknown]>([
    ['the setting is 0', ({ client }) => client.command('CONFIG', 'SET', 'repl-backlog-disk-size', '0')],
    ['the setting is exceeded', ({ client }) => client.command('CONFIG', 'SET', 'repl-backlog-disk-size', '3mb')],
    ['half of the disk is taken', ({ disk }) => (disk.capacityBytes = 7 * MIB)],
    ['others fill the disk', ({ disk }) => (disk.capacityBytes = MIB)],
    ['a write fails', ({ disk }) => disk.failNext('write', 'EIO')],
    ['the master saves nothing', ({ client }) => client.command('CONFIG', 'SET', 'save', '')],
    ['repl-backlog-ttl is over', (master) => (master.nowMs += 101_000)],
  ])('is given up if %s', async (_, cause) => {
    const master = new Master({ 'repl-backlog-ttl': '100' });
    const psync = await master.loseReplica();
    await master.write(2);
    expect(master.files).toHaveLength(1);
    await cause(master);
    await master.write(4);
    await until(() => master.files.length === 0);
    expect(await new RawReplica(master).ask(psync)).toMatch(/^\n*\+FULLRESYNC/);
  });

  test('is sent no byte that the disk has changed', async () => {
    const master = new Master();
    const psync = await master.loseReplica();
    await master.write(2);
    master.disk.flip(`/data/${master.files[0]}`, 8 * 500_000);
    const replica = new RawReplica(master);
    replica.say(psync);
    await until(() => replica.isClosed);
    expect(replica.received.length).toBeLessThan(500_000);
    expect(master.log).toContain('it has changed since it was written');
    expect(await new RawReplica(master).ask(psync)).toMatch(/^\n*\+FULLRESYNC/);
  });

  test('gets a full copy if that is much smaller than what it has missed', async () => {
    const master = new Master();
    const psync = await master.loseReplica();
    await master.write(36);
    await until(() => master.files.length === 0);
    expect(master.log).toContain('a full copy is much smaller');
    expect(await new RawReplica(master).ask(psync)).toMatch(/^\n*\+FULLRESYNC/);
  });

  test('is not awaited if it is a Valkey, which could not use the files', async () => {
    const master = new Master();
    const replica = new RawReplica(master);
    await replica.ask('REPLCONF capa eof version 9.1.0');
    await replica.sync();
    replica.connection.destroy();
    await until(() => master.node.replication.feeds.all.length === 0);
    await master.write(2);
    expect(master.files).toEqual([]);
  });

  test('leaves no files after a crash and a start of the master', async () => {
    const master = new Master();
    await master.loseReplica();
    await master.write(2);
    const restarted = new Master({ save: '' }, master.disk.crash(new Random(1), 'process'));
    expect(restarted.files).toHaveLength(1);
    await restarted.node.persistence.start();
    expect(restarted.files).toEqual([]);
  });

  async function restart(master: Master, meanwhile = (): void => undefined): Promise<Master> {
    expect(master.node.shutdown()).toBe('ready');
    await master.node.stop();
    meanwhile();
    const restarted = new Master({}, master.disk.crash(new Random(1), 'process'));
    await restarted.start();
    return restarted;
  }

  test('continues although its master has restarted twice, and has written in between', async () => {
    let master = new Master();
    await master.start();
    const psync = await master.loseReplica();
    const missed: string[] = [];
    for (let i = 0; i < 2; i++) {
      await master.write(i === 0 ? 17 : 2);
      missed.push(master.written);
      master = await restart(master);
    }
    await master.write(1);
    const replica = new RawReplica(master);
    replica.say(psync);
    replica.say('REPLCONF ACK 1');
    await until(() => master.files.length === 0 || replica.isClosed);
    await master.expectAllAt(replica);
    const stream = replica.received.replace(/^\+CONTINUE\r\n/, '').replaceAll('*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n', '');
    expect(stream === missed.join('') + master.written).toBe(true);
    expect(master.disk.list('/data')).toEqual(['dump.rdb']);
  });

  test('gets a full copy if the stored backlog is damaged', async () => {
    const master = new Master();
    await master.start();
    const psync = await master.loseReplica();
    await master.write(2);
    const restarted = await restart(master, () => master.disk.flip('/data/slotcache-backlog', 8 * 30_000));
    expect(restarted.log).toContain('The stored replication backlog is not used: it is damaged');
    expect(restarted.disk.list('/data')).toEqual(['dump.rdb']);
    expect(await new RawReplica(restarted).ask(psync)).toMatch(/^\n*\+FULLRESYNC/);
  });

  test.each([0, 1])('needs no full synchronisation in a cluster, as member %i', (index) =>
    play({ priorities: [100, 100] }, async (stage) => {
      const [away, other] = [stage.servers[index], stage.servers[1 - index]];
      await stage.tell(other, 'CONFIG SET repl-backlog-size 16kb', 'CONFIG RESETSTAT');
      await stage.viaProxy('SET old 1', 'WAIT 1 1000');
      away.terminate();
      await stage.runUntil(() => !away.machine.isUp, 20_000);
      for (let i = 0; i < 20; i++) await stage.viaProxy(`APPEND new ${'v'.repeat(10_000)}`);
      await stage.runFor(1000);
      expect(other.node.replication.diskBacklog.bytes).toBeGreaterThan(100_000);
      await stage.recover();
      await stage.runUntil(() => other.node.replication.diskBacklog.bytes === 0, 5000);
      expect(await stage.viaProxy('SET old 2', 'WAIT 1 5000')).toEqual(['OK', 1]);
      expect(await stage.tell(away, 'STRLEN new')).toEqual([200_000]);
      expect(other.node.statistics.fullSyncs).toBe(0);
    }),
  );
});

describe('during a full synchronisation', () => {
  async function synchronising(): Promise<[Master, RawReplica]> {
    const master = new Master({
      save: '',
      'client-output-buffer-limit': 'replica 80mb 0 0',
      'repl-backlog-disk-size': '1gb',
    });
    const replica = new RawReplica(master);
    await replica.ask('REPLCONF capa eof');
    await replica.sync();
    replica.received = '';
    return [master, replica];
  }

  test('writers do not wait, although they write more than the output limit', async () => {
    const [master, replica] = await synchronising();
    await master.write(20);
    expect(master.files).toEqual([]);
    await master.write(70);
    expect(master.node.replication.feeds.backlog!.memoryBytes).toBeLessThan(3 * MIB);
    replica.say('REPLCONF ACK 1');
    await master.expectAllAt(replica);
    expect(master.node.throttle.waits).toBe(0);
    await until(() => master.files.length === 0);
  });

  test('a replica that has loaded its data may not fall further behind', async () => {
    const [master, replica] = await synchronising();
    await master.write(40);
    replica.connection.pauseReading();
    replica.say('REPLCONF ACK 1');
    await master.write(10);
    const { all, backlog } = master.node.replication.feeds;
    // Its lag at the end of the load is known only to a megabyte.
    expect(Math.floor(all[0].bytesBehind(backlog) / 1e6)).toBeOneOf([10, 11]);
  });

  test('nothing is lost if the disk fails', async () => {
    const [master, replica] = await synchronising();
    await master.write(40);
    master.disk.failNext('write', 'EIO');
    await master.write(5);
    expect(master.log).toContain('cannot wait on disk');
    replica.say('REPLCONF ACK 1');
    await master.expectAllAt(replica);
    await until(() => master.files.length === 0);
  });
});
