/**
 * The clock of Raft leaves out the time in which a config server was stalled. On virtual time.
 */
import { expect, test } from 'vitest';
import { play } from '../moves/virtual-stage';

test('after a stall of all config servers, their leader knows that the others keep up', () =>
  play({}, async (stage) => {
    for (const each of stage.configs) each.pause(10_000);
    await stage.runFor(15_000);
    const { reports } = stage.leader!.node.plane.status;
    expect([1, 2, 3].map((id) => reports!.keepsUp(id))).toEqual([true, true, true]);
  }));
