import { expect, test } from 'vitest';
import { LEVEL } from '../../src/nodes/config/state/levels';
import { STATUS_VERB } from '../../src/programs/ctl/health-verbs';

async function waitsFor(level: number, obstacles: string[]): Promise<string[]> {
  let shown: any;
  const control = { read: async () => ({ verdict: 'healthy', leader: 2, level, 'level-waits-for': obstacles }) };
  await STATUS_VERB.steps!({ control, show: (value: unknown) => (shown = value) } as any, [], {});
  return shown['level-waits-for'];
}

test('cachectl status names an older leader that holds the level back', async () => {
  expect(await waitsFor(LEVEL - 1, [])).toEqual([expect.stringMatching(/^config server 2 has an older version/)]);
  expect(await waitsFor(LEVEL - 1, ['config server 3 does not answer'])).toEqual(['config server 3 does not answer']);
  expect(await waitsFor(LEVEL, [])).toEqual([]);
});
