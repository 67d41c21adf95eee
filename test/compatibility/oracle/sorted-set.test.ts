/**
 * Random commands on sorted sets, sent to our stages and to a real Redis. Replies and final sets must be equal.
 */
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { rounds } from '../../rounds';
import { sortReply } from '../transcripts/reply';
import { command, type Stage, type StageSession } from '../transcripts/session';
import { directStages } from '../transcripts/stages';
import { OracleStage, SEED } from './oracle-stage';
import { randomSortedSetCommand, SORTED_SET_INSPECTION, SORTED_SET_SETUP } from './random-sorted-sets';
import { openComparedSessions } from './compared-sessions';

const RUNS = rounds(20, 200);
const COMMANDS_PER_RUN_MAX = 60;

type Words = (string | Buffer)[];

const testedStages = directStages().filter(({ name }) => !/oracle/i.test(name));

describe.each(testedStages)('$name', (stage: Stage) => {
  const judge = new OracleStage(stage.protocol, 'judge');

  describe.skipIf(stage.skipped !== null || judge.skipped !== null)('sorted sets', () => {
    const sessions = openComparedSessions(stage, judge);

    test('are those of Redis', async () => {
      const sequences = fc.array(randomSortedSetCommand, {
        minLength: 1,
        maxLength: COMMANDS_PER_RUN_MAX,
        size: 'max',
      });
      await fc.assert(
        fc.property(sequences, async (sequence) => {
          const commands = [...SORTED_SET_SETUP, ...sequence, ...SORTED_SET_INSPECTION];
          const [actual, expected] = await Promise.all([
            play(sessions.tested, commands),
            play(sessions.oracle, commands),
          ]);
          expect(actual).toEqual(expected);
        }),
        { numRuns: RUNS, seed: SEED },
      );
    });
  });
});

/** Sends all commands at once. Returns a line for each: the command and its reply. */
async function play(session: StageSession, commands: readonly Words[]): Promise<string[]> {
  const replies = await Promise.all(commands.map((words) => session.send(command(...words))));
  return replies.map((reply, i) => {
    const line = commands[i].map((word) => JSON.stringify(Buffer.from(word).toString('latin1'))).join(' ');
    return `${line} -> ${commands[i][0] === 'ZSCAN' ? sortReply(reply, 'deep') : reply}`;
  });
}
