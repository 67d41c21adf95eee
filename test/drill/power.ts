/**
 * Power loss at a random moment under load. With `always` no acknowledged write may be lost. With `everysec`
 * only writes of the last two seconds may be lost, and in 99 of 100 cases only those of the last second. With
 * `no` the remaining data only have to be consistent.
 */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { crashRounds, NOTHING_LOST, type Allowance } from './crash-rounds';
import type { RoundOptions } from './kill';
import { LoopDisk, whyNoLoopDisk } from './loop-disk';
import { skipped, type Report } from '../harness/report';
import type { Policy, Target } from './server-process';

const ALLOWANCES: Readonly<Record<Policy, Allowance>> = {
  always: NOTHING_LOST,
  everysec: { oldestMsMax: 2000, oldestMsP99: 1000 },
  no: { oldestMsMax: null, oldestMsP99: null },
};

export async function drillPower(target: Target, policy: Policy, { rounds, seed }: RoundOptions): Promise<Report> {
  const reason = whyNoLoopDisk();
  if (reason !== null) return skipped(reason);
  return crashRounds({
    target,
    policy,
    rounds,
    seed,
    allowance: ALLOWANCES[policy],
    loadMsMax: 4000,
    makeDisaster(folder) {
      const disk = new LoopDisk(folder.path);
      const dir = join(disk.path, 'data');
      mkdirSync(dir);
      return {
        dir,
        async strike(server, load) {
          await disk.cutPower(() => load.seal());
          await server.kill();
          disk.remount();
          return [];
        },
        dispose: () => disk.dispose(),
      };
    },
  });
}
