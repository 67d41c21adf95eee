import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { CLUSTER_CLIENTS_RULE, clusterSlotOf, SlotRules } from '../../src/slots';

function slotBitByBit(key: Buffer): number {
  const tag = /^[^{]*\{([^}]+)\}/.exec(key.toString('latin1'))?.[1];
  let crc = 0;
  for (const byte of tag === undefined ? key : Buffer.from(tag, 'latin1')) {
    crc ^= byte << 8;
    for (let bit = 0; bit < 8; bit++) crc = ((crc << 1) ^ (crc & 0x8000 ? 0x1021 : 0)) & 0xffff;
  }
  return crc % 16_384;
}

test('with cluster clients, a slot is a range of 16 slots of Redis Cluster', async () => {
  const rules = new SlotRules([CLUSTER_CLIENTS_RULE]);
  const keys = fc.array(fc.oneof(fc.nat(255), fc.constantFrom(123, 125))).map((bytes) => Buffer.from(bytes));
  await fc.assert(
    fc.property(keys, (key) => {
      expect(clusterSlotOf(key)).toBe(slotBitByBit(key));
      expect(rules.slotOf(key, 0, key.length)).toBe(slotBitByBit(key) >> 4);
    }),
  );
});

test('no other rule goes with that hash', () => {
  expect(() => new SlotRules([CLUSTER_CLIENTS_RULE, 'bull:*:'])).toThrow('a slot rule is');
});
