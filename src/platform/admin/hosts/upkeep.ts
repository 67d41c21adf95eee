/**
 * Connects the parts that act on hosts and addresses by themselves, each in rounds of its own.
 */
import { Announcer } from '../addresses/announcer';
import { addressHandlers } from '../addresses/handlers';
import { Retirement } from '../addresses/retirement';
import { isRetiring, type NodeRecord } from '../clusters/records';
import type { Platform } from '../platform';
import type { Copies } from '../recovery/copies';
import { startRounds } from '../rounds';
import { Evacuator, type EvacuatorParts } from './evacuator';
import { hostHandlers } from './handlers';

const ROUND_MS = 1000;

export function upkeepOf(platform: Platform, copies: Copies, parts: EvacuatorParts) {
  // The signal is aborted, so that one cluster does not keep the others waiting.
  const isSettled = (cluster: string) =>
    copies.untilSettled(cluster, AbortSignal.abort()).then(
      () => true,
      () => false,
    );
  const announcer = new Announcer(platform, (cluster) => parts.engine.taskOf(cluster), isSettled);
  const retirement = new Retirement(platform, parts.audit, announcer);
  const evacuator = new Evacuator(platform, parts, isSettled);
  const noteOn = (cluster: string, node: NodeRecord): string | null =>
    isRetiring(node) ? retirement.noteOn(node) : evacuator.noteOn(cluster, node);
  return {
    handlers: () => ({ ...hostHandlers(platform, noteOn), ...addressHandlers(platform, announcer, retirement) }),
    samples: () => [...announcer.samples(), ...retirement.samples()],
    start(): void {
      startRounds(platform, ROUND_MS, 'announce addresses', () => announcer.round());
      startRounds(platform, ROUND_MS, 'retire load balancers', () => retirement.round());
      startRounds(platform, ROUND_MS, 'move nodes off hosts', () => evacuator.round());
    },
  };
}
