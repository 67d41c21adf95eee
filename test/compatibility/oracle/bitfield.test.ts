/**
 * BITFIELD with more operations than the node keeps objects for, compared with a real Redis.
 */
import { describe, expect, test } from 'vitest';
import { command } from '../transcripts/session';
import { InProcessStage } from '../transcripts/our-stages';
import { openComparedSessions } from './compared-sessions';
import { OracleStage } from './oracle-stage';

const testedStage = new InProcessStage();

function operation(i: number): string[] {
  const field = [`${i % 2 === 0 ? 'i' : 'u'}${1 + ((i * 7) % 63)}`, i % 5 === 0 ? `#${i % 4}` : String(i % 90)];
  const overflow = i % 4 === 0 ? ['OVERFLOW', ['WRAP', 'SAT', 'FAIL'][i % 3]] : [];
  return [
    ...overflow,
    ...(i % 7 === 0 ? ['GET', ...field] : [i % 3 === 0 ? 'SET' : 'INCRBY', ...field, String(i ** 5)]),
  ];
}

describe.skipIf(new OracleStage(2).skipped !== null)('BITFIELD', () => {
  const sessions = openComparedSessions(testedStage, new OracleStage(2, 'judge'));

  test.each([63, 64, 65, 200, 1])('with %i operations replies and writes as in Redis', async (count) => {
    const words = ['BITFIELD', 'bits', ...Array.from({ length: count }, (_, i) => operation(i + count)).flat()];
    for (const line of [['SET', 'bits', '12'], words, [...words, 'GET', 'u64', '0'], words, ['GET', 'bits']]) {
      expect(await sessions.tested.send(command(...line))).toEqual(await sessions.oracle.send(command(...line)));
    }
  });
});
