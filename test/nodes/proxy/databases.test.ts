/**
 * Tests whole and split databases, and a cluster of one group, with real data nodes as fixed groups.
 */
import { afterEach, expect, test } from 'vitest';
import type { Client } from '../../../src/net';
import { proxySettings } from '../../../src/nodes/proxy';
import type { Reply } from '../../../src/resp';
import { until } from '../../harness/until';
import { rounds } from '../../rounds';
import { keysByGroup, Model, outcome, settle, TestCluster, viewOf } from './cluster';

const [A, B, C] = keysByGroup();
const GROUPS = '1 test:7001 2 test:7002 3 test:7003';
let cluster: TestCluster;

afterEach(() => cluster.stop());

function prepare(modes: string[], group = GROUPS): void {
  cluster = new TestCluster({ view: false, settings: { group, 'database-mode': modes } });
}

async function start(modes: string[], group = GROUPS): Promise<Client> {
  prepare(modes, group);
  await cluster.proxy.start();
  return cluster.client();
}

/** Sends commands, separated by semicolons, as a pipeline. */
function run(client: Client, text: string): Promise<Reply[]> {
  return Promise.all(text.split('; ').map((line) => outcome(client.command(...(line.split(' ') as [string])))));
}

async function exec(client: Client, text: string): Promise<Reply> {
  return (await run(client, `MULTI; ${text}; EXEC`)).at(-1)!;
}

async function atServer(i: number, line: string): Promise<void> {
  const end = cluster.servers[i].node.connectInMemory();
  end.attach({ received: () => undefined, closed: () => undefined });
  end.connection.write(Buffer.from(`${line}\r\n`));
  await settle();
}

test('a whole database needs only its own group', async () => {
  const client = await start(['0 whole 2']);
  cluster.servers[0].isUp = cluster.servers[2].isUp = false;
  const script = `EVAL return(redis.call('GET','${C}')) 0`;
  expect(
    await run(client, `SET ${A} 1; RENAME ${A} ${C}; ${script}; DBSIZE; KEYS *; SCAN 0; RANDOMKEY; FLUSHDB`),
  ).toEqual(['OK', 'OK', '1', 1, [C], ['0', [C]], C, 'OK']);
});

test.each([
  ['a whole database', ['0 whole 2'], GROUPS],
  ['a split database', ['0 split'], GROUPS],
  ['one group', [], '1 test:7001'],
])('transactions in %s answer as one server does', async (_, modes, groups) => {
  const client = await start(modes, groups);
  const model = new Model();
  const many = Array.from({ length: rounds(200, 5000) }, (_, i) => `INCRBY k${i % 50} ${i}`).join('; ');
  const text = [
    `MSET ${A} 1 ${B} 2 ${C} 3; PING; MGET ${C} no ${A} ${B}; LPOP ${A}; DBSIZE; KEYS ${B}; EXISTS ${A} ${C} ${A}`,
    `CLIENT SETNAME n; DEL ${A} ${B}; CONFIG GET maxmemory-policy; RANDOMKEY; WAIT 0 0; PUBLISH c m; CLIENT GETNAME`,
    `SCRIPT FLUSH; SCRIPT LOAD return(1); EVAL return(2) 1 ${B}; TOUCH ${C} ${A}; FLUSHDB; SET ${A} 5; SCAN x`,
    `SET ${B} 1; FLUSHALL; ${many}`,
    `SET ${A} 7; SET ${B} 7; GET`,
    'CLIENT GETNAME',
  ]
    .map((commands) => `MULTI; ${commands}; EXEC; GET ${A}; INCR ${B}`)
    .join('; ');
  expect(await run(client, text)).toEqual(await run(model.client(), text));
  expect(await exec(client, 'INFO server; PING')).toEqual([expect.stringContaining('redis_version'), 'PONG']);
  const keys: string[] = [];
  let cursor = '0';
  do {
    const [[next, page]] = (await exec(client, `SCAN ${cursor} COUNT 20`)) as [[string, string[]]];
    keys.push(...page);
    cursor = next;
  } while (cursor !== '0');
  expect(new Set(keys).size).toBe(51);
  await model.stop();
});

test('a split transaction is aborted only if no part has run', async () => {
  const client = await start(['0 split']);
  const full = expect.objectContaining({ message: expect.stringMatching(/^OOM /) });
  const inPart = expect.objectContaining({ message: expect.stringMatching(/^UNKNOWNOUTCOME only a part .*: OOM /) });
  await atServer(1, 'CONFIG SET maxmemory 1 maxmemory-policy noeviction');
  expect(await exec(client, `INCR ${A}; INCR ${B}; MSET ${A} 1 ${B} 1`)).toEqual([1, full, inPart]);
  await atServer(0, 'CONFIG SET maxmemory 1 maxmemory-policy noeviction');
  expect(await exec(client, `INCR ${A}; INCR ${B}`)).toMatch(/^-EXECABORT .* OOM /);
  cluster.servers[1].isHeld = true;
  const lost = exec(client, `INCR ${A}; INCR ${B}`);
  await settle();
  cluster.servers[1].breakLinks();
  cluster.servers[1].release();
  expect(await lost).toMatch(/^-UNKNOWNOUTCOME /);
});

