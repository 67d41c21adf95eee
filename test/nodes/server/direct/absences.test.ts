/**
 * What direct clients are told and served while a proxy or the config servers are away for long, on virtual time.
 */
import { expect, test } from 'vitest';
import { MINUTE_MS, Random } from '../../../../src/base';
import { Client } from '../../../../src/net';
import type { Reply } from '../../../../src/resp';
import { VirtualStage } from '../../../cluster/moves/virtual-stage';
import { HOST, type Server } from '../../../sim/real-nodes/process';

const QUESTION = 'SENTINEL GET-MASTER-ADDR-BY-NAME mymaster-direct';

const directPortOf = ({ port }: Server): number => port + 50;
const portIn = (answer: Reply): number => Number((answer as string[])[1]);

/** Plays a scenario on a master and a replica, whose direct ports are open. */
async function play(scenario: (stage: VirtualStage) => Promise<void>): Promise<void> {
  const groups = [{ priorities: [100, 100], files: 'rdb', hasQuorum: false }] as const;
  const layout = { latencyMs: 0.2, clockSpread: 0, groups, owners: [1], settings: {}, hasMirror: false };
  const stage = new VirtualStage(new Random(1), layout, null);
  stage.groups = [1];
  for (const server of stage.servers) Object.assign(server.settings, { 'direct-port': directPortOf(server) });
  let played: Promise<void> | undefined;
  const { fault } = await stage.simulate(1, () => (played = stage.runFor(4000).then(() => scenario(stage))));
  await played;
  expect(fault).toBeNull();
}

/** Opens a connection that stays. The returned function sends a line, and resolves with the reply. */
async function open(stage: VirtualStage, port: number): Promise<(line: string) => Promise<Reply>> {
  const outcomeOf = async <Value>(promise: Promise<Value>): Promise<Value> => {
    let isSettled = false;
    void Promise.allSettled([promise]).then(() => (isSettled = true));
    await stage.runUntil(() => isSettled, 20_000, `no answer at ${port}`);
    return promise;
  };
  const { outside } = stage;
  const client = await outcomeOf(Client.connect({ host: HOST, port }, outside.machine.timers, {}, {}, null, outside));
  return (line) => outcomeOf(client.command(...line.split(' ')));
}

test('a proxy that has slept through a switch does not name the former master', () =>
  play(async (stage) => {
    const [sleeper] = stage.proxies;
    const former = stage.masterOf(1);
    const ask = await open(stage, sleeper.port);
    expect(portIn(await ask(QUESTION))).toBe(directPortOf(former));
    sleeper.cutFrom(stage.configs);
    sleeper.pause(2500);
    await stage.ask('GROUP', 'SWITCH', 1);
    expect([stage.masterOf(1) === former, sleeper.machine.isWell]).toEqual([false, false]);
    // This question is the first thing that the proxy reads when it wakes.
    expect(portIn(await ask(QUESTION))).not.toBe(directPortOf(former));
  }));

test('a direct client keeps its connection without config servers, and new ones find the master', () =>
  play(async (stage) => {
    const port = directPortOf(stage.masterOf(1));
    const ask = await open(stage, port);
    expect(await ask('INCR n')).toBe(1);
    for (const config of stage.configs) config.kill();
    await stage.runFor(MINUTE_MS);
    expect(await ask('INCR n')).toBe(2);
    expect((await stage.viaProxy(QUESTION)).map(portIn)).toEqual([port]);
    expect(await stage.tell({ port }, 'GET n')).toEqual(['2']);
  }));
