/**
 * A short run of `npm run fuzz -- lua`.
 */
import { afterAll, expect, test } from 'vitest';
import { LuaTrial, luaVersion, SUBJECTS } from '../fuzz/lua/trial';
import { oracleVersion, SEED } from '../compatibility/oracle/oracle-stage';
import { rounds } from '../rounds';

const trial = new LuaTrial();
afterAll(() => trial.close());

for (const [i, { name, runs }] of SUBJECTS.entries()) {
  test.skipIf((runs === 'in lua5.1' ? luaVersion : oracleVersion) === null)(
    `${name}: the same as the original`,
    async () => {
      expect(await trial.round(SEED * SUBJECTS.length + i, rounds(50, 200))).toBeNull();
    },
  );
}
