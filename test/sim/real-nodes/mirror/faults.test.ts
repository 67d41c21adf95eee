/**
 * A dual write with servers, proxies, mirrors and config servers that fail. The cluster has its default settings.
 */
import { describe, expect, test, vi } from 'vitest';
import { rounds, seedsUpTo } from '../../../rounds';
import { EXTERNAL, Server } from '../process';
import { Stage } from './stage';

const pairs = (count: number, prefix = 'k') => Array.from({ length: 2 * count }, (_, i) => `${prefix}${i}`);
const FOR_EVER_MS = 1e9;
const SMALL_QUEUE = { 'mirror-queue-bytes': '20kb', 'mirror-spool-bytes': '30kb', 'server-timeout': 500 };

describe.each(seedsUpTo(rounds(1, 3)))('seed %i', (seed) => {
  test('while the target is frozen, clients go on, and names go to the disk and are then dropped', () =>
    Stage.play(
      seed,
      async (stage) => {
        const { external, proxies } = stage.cluster;
        await stage.begin('TO');
        for (const count of [1000, 5000]) {
          external.pause(FOR_EVER_MS);
          expect(await stage.say(proxies[0], 'MSET', ...pairs(count, `${count}:`))).toBe('OK');
          await stage.shows({ problem: expect.stringContaining('no answer') });
          await expect(stage.setMode('target-first')).rejects.toThrow(/^UNSAFE/);
          const shown = await stage.show();
          expect(shown['lag-ms']).toBeGreaterThan(400);
          expect([shown['spooled-bytes']! > 0, shown.dropped! > 0]).toEqual([true, count > 1000]);
          external.machine.resume();
          await stage.shows({ state: 'following', queued: 0, 'spooled-bytes': 0 });
          await stage.isVerified();
        }
        external.kill();
        external.start();
        await stage.cluster.runUntil(() => external.isReady);
        await stage.eventually(async () => expect(await stage.say(external, 'DBSIZE')).toBe(6000));
      },
      SMALL_QUEUE,
    ));

  test('a key that the target refuses prevents the switch, but not the copying of others', () =>
    Stage.play(seed, async (stage) => {
      const { external, proxies } = stage.cluster;
      await stage.begin('TO');
      await stage.say(external, 'ACL', 'SETUSER', 'default', 'resetkeys', '~k*');
      await stage.say(proxies[0], 'MSET', 'refused', '1', ...pairs(10));
      await stage.shows({ queued: 1, copied: 10 });
      await expect(stage.setMode('target-first')).rejects.toThrow(/NOPERM.*"refused"/s);
      await stage.say(external, 'ACL', 'SETUSER', 'default', 'allkeys');
      await stage.shows({ queued: 0 });
      await stage.setMode('target-first');
      expect(await stage.say(proxies[0], 'GET', 'refused')).toBe('1');
    }));

  test('a switch is abandoned if the mirror freezes; another mirror takes over, and the first writes no more', () =>
    Stage.play(seed, async (stage) => {
      const { cluster } = stage;
      await stage.begin('TO');
      cluster.newMirror(2).start();
      const writers = stage.startWriters();
      await writers.advance();
      cluster.mirror.pause(FOR_EVER_MS);
      expect(await stage.ask('DUALWRITE SET-MODE target-first')).toMatch(/^ABANDONED the mirror did not finish/);
      await stage.eventually(async () => expect(cluster.view.dualWrite?.epoch).toBe(2));
      await stage.isVerified();
      await stage.setMode('target-first');
      cluster.mirror.machine.resume();
      await writers.advance();
      await writers.check(() => cluster.external);
      await stage.isVerified();
    }));

  // A loaded machine stops processes in this way. The pause is longer than an attempt, and shorter than `down-after-ms`.
  test.for(['mirror', 'external'] as const)('a switch is tried again after a pause of the %s', (victim) =>
    Stage.play(seed, async (stage) => {
      await stage.begin('TO');
      const writers = stage.startWriters();
      await writers.advance();
      stage.cluster[victim].pause(2500);
      await stage.setMode('target-first');
      expect(stage.warnings).toEqual([expect.stringMatching(/^not switched yet: the mirror/)]);
      await writers.advance();
      await writers.check(() => stage.cluster.external);
    }),
  );

  test.for(['TO', 'FROM'] as const)('a change of master during a move %s another server loses nothing', (direction) =>
    Stage.play(seed, async (stage) => {
      const { cluster } = stage;
      await stage.begin(direction);
      const writers = stage.startWriters();
      await writers.advance();
      await stage.isVerified();
      await stage.must('GROUP SWITCH 1');
      await writers.advance();
      await stage.isVerified();
      await stage.setMode('target-first');
      await writers.check((key) => (direction === 'TO' ? cluster.external : cluster.masterOf(cluster.ownerOf(key))));
    }),
  );

  test('FORCE switches away from a source that is gone, and FORCE stops', () =>
    Stage.play(seed, async (stage) => {
      const { external, proxies } = stage.cluster;
      const next = new Server(stage.cluster, EXTERNAL, 2, external.layout);
      next.start();
      await stage.say(external, 'SET', 'a', '1');
      await stage.begin('FROM');
      expect(await stage.ask('DUALWRITE STOP')).toMatch(/^UNSAFE/);
      external.kill();
      await stage.shows({ state: 'connecting' });
      await expect(stage.setMode('target-first')).rejects.toThrow(/^UNSAFE/);
      await stage.must('DUALWRITE SET-MODE target-first FORCE');
      expect(await stage.say(proxies[0], 'INCR', 'a')).toBe(2);
      await stage.must('DUALWRITE STOP');
      await stage.begin('TO', next);
      await stage.isVerified();
      await stage.setMode('target-first');
      await stage.must('DUALWRITE STOP FORCE');
      expect([await stage.say(proxies[0], 'INCR', 'a'), await stage.say(next, 'GET', 'a')]).toEqual([3, '2']);
    }));

  test('a proxy that does not report prevents a switch, and gets no lease after one', () =>
    Stage.play(seed, async (stage) => {
      const renew = async () =>
        JSON.stringify(await stage.ask(`LEASE RENEW PROXY old ${stage.cluster.view.version} CAPA homes`));
      await stage.begin('TO');
      await stage.must('PROXY REGISTER old 127.0.0.1:1');
      expect(await renew()).toMatch(/^\[800,/);
      await stage.setMode('target-first');
      expect(stage.warnings).toEqual([expect.stringContaining('has not reported')]);
      expect(await renew()).toMatch(/^\[0,.*does not follow/);
    }));

  test('a switch waits for the next probe of a proxy whose last one has failed', () =>
    Stage.play(seed, async (stage) => {
      const { cluster } = stage;
      await stage.begin('TO');
      const report = vi.spyOn(cluster.proxies[0].node.external, 'report', 'get').mockReturnValue('ECONNREFUSED');
      await stage.eventually(async () =>
        expect(cluster.leader!.node.plane.parts.dualWrite!.holdBlocker()).toContain('ECONNREFUSED'),
      );
      cluster.time.after(300, () => report.mockRestore());
      await stage.must('DUALWRITE SET-MODE target-first');
    }));

  test('a switch loses no write if a leader, a proxy or a master of the target dies in it', () =>
    Stage.play(seed, async (stage) => {
      const { cluster } = stage;
      const setMode = (mode: string) => stage.eventually(() => stage.must(`DUALWRITE SET-MODE ${mode}`));
      await stage.begin('FROM');
      const writers = stage.startWriters([cluster.proxies[0]]);
      for (const victimNow of [() => cluster.leader!, () => cluster.proxies[1], () => cluster.masterOf(1)]) {
        await writers.advance();
        const victim = victimNow();
        cluster.onState = () => cluster.view.dualWrite?.phase === 'switching' && victim.kill();
        await setMode('target-first');
        expect(victim.machine.isUp).toBe(false);
        cluster.onState = () => undefined;
        await writers.advance();
        await setMode('source-first');
        await cluster.recover();
      }
      await writers.check(() => cluster.external);
    }));
});
