import { describe, expect, test } from 'vitest';
import { DAY_MS, ENDLESS_MINUTES, HOUR_MS, realWorld, silentLog } from '../../../src/base';
import type { Facts } from '../../../src/operations/machines/facts';
import { Backups } from '../../../src/programs/machine/backups';
import type { MachineOptions } from '../../../src/programs/machine/settings';
import { ClusterView } from '../../../src/slots';

let nowMs = Date.UTC(2030, 0);
const world = realWorld({ log: silentLog, clock: { wallMs: () => nowMs, monotonicMs: () => nowMs } });

describe('the schedule', () => {
  /** @param diskOf names the disk of a machine, and throws if it is broken */
  function machinesWith(diskOf: (host: string, takes: boolean) => string = () => 'shared') {
    const options = { 'backup-every': '1d', 'backup-keep': '7d' } as MachineOptions;
    const newest = new Map<string, number>();
    const running = new Map<string, Backups>();
    const given = { settings: {}, aheadMs: new Map<string, number>(), drop: {} };
    let takers = '';
    const start = (host: string) =>
      running.set(
        host,
        new Backups(world, { host, options }, async ({ takes }) => {
          const disk = diskOf(host, takes);
          if (takes) newest.set(disk, nowMs);
          if (takes) takers += host;
          return { name: '', lastMs: newest.get(disk) ?? 0, ...given.drop };
        }),
      );
    /** Returns who has taken backups meanwhile, and the troubles at the end. */
    const pass = async (hours: number) => {
      const troubles = new Set<string>();
      takers = '';
      for (const endMs = nowMs + hours * HOUR_MS; nowMs < endMs; nowMs += 60_000) {
        const cards = Array.from(running, ([host, { state }]) => ({
          host,
          wallMs: nowMs + (given.aheadMs.get(host) ?? 0),
          ...(state && { backup: state }),
        }));
        troubles.clear();
        for (const each of running.values())
          each.step({ view: ClusterView.empty.with({ settings: given.settings }) } as Facts, cards, {
            note: ({ id, kind }) => void troubles.add(`${kind} ${id}`.trim()),
          });
        await Promise.resolve();
      }
      return [takers, ...[...troubles].sort()];
    };
    for (const host of 'abc') start(host);
    return { given, pass, running, start };
  }

  test('gives each backup to one machine, also after restarts and without the first', async () => {
    const { pass, running, start } = machinesWith();
    expect(await pass(0.9)).toEqual(['']);
    expect(await pass(26)).toEqual(['aa']);
    for (const host of 'abc') start(host);
    expect(await pass(20)).toEqual(['']);
    running.delete('a');
    expect(await pass(24)).toEqual(['b']);
  });

  test('reports a machine that cannot write before a backup is due, and passes it over', async () => {
    const { pass } = machinesWith((host) => (host === 'a' ? expect.fail('no disk') : 'shared'));
    expect(await pass(0.1)).toEqual(['', 'backup-fails a']);
    expect(await pass(2)).toEqual(['b', 'backup-fails a']);
  });

  test('reports failed backups until one succeeds', async () => {
    let isFull = true;
    const { pass } = machinesWith((_, takes) => (takes && isFull ? expect.fail('no room') : 'shared'));
    expect(await pass(3)).toEqual(['', 'backup-fails a', 'backup-fails b', 'backup-fails c', 'backup-overdue']);
    isFull = false;
    expect(await pass(1)).toEqual([expect.stringMatching(/^.$/)]);
  });

  test('reports a backup that must wait, as for a move, only when it is overdue', async () => {
    const { pass } = machinesWith((_, takes) => {
      if (takes) throw Object.assign(new Error('slots are moving'), { mustWait: true });
      return 'shared';
    });
    expect(await pass(1.9)).toEqual(['']);
    expect(await pass(0.2)).toContain('backup-overdue');
  });

  test('passes over a machine whose clock is wrong', async () => {
    const { given, pass } = machinesWith();
    given.aheadMs.set('a', 30 * DAY_MS);
    expect(await pass(26)).toEqual(['bb']);
  });

  test('follows the settings of the cluster, and the flags again without them', async () => {
    const { given, pass } = machinesWith();
    given.settings = { 'backup-every': 120 };
    expect(await pass(5)).toEqual(['aaa']);
    given.settings = { 'backup-every': ENDLESS_MINUTES };
    expect(await pass(30)).toEqual(['']);
    given.settings = { 'backup-every': 0 };
    expect(await pass(5)).toEqual(['a']);
  });

  test('reports a sharp drop until it is accepted', async () => {
    const { given, pass } = machinesWith();
    given.drop = { drop: { name: 'full', text: '' } };
    expect(await pass(2)).toEqual(['a', 'backup-shrunk']);
    given.drop = {};
    expect(await pass(0.05)).toEqual(['']);
  });

  test('reports a directory that is not shared', async () => {
    expect(await machinesWith((host) => host).pass(2)).toEqual(['a', 'backup-fails b', 'backup-fails c']);
  });
});
