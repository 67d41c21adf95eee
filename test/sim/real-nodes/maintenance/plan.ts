/** What a run of the stage `maintenance` does: a layout of one group, and steps as an operator's notes would have them. */
import type { Random } from '../../../../src/base';
import { anyOf } from '../cluster';
import { drawQuorum, type GroupLayout } from '../process';

/** With these alone, a group with files may lose nothing. */
const GENTLE = [
  'stop',
  'stop',
  'start',
  'start',
  'restart',
  'wrong password',
  'right password',
  'drop link',
  'save',
  'fail over',
] as const;
const HARSH = [
  'kill',
  'kill',
  'power off',
  'wipe',
  'lose machine',
  'freeze',
  'cut links',
  'cut off',
  'heal',
  'force',
] as const;
export const RANDOM_ACTIONS = [...new Set([...GENTLE, ...HARSH])];

export type Action = (typeof RANDOM_ACTIONS)[number] | 'expect writes';
/** A number is a member, in the order of the layout. */
export type Target = number | 'master' | 'members' | 'config' | 'configs' | 'proxies' | 'all';
/** The time passes after the action. */
export type Step = readonly [action: Action, target: Target, thenMs: number];

export interface Plan extends Omit<GroupLayout, 'priorities'> {
  readonly members: number;
  readonly syncDelaySeconds: number;
  /** Without it, a member that was away for some seconds needs a full synchronisation. */
  readonly hasDiskBacklog?: boolean;
  readonly steps: readonly Step[];
}

export const DELAYS_MS = [0, 0, 5, 50, 150, 400, 1000, 1000, 2000, 4000, 7000];

export function drawPlan(random: Random): Plan {
  const members = 2 + random.below(2);
  // With only a few kinds of actions, the same ones meet each other more often.
  const few: Action[] = ['stop', 'start', 'force', anyOf(random, GENTLE), anyOf(random, HARSH), anyOf(random, HARSH)];
  const actions = anyOf<readonly Action[]>(random, [GENTLE, [...GENTLE, ...HARSH], few]);
  const draw = (): Step => {
    const action = anyOf(random, actions);
    const member = random.below(members);
    const many: Target[] = ['members', 'config', 'configs', 'proxies', 'all'];
    const isForDaemons = ['stop', 'start', 'restart', 'kill', 'power off'].includes(action) && random.below(3) === 0;
    const target = anyOf<Target>(random, isForDaemons ? many : [member, member, 'master']);
    return [action, target, anyOf(random, DELAYS_MS)];
  };
  return {
    members,
    files: anyOf(random, ['always', 'everysec', 'rdb', 'rdb', 'none'] as const),
    ...drawQuorum(random),
    syncDelaySeconds: anyOf(random, [0, 5]),
    steps: Array.from({ length: 5 + random.below(8) }, draw),
  };
}
