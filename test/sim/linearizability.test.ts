/**
 * The linearizability checker gives the known verdicts for the test data of porcupine (etcd logs recorded by Jepsen),
 * and the right ones for small histories.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { isLinearizable, type RegisterOperation } from './models/linearizability';
import { testData } from '../data';
import { rounds } from '../rounds';

const FOREVER = Infinity;

function read(value: number | null, calledAt: number, returnedAt: number): RegisterOperation {
  return { does: 'read', value, calledAt, returnedAt };
}

function write(value: number, calledAt: number, returnedAt: number): RegisterOperation {
  return { does: 'write', value, calledAt, returnedAt };
}

function cas(
  expected: number | null,
  value: number,
  found: boolean,
  calledAt: number,
  returnedAt: number,
): RegisterOperation {
  return { does: 'cas', expected, value, found, calledAt, returnedAt };
}

describe('linearizable histories', () => {
  test.each<[string, RegisterOperation[]]>([
    ['empty', []],
    ['a read after a write', [write(1, 0, 1), read(1, 2, 3)]],
    ['a read that sees a concurrent write', [write(1, 0, 9), read(1, 1, 2), read(1, 3, 4)]],
    ['a read that does not see a concurrent write yet', [write(1, 0, 9), read(null, 1, 2), read(1, 3, 4)]],
    ['a write with an unknown outcome that takes effect late', [write(1, 0, FOREVER), read(null, 5, 6), read(1, 7, 8)]],
    ['a write with an unknown outcome that never takes effect', [write(1, 0, FOREVER), read(null, 5, 6)]],
    ['two concurrent cas, of which one succeeds', [cas(null, 1, true, 0, 5), cas(null, 2, false, 1, 6), read(1, 7, 8)]],
    ['a read that is called when a write returns', [write(1, 0, 2), read(null, 2, 3)]],
  ])('%s', (_, history) => expect(isLinearizable(history)).toBe(true));
});

describe('histories that are not linearizable', () => {
  test.each<[string, RegisterOperation[]]>([
    ['a stale read', [write(1, 0, 1), read(null, 2, 3)]],
    ['a read of a value that was never written', [read(7, 0, 1)]],
    ['a write that is visible and then not', [write(1, 0, 9), read(1, 1, 2), read(null, 3, 4)]],
    [
      'reads that see two writes in different orders',
      [write(1, 0, 9), write(2, 0, 9), read(1, 1, 2), read(2, 3, 4), read(1, 5, 6)],
    ],
    ['two cas that both found the same value', [cas(null, 1, true, 0, 5), cas(null, 2, true, 1, 6)]],
    ['an effect before its call', [read(1, 0, 1), write(1, 2, FOREVER)]],
    ['a cas that failed although the register had the expected value', [write(1, 0, 1), cas(1, 2, false, 2, 3)]],
  ])('%s', (_, history) => expect(isLinearizable(history)).toBe(false));
});

test('random histories of a real register are linearizable, and a wrong read is detected', async () => {
  const operations = fc.array(fc.record({ kind: fc.nat(2), value: fc.nat(3), earlier: fc.nat(3), later: fc.nat(3) }), {
    maxLength: 20,
  });
  await fc.assert(
    fc.property(operations, (plan) => {
      let state: number | null = null;
      const history = plan.map(({ kind, value, earlier, later }, i): RegisterOperation => {
        const at = 10 * i;
        // The times of calls and returns overlap with neighbours. Each operation still takes effect at `at`.
        const [calledAt, returnedAt] = [at - 4 * earlier, at + 1 + 4 * later];
        if (kind === 0) return read(state, calledAt, returnedAt);
        if (kind === 1) return write((state = value), calledAt, returnedAt);
        const found: boolean = state === value;
        if (found) state = 9;
        return cas(value, 9, found, calledAt, returnedAt);
      });
      expect(isLinearizable(history)).toBe(true);
      expect(isLinearizable([...history, read(77, 1000, 1001)])).toBe(false);
    }),
    { numRuns: 300 },
  );
});

const data = testData('porcupine');

describe.skipIf(data === null)('etcd logs', () => {
  const verdicts = data === null ? [] : readFileSync(join(data, 'verdicts.txt'), 'latin1').trim().split('\n');

  test('there are 102 verdicts', () => expect(verdicts).toHaveLength(102));

  test.each(rounds(verdicts.slice(0, 2), verdicts).map((line) => line.split(' ')))('log %s: %s', (number, verdict) => {
    const text = readFileSync(join(data!, `etcd_${number.padStart(3, '0')}.log`), 'latin1');
    expect(isLinearizable(parseLog(text))).toBe(verdict === 'linearizable');
  });
});

/** Parses a log in Jepsen's format: process, event, operation, value. */
function parseLog(text: string): RegisterOperation[] {
  const history: RegisterOperation[] = [];
  const open = new Map<string, number>();
  for (const [moment, line] of text.split('\n').entries()) {
    const match = /^INFO\s+jepsen\.util - (\d+)\s+:(\w+)\s+:(\w+)\s+(.*)$/.exec(line);
    if (match === null) continue;
    const [, client, what, does, value] = match;
    if (what === 'invoke') {
      open.set(client, history.length);
      const numbers = (value.match(/\d+/g) ?? []).map(Number);
      history.push(
        does === 'cas'
          ? cas(numbers[0], numbers[1], false, moment, FOREVER)
          : { does: does as 'read' | 'write', value: numbers[0] ?? null, calledAt: moment, returnedAt: FOREVER },
      );
      continue;
    }
    const position = open.get(client)!;
    const call = history[position];
    if (what === 'info' || value === ':timed-out') continue;
    const answer = does === 'read' ? (value === 'nil' ? null : Number(value)) : call.value;
    history[position] = { ...call, value: answer, found: what === 'ok', returnedAt: moment };
  }
  return history;
}
