/**
 * kill -9 at a random moment under load. Under every policy the server calls write(2) before it replies, so no
 * acknowledged write may be lost. If only saves keep data (`rdb`), nothing of the last save may be lost.
 */
import { mkdirSync } from 'node:fs';
import { crashRounds, NOTHING_LOST } from './crash-rounds';
import type { Report } from '../harness/report';
import type { Policy, Target } from './server-process';

export interface RoundOptions {
  readonly rounds: number;
  readonly seed: number;
}

export function drillKill(target: Target, policy: Policy | 'rdb', { rounds, seed }: RoundOptions): Promise<Report> {
  return crashRounds({
    target,
    policy,
    rounds,
    seed,
    allowance: NOTHING_LOST,
    loadMsMax: 1000,
    makeDisaster(folder) {
      const dir = folder.at('data');
      mkdirSync(dir);
      return {
        dir,
        async strike(server, load) {
          load.end();
          await server.kill();
          // Replies that the server sent before it died still count.
          await load.settled();
          return server.child.signalCode === 'SIGKILL'
            ? []
            : [`the server had ended before it was killed:\n${server.log}`];
        },
        dispose: () => undefined,
      };
    },
  });
}
