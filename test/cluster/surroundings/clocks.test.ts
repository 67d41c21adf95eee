/**
 * A wrong clock shortens the life of no key. All nodes here share one host, so no clock has a majority, and none is corrected.
 * The stage `machines` has the clusters that correct their members.
 */
import { expect, test } from 'vitest';
import { MINUTE_MS } from '../../../src/base';
import { ClusterClock } from '../../../src/nodes/server/control/cluster-clock';
import type { Server } from '../../sim/real-nodes/process';
import { play, SLOT, type VirtualStage } from '../moves/virtual-stage';

async function bootAhead(stage: VirtualStage, servers: readonly Server[]): Promise<void> {
  for (const server of servers) {
    server.kill();
    server.wallClock.set(10 * MINUTE_MS);
  }
  await stage.recover();
  await stage.runFor(4000);
}

const ofGroup = ({ servers }: VirtualStage, id: number): Server[] => servers.filter(({ group }) => group === id);
const textOf = async (stage: VirtualStage, ...words: string[]) => JSON.stringify(await stage.ask(...words));

test('a move to a clock that is ahead waits, says why, and goes on when the clock is right', () =>
  play({}, async (stage) => {
    await stage.viaProxy('SET {t}a 1 EX 300');
    await bootAhead(stage, ofGroup(stage, 2));
    expect(await textOf(stage, 'STATUS')).toMatch(/"clock-differs","problem":"Its clock is 10 min\w* ahead/);
    await stage.ask('SLOTS', 'MOVE', SLOT, 2);
    await stage.runFor(10_000);
    expect(await textOf(stage, 'MOVE', 'LIST')).toContain('keys would expire early');
    for (const { wallClock } of ofGroup(stage, 2)) wallClock.set(0);
    await stage.awaitMoves();
    expect(await stage.tell(stage.masterOf(2), 'TTL {t}a')).toEqual([expect.closeTo(270, -1.7)]);
    expect(await textOf(stage, 'STATUS')).not.toContain('clock-differs');
  }));

test('a switch to such a member is refused, and a failover passes it over despite its priority', () =>
  play({ priorities: [100, 1, 100] }, async (stage) => {
    const [master, early, right] = ofGroup(stage, 1);
    await stage.viaProxy('SET a 1 EX 300');
    await stage.runFor(100);
    await stage.tell(early, 'SAVE');
    await bootAhead(stage, [early]);
    expect(await stage.tell(early, 'DBSIZE')).toEqual([1]);
    await expect(stage.ask('GROUP', 'SWITCH', 1, 'TO', early.address)).rejects.toThrow('set the wrong clock');
    master.kill();
    await stage.runUntil(() => stage.view.group(1)!.master!.id === right.address, 20_000);
    await stage.recover();
    expect(await stage.viaProxy('GET a')).toEqual(['1']);
  }));

test('a leader with a wrong clock dates a failover by that of the others', () =>
  play({ priorities: [100, 100] }, async (stage) => {
    const [master, replica] = ofGroup(stage, 1);
    stage.leader!.wallClock.set(10 * MINUTE_MS);
    await stage.runFor(12_000);
    master.kill();
    await stage.runUntil(() => stage.state.reports.length > 0, 20_000);
    const { beganAtMs, endedAtMs } = stage.state.reports[0];
    for (const atMs of [beganAtMs, endedAtMs]) expect(Math.abs(atMs - replica.node.clock.wallMs())).toBeLessThan(5000);
  }));

test('a master does not follow a step of its clock alone, but follows that of all', () =>
  play({}, async (stage) => {
    await stage.viaProxy('SET a 1 EX 300');
    stage.masterOf(1).wallClock.set(10 * MINUTE_MS);
    await stage.runFor(10_000);
    expect(await stage.viaProxy('TTL a')).toEqual([290]);
    for (const { wallClock } of stage.all) wallClock.set(10 * MINUTE_MS);
    await stage.runFor(3000);
    expect(await stage.viaProxy('GET a')).toEqual([null]);
  }));

test('save points count seconds that have passed, also after the clock was set back', () =>
  play({}, async (stage) => {
    const master = stage.masterOf(1);
    await stage.tell(master, 'SAVE');
    master.node.settings.assign({ save: '5 1' });
    for (const { wallClock } of stage.all) wallClock.set(-60 * MINUTE_MS);
    await stage.viaProxy('SET a 1');
    await stage.runFor(8000);
    expect(master.node.persistence.saves.unsavedChanges).toBe(0);
  }));

test('a late answer of the leader corrects no right clock, and does not end a correction', () => {
  const own = { wall: 1_000_000, monotonic: 0 };
  const clock = new ClusterClock({ wallMs: () => own.wall, monotonicMs: () => own.monotonic }, () => undefined);
  const answer = (aheadMs: number, roundTripMs: number): number => {
    const clusterMs = own.wall - aheadMs;
    own.wall += roundTripMs;
    own.monotonic += roundTripMs;
    clock.agree(clusterMs, own.monotonic - roundTripMs, own.monotonic);
    return clock.wallMs() - own.wall;
  };
  expect([answer(0, 5000), answer(2000, 2), answer(2000, 5000), answer(100, 2)]).toEqual([0, -2002, -2002, 0]);
});
