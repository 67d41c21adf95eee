/**
 * `slotcache keys delete` and `keys expire`, and the undo that they print.
 */
import { expect, test } from 'vitest';
import { undoStage } from './undo-stage';

async function open() {
  const stage = await undoStage();
  const standalone = `--standalone 127.0.0.1:${stage.stored.node.settings.values.port}`;
  await stage.send(Array.from({ length: 3000 }, (_, i) => ['SET', `cart:${i}`, i]));
  await stage.say('SET order:1 a', 'HSET cart:wide a 1', 'EXPIRE cart:5 50');
  const keys = (words: string, meanwhile?: () => Promise<unknown>) =>
    stage.run(`slotcache keys ${words} ${standalone}`, meanwhile);
  return { ...stage, keys, undo: (printed: string) => stage.run(/to undo this: (.*)/.exec(printed)![1]) };
}

test('a deletion shows its keys first, and its undo keeps later writes', async () => {
  const { keys, say, undo } = await open();
  const printed = await keys("delete 'cart:*'", async () => expect(await say('DBSIZE')).toEqual([3002]));
  expect(printed).toMatch(/^0 3,001 keys of database 0 match, such as "cart:.*deleted 3,001 keys/s);
  expect(await say('DBSIZE', 'SET cart:1 new', 'DEL order:1')).toEqual([1, 'OK', 1]);
  expect(await undo(printed)).toMatch(/^0/);
  expect(await say('DBSIZE', 'MGET cart:1 cart:2 order:1', 'HGET cart:wide a')).toEqual([
    3001,
    ['new', '2', null],
    '1',
  ]);
});

test('an expiry never lengthens a life, and can be undone', async () => {
  const { keys, say, undo } = await open();
  const printed = await keys("expire 'cart:*' 1h");
  const lives = async () =>
    (await say('TTL cart:1', 'TTL cart:5', 'TTL order:1')).map((ttl) => Math.ceil(Number(ttl) / 60));
  expect(await lives()).toEqual([60, 1, -0]);
  await say('SET cart:1 new KEEPTTL', 'DEL cart:2');
  expect(await undo(printed)).toMatch(/^0/);
  expect(await lives()).toEqual([-0, 1, -0]);
  expect(await say('MGET cart:1 cart:2')).toEqual([['new', null]]);
});

test.for([
  ["delete 'nothing:*'", /^0 no key matches/],
  ["expire 'cart:*' 60", /^2 .*such as 90s/],
  ["expire 'cart:*' 0s", /^2 /],
] as const)('keys %s changes nothing', async ([words, text]) => {
  const { keys, say } = await open();
  expect(await keys(words)).toMatch(text);
  expect(await say('DBSIZE', 'TTL cart:1')).toEqual([3002, -1]);
});
