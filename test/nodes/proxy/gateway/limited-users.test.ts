/**
 * A user with a pattern of keys neither lists nor deletes other keys, whichever way it comes in.
 */
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { keyPrefix, startGateway } from 'slotcache';
import { startCluster, type TestCluster } from 'slotcache/testing';
import { until } from '../../../harness/until';
import { connect } from '../../server/direct/cluster';

const RULES = 'on >secret ~{bar}:* &{bar}:* &__key* +@all -@admin';
const CALL = 'return(redis.call(unpack(ARGV)))';
const SWEEPS = ['FLUSHDB', 'FLUSHALL', 'SWAPDB 0 1', 'RANDOMKEY'];
const [OWN, OTHER] = ['{bar}:own', '{bar}other'];

let cluster: TestCluster;
const WAYS = { proxy: () => cluster.node('proxy'), 'data node': () => cluster.node(1) };

beforeAll(async () => {
  cluster = await startCluster({
    groups: 1,
    replicas: 0,
    clusterClients: true,
    databases: { 2: 'whole' },
    serverSettings: { 'notify-keyspace-events': 'KEA' },
  });
  await cluster.control('USER', 'SET', 'app', ...RULES.split(' '));
  await cluster.settled();
});
afterAll(() => cluster.stop());

test.each(Object.entries(WAYS))('at a %s, it lists only its keys and flushes none', async (_, place) => {
  const [admin, { ask }] = [await connect(place()), await connect(place(), 'app', 'secret')];
  for (const database of [0, 2]) {
    for (const each of [admin.ask, ask]) await each(`SELECT ${database}`);
    await admin.ask(`MSET ${OWN} 1 ${OTHER} 1`);
    const inScript = (line: string) => ask(`EVAL ${CALL} 1 ${OWN} ${line}`);
    const inTransaction = async (line: string) => {
      const [, queued, results] = await Promise.all(['MULTI', line, 'EXEC'].map(ask));
      return Array.isArray(results) ? results[0] : queued;
    };
    for (const run of [ask, inScript, inTransaction]) {
      expect(await run('KEYS *')).toEqual([OWN]);
      expect(await run('SCAN 0 COUNT 100000')).toEqual(['0', [OWN]]);
      for (const line of SWEEPS) expect(await run(line), line).toMatch(/no permissions/);
    }
    expect(await admin.ask(`EXISTS ${OWN} ${OTHER}`)).toBe(2);
  }
  for (const line of ['CLUSTER GETKEYSINSLOT 5061 9', 'FUNCTION FLUSH']) expect(await ask(line)).toMatch(/^-/);
});

test.each(Object.entries(WAYS))('at a %s, it hears only of its keys and channels', async (_, place) => {
  const [admin, app] = [await connect(place()), await connect(place(), 'app', 'secret')];
  await admin.subscribe('SUBSCRIBE', 'secret');
  await app.subscribe('PSUBSCRIBE', '__key*');
  await app.subscribe('PSUBSCRIBE', '{bar}:news.*');
  for (const line of ['PSUBSCRIBE *', 'PSUBSCRIBE {bar}*']) expect(await app.ask(line)).toMatch(/NOPERM/);
  expect(await app.ask('PUBSUB CHANNELS')).toEqual([]);
  await app.ask('CLIENT TRACKING ON BCAST');
  await admin.ask(`MSET ${OTHER} 1 ${OWN} 1`);
  await until(() => app.pushes.filter((push) => push.includes(OWN)).length === 3);
  expect(app.pushes.join()).not.toContain(OTHER);
});

test('a rule that names a command grants it', async () => {
  await cluster.control('USER', 'SET', 'cleaner', 'on', '>secret', '+flushdb');
  await cluster.settled();
  expect(await (await connect(cluster.node('proxy'), 'cleaner', 'secret')).ask('FLUSHDB')).toBe('OK');
});

test.each(['{ada}:', 'ada:'])('the tenant %s sweeps only the keys of its patterns', async (prefix) => {
  const gateway = await startGateway({
    configServers: [cluster.node('config leader')],
    use: [keyPrefix(() => prefix, { transparent: true })],
    login: ({ password }) => ({ user: 'ada', rules: [`~${prefix}${password}`, '+@all'] }),
  });
  onTestFinished(() => gateway.stop());
  const [whole, part] = [await connect(gateway, 'ada', '*'), await connect(gateway, 'ada', 'a*')];
  await whole.ask('MSET a 1 b 1');
  expect(await part.ask('KEYS *')).toEqual(['a']);
  expect(await part.ask('SCAN 0 MATCH b COUNT 1')).not.toContainEqual(['b']);
  for (const line of ['FLUSHDB', 'RANDOMKEY', `EVAL ${CALL} 0 FLUSHDB`]) expect(await part.ask(line)).toMatch(/NOPERM/);
  for (const line of [`EVAL ${CALL} 0 FLUSHDB`, 'FLUSHDB']) expect(await whole.ask(line)).toBe('OK');
});
