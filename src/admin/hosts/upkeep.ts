/**
 * Connects the parts that act on hosts and addresses by themselves, each in rounds of its own.
 */
import { pause } from '../../base';
import { Announcer } from '../addresses/announcer';
import { addressHandlers } from '../addresses/handlers';
import { Retirement } from '../addresses/retirement';
import { isRetiring, type NodeRecord } from '../clusters/records';
import type { Platform } from '../platform';
import type { Copies } from '../recovery/copies';
import { Evacuator, type EvacuatorParts } from './evacuator';
import { hostHandlers } from './handlers';

const PAUSE_MS = 1000;

export function upkeepOf(platform: Platform, copies: Copies, parts: EvacuatorParts) {
  // The signal is aborted, so that one cluster does not keep the others waiting.
  const isSettled = (cluster: string) =>
    copies.untilSettled(cluster, AbortSignal.abort()).then(
      () => true,
      () => false,
    );
  const announcer = new Announcer(platform, (cluster) => parts.engine.taskOf(cluster), isSettled);
  const retirement = new Retirement(platform, parts.audit, announcer);
  const evacuator = new Evacuator(platform, parts);
  const noteOn = (cluster: string, node: NodeRecord): string | null =>
    isRetiring(node) ? retirement.noteOn(node) : evacuator.noteOn(cluster, node);
  return {
    handlers: () => ({ ...hostHandlers(platform, noteOn), ...addressHandlers(platform, announcer, retirement) }),
    samples: () => [...announcer.samples(), ...retirement.samples()],
    start: () => [announcer, retirement, evacuator].forEach((part) => void runRounds(platform, part)),
  };
}

/** Runs one round of a part after the other, until the admin stops. A round that fails is logged, and the next follows. */
async function runRounds({ stopping, world }: Platform, part: { round(): Promise<void> }): Promise<void> {
  while (!stopping.aborted) {
    try {
      await pause(world.timers, PAUSE_MS, stopping);
      await part.round();
    } catch (error) {
      if (!stopping.aborted) world.log('warning', `A round has failed: ${(error as Error).stack}`);
    }
  }
}
