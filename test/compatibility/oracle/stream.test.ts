/**
 * Random commands on streams, sent to our stages and to a real Redis. Replies, final streams and their dumps
 * must be equal. The dumps compare entries and nodes, including deleted entries that are still stored.
 */
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { rounds } from '../../rounds';
import { command, type Stage, type StageSession } from '../transcripts/session';
import { directStages } from '../transcripts/stages';
import { OracleStage, SEED } from './oracle-stage';
import { randomStreamCommand, STREAM_INSPECTION, streamSetup } from './random-streams';
import { openComparedSessions } from './compared-sessions';

const RUNS = rounds(30, 300);
const COMMANDS_PER_RUN_MAX = 60;

const testedStages = directStages().filter(({ name }) => !/oracle/i.test(name));

describe.each(testedStages)('$name', (stage: Stage) => {
  const judge = new OracleStage(stage.protocol, 'judge');

  describe.skipIf(stage.skipped !== null || judge.skipped !== null)('streams', () => {
    const sessions = openComparedSessions(stage, judge);

    test('are those of Redis', async () => {
      const sequences = fc.array(randomStreamCommand, { minLength: 1, maxLength: COMMANDS_PER_RUN_MAX, size: 'max' });
      await fc.assert(
        fc.property(streamSetup, sequences, async (setup, sequence) => {
          const commands = [...setup, ...sequence, ...STREAM_INSPECTION];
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
async function play(session: StageSession, commands: readonly string[][]): Promise<string[]> {
  const replies = await Promise.all(commands.map((words) => session.send(command(...words))));
  return replies.map((reply, i) => {
    const line = commands[i].map((word) => JSON.stringify(Buffer.from(word).toString('latin1'))).join(' ');
    return `${line} -> ${reply}`;
  });
}
