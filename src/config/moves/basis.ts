/**
 * The basis of a plan: a digest of all that the plan was computed from. A plan is queued only if the state still has
 * its basis, so what runs is what was shown. Masters and epochs are not in it, because a failover changes no plan.
 */
import { createHash } from 'node:crypto';
import type { StateParts } from '../state/state-parts';
import { movesOf, weightOf } from './records';

const DIGITS = 12;

export function basisOf(state: StateParts): string {
  const moves = movesOf(state);
  const groups = state.view.groups.map(({ engine, id }) => [id, engine, weightOf(moves, id)]);
  const text = JSON.stringify([state.view.ranges(), groups, moves.queue.map(({ id }) => id)]);
  return createHash('sha256').update(text).digest('hex').slice(0, DIGITS);
}
