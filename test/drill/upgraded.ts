/**
 * What an operator does before an upgrade, and what must hold after it, on machines as with the chart.
 *
 * The cluster must have its data, the newest level, the values that its operator had set, and else the defaults of this version.
 * A setting can show a default that is not in force. So each data node becomes master once, and has to prove two of them:
 * its writes wait for a replica, and its history brings back a key that the former version has stored.
 */
import assert from 'node:assert/strict';
import type { Redis } from 'ioredis';
import { groupBy, SECOND_MS } from '../../src/base';
import { DEFAULT_CLUSTER_SETTINGS, isRemovedSetting } from '../../src/nodes/config';
import { LEVEL } from '../../src/nodes/config/state/levels';
import { addressOf } from '../../src/net';
import { upTo } from '../harness/cluster';
import { insist, sleep } from '../harness/until';
import type { Writer } from './writer';

export interface Installation {
  /** Connects as an application. */
  client(): Promise<Redis>;
  /** Runs the command line that is installed now, and resolves with its output. */
  slotcache(...words: string[]): Promise<string>;
  /** Sends a signal to the data node at this host. */
  signal(host: string, signal: NodeJS.Signals): void;
}

/** Values of settings by their names. Those of the cluster are numbers, and those of its daemons are texts. */
export type Choices = Readonly<Record<string, string | number>>;

/** The level of a cluster would replace the first value if nobody had set it, because it is the default of an older version. */
export const USUAL_CHOICES: Choices = { 'move-may-evict': 1, 'maxmemory-policy': 'allkeys-lru' };
const DEFAULTS_OF_NODES: Choices = { 'write-quorum': 'auto', 'value-compression': 'auto', 'history-keep': '1d' };

const KEYS_OF_A_TYPE = 500;
const EXPIRY_SECOND = 4_000_000_000;
/** This is far less than the time after which a master goes on without its replicas. */
const FROZEN_MS = 500;
/** So many keys are certain to reach each group. */
const PROBES = 16;

type Words = readonly [string, ...(string | number)[]];
/** For each type, the command that stores a key, and one whose reply shows all of it. */
const TYPES: Readonly<Record<string, (key: string) => { write: Words; read: Words; reply: unknown }>> = {
  string: (key) => ({ write: ['SET', key, key.repeat(50)], read: ['GET', key], reply: key.repeat(50) }),
  expiring: (key) => ({
    write: ['SET', key, 1, 'EXAT', EXPIRY_SECOND],
    read: ['EXPIRETIME', key],
    reply: EXPIRY_SECOND,
  }),
  hash: (key) => ({ write: ['HSET', key, 'name', key], read: ['HVALS', key], reply: [key] }),
  list: (key) => ({ write: ['RPUSH', key, 'a', key], read: ['LRANGE', key, 0, -1], reply: ['a', key] }),
  set: (key) => ({ write: ['SADD', key, key], read: ['SMEMBERS', key], reply: [key] }),
  ranking: (key) => ({ write: ['ZADD', key, 2, 'a', 1, key], read: ['ZRANGE', key, 0, -1], reply: [key, 'a'] }),
  stream: (key) => ({
    write: ['XADD', key, '1-1', 'a', key],
    read: ['XRANGE', key, '-', '+'],
    reply: [['1-1', ['a', key]]],
  }),
};
const DATA = Object.entries(TYPES).flatMap(([type, of]) => upTo(KEYS_OF_A_TYPE).map((i) => of(`stored:${type}:${i}`)));

interface Member {
  readonly id: string;
  readonly group: number;
  readonly role: string;
}

/** Gives the cluster data and settings, and takes the first steps of the guide to upgrades. */
export async function prepareUpgrade(installation: Installation, choices: Choices, backupFile: string): Promise<void> {
  await withClient(installation, (client) =>
    Promise.all(DATA.map(({ write: [name, ...words] }) => client.call(name, ...words))),
  );
  for (const [name, value] of Object.entries(choices))
    await installation.slotcache('settings', 'set', name, String(value));
  await installation.slotcache('backups', 'create', backupFile);
  await untilHealthy(installation);
}

