/**
 * Redis stores counts in 64 bits; we have 53. A stream restored from a redis-server can contain the largest 64-bit
 * count, and every reply with such a count must still be an integer.
 */
import { expect, test } from 'vitest';
import { JournaledNode } from '../journaled';

/** A stream with 2^63 − 1 entries added, entries read and deliveries, as redis-server 7.0.15 dumps it. */
const PAYLOAD =
  'EwEQAAAAAAAAAAEAAAAAAAAAASgoAAAADwACAQABAQGBZgIAAQIBAAEAAYF2AgQBAgEBAQABgXYCBAH/AgkBAQEAAIF//////////wEBZwEBgX////////' +
  '//AQAAAAAAAAABAAAAAAAAAAHJXSoFogEAAIF//////////wEBY8ldKgWiAQAAAQAAAAAAAAABAAAAAAAAAAEKAANOtK2oBr8D';

test('a count above 2^53 − 1 is reported as 2^53 − 1, except for the deliveries of XNACK FATAL', () => {
  const client = new JournaledNode().client();
  expect(client.say('RESTORE', 'x', '0', Buffer.from(PAYLOAD, 'base64').toString('latin1'))).toBe('+OK\r\n');
  const counts = client.say('XINFO', 'STREAM', 'x', 'FULL').match(/:\d{16,}\r\n/g);
  // Entries added, entries read, and the deliveries reported for the group and for the consumer.
  const [safe, largest] = [Number.MAX_SAFE_INTEGER, 2n ** 63n - 1n].map((count) => `:${count}\r\n`);
  expect(counts).toEqual([safe, safe, largest, largest]);
});
