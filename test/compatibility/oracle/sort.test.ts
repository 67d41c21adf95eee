/**
 * Random SORT commands, sent to a node and to a real Redis. Replies and final keys must be equal. The node has
 * small limits, so that it sorts packed and large collections. The order of the results does not depend on the
 * encoding.
 */
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { rounds } from '../../rounds';
import { command, type StageSession } from '../transcripts/session';
import { InProcessStage } from '../transcripts/our-stages';
import { OracleStage, SEED } from './oracle-stage';
import { randomSortCommand, SORT_INSPECTION, SORT_SETUP } from './random-sort';

const RUNS = rounds(15, 150);
const COMMANDS_PER_RUN_MAX = 60;

type Words = (string | Buffer)[];

const testedStage = new InProcessStage();

describe.skipIf(new OracleStage(3).skipped !== null)('SORT', () => {
  const stage = testedStage;
  const judge = new OracleStage(stage.protocol, 'judge');
  let tested: StageSession;
  let oracle: StageSession;

  beforeAll(async () => {
    tested = await stage.open();
    oracle = await judge.open();
  });

  afterAll(async () => {
    await limitTo('-2', '128');
    await Promise.all([tested.close(), oracle.close()]);
    await Promise.all([stage.close(), judge.close()]);
  });

  test.each([
    ['packed', '-2', '128'],
    ['large', '3', '4'],
  ])('is that of Redis over %s collections', async (_, listLimit, entriesLimit) => {
    await limitTo(listLimit, entriesLimit);
    const sequences = fc.array(randomSortCommand, { minLength: 1, maxLength: COMMANDS_PER_RUN_MAX, size: 'max' });
    await fc.assert(
      fc.property(sequences, async (sequence) => {
        const commands = [['FLUSHALL'], ...SORT_SETUP, ...sequence, ...SORT_INSPECTION];
        const [actual, expected] = await Promise.all([play(tested, commands), play(oracle, commands)]);
        expect(actual).toEqual(expected);
      }),
      { numRuns: RUNS, seed: SEED },
    );
  });

  async function limitTo(list: string, entries: string): Promise<void> {
    const others = ['set-max-listpack-entries', 'set-max-intset-entries', 'zset-max-listpack-entries'];
    const words = ['list-max-listpack-size', list, ...others.flatMap((name) => [name, entries])];
    await tested.send(command('CONFIG', 'SET', ...words));
  }
});

/** Sends all commands at once. Returns a line for each: the command and its reply. */
async function play(session: StageSession, commands: readonly Words[]): Promise<string[]> {
  const replies = await Promise.all(commands.map((words) => session.send(command(...words))));
  return replies.map((reply, i) => `${commands[i].map((word) => JSON.stringify(String(word))).join(' ')} -> ${reply}`);
}
