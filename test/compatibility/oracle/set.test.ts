/**
 * Random set commands, sent to a node and to a real Redis. Replies and final keyspaces must be equal. The node
 * has small limits, so that its sets go through all encodings. Redis 7.0 has no sets in listpacks and does not
 * need these limits.
 */
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { rounds } from '../../rounds';
import { sortReply } from '../transcripts/reply';
import { command, type StageSession } from '../transcripts/session';
import { InProcessStage } from '../transcripts/our-stages';
import { OracleStage, SEED } from './oracle-stage';
import { randomSetCommand, SET_KEYS, UNORDERED } from './random-sets';

const RUNS = rounds(20, 200);
const COMMANDS_PER_RUN_MAX = 60;

type Words = (string | Buffer)[];

const testedStage = new InProcessStage();

describe.skipIf(new OracleStage(2).skipped !== null)('Sets', () => {
  const stage = testedStage;
  const judge = new OracleStage(2, 'judge');
  let tested: StageSession;
  let oracle: StageSession;

  beforeAll(async () => {
    tested = await stage.open();
    oracle = await judge.open();
    await tested.send(command('CONFIG', 'SET', 'set-max-intset-entries', '12', 'set-max-listpack-entries', '10'));
  });

  afterAll(async () => {
    await tested.send(command('CONFIG', 'SET', 'set-max-intset-entries', '512', 'set-max-listpack-entries', '128'));
    await Promise.all([tested.close(), oracle.close()]);
    await Promise.all([stage.close(), judge.close()]);
  });

  test('are those of Redis', async () => {
    const sequences = fc.array(randomSetCommand, { minLength: 1, maxLength: COMMANDS_PER_RUN_MAX, size: 'max' });
    await compare(sequences);
  });

  test('touch watched keys as those of Redis do', async () => {
    const watched = fc.tuple(fc.constantFrom(...SET_KEYS), randomSetCommand);
    const sequences = fc.array(watched, { minLength: 1, maxLength: COMMANDS_PER_RUN_MAX, size: 'max' });
    await compare(
      sequences.map((all) => all.flatMap(([key, words]): Words[] => [['WATCH', key], words, ['MULTI'], ['EXEC']])),
    );
  });

  async function compare(sequences: fc.Arbitrary<Words[]>): Promise<void> {
    await fc.assert(
      fc.property(sequences, async (sequence) => {
        const commands = [['FLUSHALL'], ...sequence, ...inspection];
        const [actual, expected] = await Promise.all([play(tested, commands), play(oracle, commands)]);
        expect(actual).toEqual(expected);
      }),
      { numRuns: RUNS, seed: SEED },
    );
  }
});

/** Commands that read the complete keyspace of sets. */
const inspection: Words[] = [
  ['KEYS', '*'],
  ...SET_KEYS.flatMap((key) => [
    ['SMEMBERS', key],
    ['SCARD', key],
    ['TTL', key],
  ]),
];

/** Sends all commands at once. Returns a line for each: the command and its reply. */
async function play(session: StageSession, commands: readonly Words[]): Promise<string[]> {
  const replies = await Promise.all(commands.map((words) => session.send(command(...words))));
  return replies.map((reply, i) => {
    const line = commands[i].map((word) => JSON.stringify(Buffer.from(word).toString('latin1'))).join(' ');
    return `${line} -> ${UNORDERED.has(String(commands[i][0])) ? sortReply(reply, 'deep') : reply}`;
  });
}
