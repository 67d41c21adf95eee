/**
 * MEMORY USAGE is within a tenth of the memory that the key really takes from the arena.
 */
import { describe, expect, test } from 'vitest';
import { rounds } from '../../rounds';
import { JournaledNode } from './journaled';

const WRITES = [
  'APPEND k #',
  'HSET k # #',
  'HSETEX k EX 99 FIELDS 1 # #',
  'SADD k #',
  'ZADD k 1 #',
  'RPUSH k #',
  'XADD k * f #',
];

describe.each(rounds([13], [6, 13, 200]))('with elements of %i bytes', (length) => {
  test.each(WRITES)('%s', (line) => {
    const server = new JournaledNode();
    const client = server.client();
    client.say('SET', '{k}', 'the first key of a slot creates its table');
    const before = server.node.memory.usedBytes();
    for (let count = 1; count <= 5000; count++) {
      client.say(...line.replaceAll('#', String(count).padStart(length, 'e')).split(' '));
      if (![50, 200, 700, 5000].includes(count)) continue;
      const usage = parseInt(client.say('MEMORY', 'USAGE', 'k').slice(1));
      expect
        .soft(Math.abs(1 - usage / (server.node.memory.usedBytes() - before)), `${count}: ${usage}`)
        .toBeLessThan(0.1);
    }
  });
});
