/**
 * A session with a tested stage and one with the oracle, for the tests of the suite that calls `openComparedSessions`.
 */
import { afterAll, beforeAll } from 'vitest';
import { command, type Stage, type StageSession } from '../transcripts/session';
import { AS_ORACLE } from './oracle-stage';

export interface ComparedSessions {
  tested: StageSession;
  oracle: StageSession;
}

/** Opens both sessions before the suite's tests, and closes sessions and stages after them. */
export function openComparedSessions(stage: Stage, judge: Stage): ComparedSessions {
  const sessions = {} as ComparedSessions;
  beforeAll(async () => {
    sessions.tested = await stage.open();
    await sessions.tested.send(command('CONFIG', 'SET', ...Object.entries(AS_ORACLE).flat()));
    sessions.oracle = await judge.open();
  });
  afterAll(async () => {
    await Promise.all([sessions.tested.close(), sessions.oracle.close()]);
    await Promise.all([stage.close(), judge.close()]);
  });
  return sessions;
}
