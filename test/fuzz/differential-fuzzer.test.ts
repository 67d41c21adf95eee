/**
 * A short run of the fuzzer with fixed seeds, on strings, bitmaps, HyperLogLogs and the commands for all keys. The other
 * families have generators of their own in test/compatibility/oracle. `npm run fuzz` runs longer, with all families and other seeds.
 *
 * The quick run has the rounds that were needed to find typical mistakes that were planted in the handlers. The full run
 * has three times as many.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { oracleVersion, SEED } from '../compatibility/oracle/oracle-stage';
import { rounds } from '../rounds';
import { DifferentialFuzzer } from './differential-fuzzer';

const ROUNDS = rounds(17, 50);
const SENTENCES_PER_ROUND = 400;

describe.skipIf(oracleVersion === null)('a data node and redis-server', () => {
  const fuzzer = new DifferentialFuzzer(['string', 'bitmap', 'hyperloglog', 'generic']);

  beforeAll(() => fuzzer.open());
  afterAll(() => fuzzer.close());

  test('reply alike to random commands on strings and keys', async () => {
    for (let seed = SEED; seed < SEED + ROUNDS; seed++) {
      expect(await fuzzer.round(seed, SENTENCES_PER_ROUND), `seed ${seed}`).toBeNull();
    }
  });
});