test('a split transaction publishes after all its writes, and no push gets into its reply', async () => {
  await start(['0 split']);
  const client = cluster.raw();
  client.send(`HELLO 3\r\nSUBSCRIBE c\r\nMGET ${A} ${B} ${C}\r\n`);
  await until(() => client.text.endsWith('_\r\n'));
  cluster.servers[2].isHeld = true;
  client.send(`MULTI\r\nINCR ${A}\r\nPUBLISH c m\r\nINCR ${C}\r\nEXEC\r\n`);
  await settle(30);
  expect(client.text).not.toContain('message');
  cluster.servers[2].release();
  await until(() => client.text.includes('message') && client.text.includes('*3\r\n:1\r\n:1\r\n:1\r\n'));
});

test('errors name two keys and the mode that is enough', async () => {
  const client = await start(['1 split']);
  expect(await exec(client, 'GET a; GET b\n')).toMatch(/^-EXECABORT .* CROSSSLOT .*"a" and "b\\n".*"0 split"$/);
  expect(await exec(client, 'GET a; GET b; RENAME c d')).toMatch(/"c" and "d".*"0 whole"$/);
  expect(await exec(client, 'DBSIZE')).toMatch(/DBSIZE within MULTI.*"0 split"$/);
  expect(String(await run(client, `RENAME bull:q:a ${'x'.repeat(999)}`))).toMatch(/slot rule bull:.*"x{48}"\.\.\./);
  expect(String(await run(client, 'SORT a BY w*'))).toMatch(/"a" and "w\*"/);
  await run(client, 'SELECT 1; WATCH a');
  expect(await exec(client, 'GET b')).toMatch(/"a" and "b".*"1 whole"$/);
});

test('keys pass only between databases that one group keeps', async () => {
  const client = await start(['1 whole 2', '2 whole 2', '3 whole 3', '4 split']);
  expect(await run(client, `SET ${B} 0; MOVE ${B} 4`)).toEqual(['OK', 1]);
  const refused = await run(client, `MOVE ${B} 1; COPY ${A} ${A} DB 1; SWAPDB 0 1; SWAPDB 1 3`);
  await run(client, `SELECT 1; SET ${A} 1`);
  refused.push(...(await run(client, `MOVE ${A} 0; MOVE ${A} 3`)), await exec(client, 'GET a; SELECT 3; GET a'));
  for (const reply of refused) expect(reply).toMatch(/CROSSSLOT .*must be whole in one group/);
  expect(await run(client, `MOVE ${A} 2; SWAPDB 1 2; GET ${A}`)).toEqual([1, 'OK', '1']);
  await exec(client, `SELECT 3; SET ${A} 3`);
  expect(await client.command('GET', A)).toBe('3');
});

test('at the first division, commands that wait with several slots are refused', async () => {
  const queuing = await start([], '1 test:7001');
  const watching = await cluster.client();
  const blocked = run(await cluster.client(), `BLPOP ${A} ${C} 0`);
  await run(queuing, `MULTI; SET ${A} 1; SET ${C} 1`);
  await run(watching, `WATCH ${A} ${C}`);
  await until(() => cluster.servers[0].node.blocking.count === 1);
  cluster.proxy.acceptView(viewOf([1, 2, 3], 2));
  expect(String(await blocked)).toMatch(/^-CROSSSLOT /);
  expect(String(await run(queuing, 'EXEC'))).toMatch(/^-EXECABORT .*CROSSSLOT /);
  expect(await exec(watching, `SET ${A} 1`)).toBeNull();
});

test('a proxy does not start if a whole database has keys in another group', async () => {
  prepare(['0 whole']);
  await atServer(2, 'SET a 1');
  await expect(cluster.proxy.start()).rejects.toThrow(/group 3 has keys.*"0 whole 3"/);
  for (const line of ['whole', '1 half', '1 split 2', '1024 whole', '1 whole 2 3'])
    expect(() => proxySettings().assign({ 'database-mode': [line] })).toThrow('must be a database');
});

test.skipIf(rounds(true, false))(
  'keys in a group that answers later stop the database until they are gone',
  async () => {
    prepare(['0 whole']);
    await atServer(2, 'SET a 1');
    cluster.servers[2].isUp = false;
    await cluster.proxy.start();
    cluster.servers[2].isUp = true;
    const client = await cluster.client();
    await until(() => cluster.proxy.fixedModes.faults.size > 0);
    await expect(client.command('GET', 'a')).rejects.toThrow('group 3 has keys');
    await atServer(2, 'DEL a');
    await until(() => cluster.proxy.fixedModes.faults.size === 0);
    expect(await client.command('GET', 'a')).toBeNull();
  },
);
