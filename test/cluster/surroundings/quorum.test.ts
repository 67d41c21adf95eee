/**
 * Under `write-quorum`, a group waits only for writes that were acknowledged.
 */
import { expect, test } from 'vitest';
import { play, type VirtualStage } from '../moves/virtual-stage';

/** Cuts the first replicas of group 1 off from their master, writes, and kills the master. */
async function cutAndKill(stage: VirtualStage, cutCount: number, meanwhile: () => Promise<unknown>): Promise<void> {
  const [master, ...replicas] = stage.servers.filter(({ group }) => group === 1);
  await stage.ask('SET', 'unwritable-after-ms', 0);
  master.cutFrom(replicas.slice(0, cutCount));
  await meanwhile();
  await stage.runFor(6000);
  master.kill('power');
}

async function setQuorum(stage: VirtualStage): Promise<void> {
  await stage.ask('COMMON', 'SET', 'setting', 'write-quorum', 1);
  await stage.ask('COMMON', 'AWAIT');
}

const THREE = { priorities: [100, 100, 100], files: 'always' } as const;

async function hasFailedOver(stage: VirtualStage): Promise<boolean> {
  await stage.runFor(15_000);
  return stage.view.group(1)!.state === 'serving';
}

test('replicas that lack only writes with an unknown outcome go on', () =>
  play(THREE, async (stage) => {
    await setQuorum(stage);
    expect(await stage.viaProxy('SET a promised')).toEqual(['OK']);
    await cutAndKill(stage, 2, async () =>
      expect(await stage.viaProxy('SET a unknown')).toEqual([expect.stringContaining('UNKNOWNOUTCOME')]),
    );
    expect(await hasFailedOver(stage)).toBe(true);
    expect(await stage.viaProxy('GET a', 'SET b 1')).toEqual(['promised', 'OK']);
  }));

test('they wait for writes that were acknowledged before there was a quorum', () =>
  play(THREE, async (stage) => {
    await cutAndKill(stage, 2, async () => {
      expect(await stage.viaProxy('SET a promised')).toEqual(['OK']);
      await setQuorum(stage);
    });
    expect(await hasFailedOver(stage)).toBe(false);
  }));

test('one that was cut off waits for another that has confirmed the writes', () =>
  play(THREE, async (stage) => {
    await setQuorum(stage);
    await cutAndKill(stage, 1, async () => expect(await stage.viaProxy('SET a promised')).toEqual(['OK']));
    stage.servers[2].kill('power');
    expect(await hasFailedOver(stage)).toBe(false);
  }));