/** The writer goes on meanwhile, and may lose nothing here either. */
export async function expectUpgraded(installation: Installation, writer: Writer, choices: Choices): Promise<void> {
  await insist(
    'the cluster has the newest level',
    async () => (await ask<{ level: number }>(installation, 'status')).level === LEVEL,
  );
  await expectSettings(installation, choices);
  await expectData(installation);
  const groups = [...groupBy(await ask<Member[]>(installation, 'nodes', 'list'), ({ group }) => group).values()];
  await writer.step('each data node as master: frozen replicas, and an undo', async () => {
    for (const turn of groups[0].keys()) {
      const masters = groups.map((members) => members[turn]);
      for (const master of masters) await makeMaster(installation, master);
      const replicas = groups.flat().filter((member) => !masters.includes(member));
      const waits = (choices['write-quorum'] ?? 'auto') === 'auto';
      await untilHealthy(installation);
      assert.equal(
        await writesWait(installation, replicas),
        waits,
        `whether writes wait at ${masters.map(({ id }) => id).join()}`,
      );
      await undoDeletion(installation);
    }
  });
  await untilHealthy(installation);
}

async function expectSettings(installation: Installation, choices: Choices): Promise<void> {
  const ofCluster = await ask<Choices>(installation, 'settings', 'get');
  for (const [name, initial] of Object.entries(DEFAULT_CLUSTER_SETTINGS))
    if (!isRemovedSetting(name)) assert.equal(ofCluster[name], choices[name] ?? initial, name);
  // If the data nodes have different values, the command prints a list.
  for (const [name, value] of Object.entries({ ...DEFAULTS_OF_NODES, ...choices }))
    if (!(name in ofCluster))
      assert.deepEqual({ [name]: await ask(installation, 'settings', 'get', name) }, { [name]: value });
}

function expectData(installation: Installation): Promise<void> {
  return withClient(installation, async (client) => {
    const replies = await Promise.all(DATA.map(({ read: [name, ...words] }) => client.call(name, ...words)));
    for (const [i, { reply }] of DATA.entries()) assert.deepEqual(replies[i], reply);
  });
}

async function makeMaster(installation: Installation, { group, id }: Member): Promise<void> {
  await insist(`${id} is master`, async () => {
    const members = await ask<Member[]>(installation, 'nodes', 'list');
    if (members.some((member) => member.id === id && member.role === 'master')) return true;
    await installation.slotcache('groups', 'switch', String(group), '--to', id);
    return true;
  });
}

/** Resolves with whether no write was acknowledged while the replicas were frozen. Afterwards all must succeed. */
async function writesWait(installation: Installation, replicas: readonly Member[]): Promise<boolean> {
  const signalAll = (signal: NodeJS.Signals): void => {
    for (const { id } of replicas) installation.signal(addressOf(id).host, signal);
  };
  // A connection gets its replies in order, so one group that waits would hide another that does not.
  const clients = await Promise.all(upTo(PROBES).map(() => installation.client()));
  try {
    await Promise.all(clients.map((client) => client.ping()));
    signalAll('SIGSTOP');
    const writes = clients.map((client, i) => client.set(`probe:${i}`, i));
    const first = await Promise.race([...writes, sleep(FROZEN_MS, null)]).finally(() => signalAll('SIGCONT'));
    await Promise.all(writes);
    return first === null;
  } finally {
    for (const client of clients) client.disconnect();
  }
}

async function undoDeletion(installation: Installation): Promise<void> {
  // The history of a node begins with the second after its first one, and a restore goes back to the start of a second.
  await sleep(2 * SECOND_MS);
  const time = new Date().toISOString().replace(/\.\d+/, '');
  await sleep(SECOND_MS);
  const keys = upTo(KEYS_OF_A_TYPE).map((i) => `stored:hash:${i}`);
  assert.equal(await withClient(installation, (client) => client.del(keys)), keys.length);
  await installation.slotcache('backups', 'restore', '--at', time, '--match', 'stored:hash:*', '--yes');
  await expectData(installation);
}

async function untilHealthy(installation: Installation): Promise<void> {
  await insist('the check passes', () =>
    installation.slotcache('check').catch((error: Error) => sleep(SECOND_MS).then(() => Promise.reject(error))),
  );
}

async function ask<Value>(installation: Installation, ...words: string[]): Promise<Value> {
  return JSON.parse(await installation.slotcache(...words, '--json')) as Value;
}

async function withClient<Value>(installation: Installation, use: (client: Redis) => Promise<Value>): Promise<Value> {
  const client = await installation.client();
  return use(client).finally(() => client.disconnect());
}
