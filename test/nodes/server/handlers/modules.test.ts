/**
 * Data nodes and proxies list the types that Redis has as modules, and name the families that they lack.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { commands, replyName } from '../../../../src/commands';
import { TestCluster } from '../../proxy/cluster';
import { TestNode, textOf, type Say } from '../nodes';

const server = new TestNode();
const cluster = new TestCluster();

afterAll(() => Promise.all([server.node.stop(), cluster.stop()]));

describe.each(['data node', 'proxy'])('%s', (kind) => {
  let say: Say;

  beforeAll(async () => {
    const client = await cluster.client();
    say = kind === 'proxy' ? (line) => client.command(...line.split(' ')) : server.client();
  });

  test('MODULE LIST, HELLO and INFO list the same modules', async () => {
    const modules = ['ReJSON', 'bf'].map((name) => ['name', name, 'ver', 80800, 'path', '', 'args', []]);
    expect(await say('MODULE LIST')).toEqual(modules);
    expect(await say('HELLO')).toContainEqual(modules);
    expect(await textOf(say('INFO modules'))).toMatch(/^# Modules\r\nmodule:name=ReJSON,.*\r\nmodule:name=bf,.*\r\n$/);
  });

  test('each command of a module is listed under it', async () => {
    const lists = [await say('COMMAND LIST FILTERBY MODULE rejson'), await say('COMMAND LIST FILTERBY MODULE bf')];
    const roots = commands.roots.filter(({ family }) => family === 'module').map(replyName);
    expect(lists.flat()).toEqual(expect.arrayContaining(roots));
    expect(lists.flat()).not.toContain('get');
  });

  test('modules cannot be changed', async () => {
    for (const line of ['LOAD a.so', 'LOADEX a.so', 'UNLOAD bf'])
      await expect(say(`MODULE ${line}`)).rejects.toThrow('cannot load or unload');
  });

  test.each([
    ['FT.SEARCH', 'search indexes'],
    ['vadd', 'vector sets'],
    ['TS.ADD', 'time series'],
    ['ARSET', 'arrays'],
    ['CF.ADD', 'cuckoo filters'],
    ['CMS.QUERY', 'count-min sketches'],
    ['TOPK.ADD', 'top-k lists'],
    ['TDIGEST.ADD', 't-digests'],
  ])('the error for %s names %s', async (name, family) => {
    const error = new RegExp(`unknown command '${name}'.*slotcache does not have ${family}`);
    await expect(say(`${name} k`)).rejects.toThrow(error);
    await expect(say(`EVAL redis.call('${name}','k') 1 k`)).rejects.toThrow(error);
  });
});
