/**
 * The `json` and `bf` calls of node-redis 5 and 6. Behind the proxy, the keys of one call are at different servers.
 */
import { createClient, RESP_TYPES } from 'redis';
import { createClient as createClient5 } from 'redis5';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { targets, type RunningTarget } from './targets';

const CLIENTS = [
  { version: 5, create: createClient5 as unknown as typeof createClient },
  { version: 6, create: createClient },
].flatMap((client) => ([2, 3] as const).map((protocol) => ({ ...client, protocol })));
const KEYS = Array.from({ length: 8 }, (_, i) => `order:${i}`);

describe.each(targets)('$name', (target) => {
  let running: RunningTarget;

  beforeAll(async () => {
    running = await target.start();
  });
  afterAll(() => running.stop());

  describe.each(CLIENTS)('node-redis $version in RESP$protocol', ({ create, protocol }) => {
    async function open() {
      const client = await create({ url: running.url, RESP: protocol }).connect();
      onTestFinished(() => client.destroy());
      await client.del(['cart', 'seen', 'copy', ...KEYS]);
      return client;
    }

    test('changes the parts of a document', async () => {
      const { json } = await open();
      expect(
        await json.set('cart', '$', { owner: 'Zoë', items: ['tea'], total: 2, isPaid: false, notes: { a: 1 } }),
      ).toBe('OK');
      expect(await json.set('cart', '$.owner', 'Bo', { NX: true })).toBeNull();
      expect(await json.arrAppend('cart', '$.items', 'jam', 'oil')).toEqual([3]);
      expect(await json.arrInsert('cart', '.items', 0, 'rye')).toBe(4);
      expect(await json.arrIndex('cart', '$.items', 'jam')).toEqual([2]);
      expect(await json.arrPop('cart', { path: '$.items' })).toEqual(['oil']);
      expect(await json.arrTrim('cart', '$.items', 1, -1)).toEqual([2]);
      expect(await json.arrLen('cart', { path: '.items' })).toBe(2);
      expect(await json.numIncrBy('cart', '$.total', 0.5)).toEqual([2.5]);
      expect(await json.numMultBy('cart', '$.total', 3)).toEqual([7.5]);
      expect(await json.strAppend('cart', 'pot', { path: '$.items[0]' })).toEqual([6]);
      expect(await json.strLen('cart', { path: '$.items[*]' })).toEqual([6, 3]);
      expect(await json.toggle('cart', '$.isPaid')).toEqual([1]);
      expect(await json.type('cart', { path: '$.total' })).toEqual(['number']);
      expect(await json.clear('cart', { path: '$.notes' })).toBe(1);
      expect(await json.merge('cart', '$', { notes: { b: 2 } })).toBe('OK');
      expect(await json.objKeys('cart', { path: '$.notes' })).toEqual([['b']]);
      expect(await json.del('cart', { path: '$.notes' })).toBe(1);
      expect(await json.objLen('cart')).toBe(4);
      expect(await json.debugMemory('cart')).toBeGreaterThan(0);
      expect(await json.get('cart')).toEqual({ owner: 'Zoë', items: ['teapot', 'jam'], total: 7.5, isPaid: true });
      expect(await json.forget('cart')).toBe(1);
    });

    test('writes and reads several documents', async () => {
      const { json } = await open();
      expect(await json.mSet(KEYS.map((key) => ({ key, path: '$', value: { key } })))).toBe('OK');
      expect(await json.mGet([...KEYS, 'cart'], '$.key')).toEqual([...KEYS.map((key) => [key]), null]);
    });

    test('fills a filter, and copies it in chunks', async () => {
      const client = await open();
      const { bf } = client;
      expect(await bf.reserve('seen', 0.001, 2, { EXPANSION: 4 })).toBe('OK');
      expect(await bf.add('seen', 'a')).toBe(true);
      expect(await bf.mAdd('seen', ['a', 'b'])).toEqual([false, true]);
      expect(await bf.insert('seen', 'c', { NOCREATE: true })).toEqual([true]);
      const binary = client.withTypeMapping({ [RESP_TYPES.BLOB_STRING]: Buffer }).bf;
      for (
        let part = await binary.scanDump('seen', 0);
        part.iterator !== 0;
        part = await binary.scanDump('seen', part.iterator)
      )
        await bf.loadChunk('copy', part.iterator, part.chunk);
      expect(await bf.exists('copy', 'c')).toBe(true);
      expect(await bf.mExists('copy', ['a', 'z'])).toEqual([true, false]);
      expect(await bf.card('copy')).toBe(3);
      expect(await bf.info('copy')).toMatchObject({ Capacity: 10, 'Number of filters': 2 });
    });
  });
});
