/**
 * Plan: what happens in one run, as data. A seed draws a plan, and a test can write one by hand.
 *
 * A run has a few episodes. The steps of an episode overlap, and mostly concern the same group. After each episode all
 * faults are over, and the cluster must become well.
 */
import type { Random } from '../../../../src/base';
import { holdsCommands } from '../../../../src/slots';
import { anyOf, GROUPS, type Cluster, type Layout } from '../cluster';
import { drawQuorum, FILES, type GroupLayout } from '../process';
import { SET_FOR_ALL } from './common';
import { FAULTS } from './faults';
import { MODE_CHANGES } from './modes';
import { OPERATIONS } from './operations';
import type { Action, Victim } from './scene';

export const ACTIONS = { ...FAULTS, ...OPERATIONS, ...MODE_CHANGES, ...SET_FOR_ALL };
type ActionName = keyof typeof ACTIONS;

/** The short phases at which a step can be aimed. */
export const MOMENTS = {
  copy: ({ view }) => view.moves.length > 0,
  hold: ({ view }) => view.moves.some(({ hold }) => hold !== 0),
  give: ({ view }) => view.moves.length === 0 && view.leftovers.length > 0,
  failover: ({ state }) => state.failovers.size > 0,
  promotion: ({ state }) => state.events.at(-1)!.text.startsWith('FAILOVER END'),
  'change of mode': ({ view }) => view.databases.entries.some(({ change }) => change !== undefined),
  'change of sides': ({ view }) => holdsCommands(view.dualWrite),
} satisfies Record<string, (cluster: Cluster) => boolean>;
export type Moment = keyof typeof MOMENTS;

export interface Step {
  readonly action: ActionName;
  /** The default is the master of group 1. */
  readonly victim?: Victim;
  readonly group?: number;
  /** The other group of a move or a swap. The default is 2. */
  readonly other?: number;
  /** The step begins `afterMs` after the start of the step before it, or after this moment if that comes soon. */
  readonly moment?: Moment;
  readonly afterMs?: number;
  readonly forMs?: number;
}

export interface Plan extends Layout {
  readonly episodes: readonly (readonly Step[])[];
  /** Whether database 0 is split, and the last ledger is in a whole database. */
  readonly hasModes: boolean;
}

const EPISODES = 3;

const PRIORITIES = [[100], [100, 100], [100, 100], [100, 100], [100, 100, 100], [100, 100, 10]];

/** From what an episode is drawn. */
interface Mood {
  readonly includes: (name: ActionName, action: Action) => boolean;
  readonly stepCounts: readonly number[];
  readonly durationsMs: readonly number[];
  readonly gapsMsMax: readonly number[];
}

const MIXED: Mood = {
  includes: () => true,
  stepCounts: [1, 2, 3, 4, 5],
  // These lie on both sides of a lease, of `down-after-ms`, and of the timeouts of a proxy.
  durationsMs: [20, 20, 300, 300, 300, 1200, 1200, 1200, 2300, 2300, 2300, 4300, 4300, 4300, 6000, 9500],
  gapsMsMax: [1, 30, 300, 1000, 2500],
};
const CALM: Mood = { ...MIXED, includes: (_, { isHarmless }) => isHarmless === true };
/** Many short steps that change where the data are. */
const STORMY: Mood = {
  includes: (name) => /kill|los[es]|swap|move|switch|SIGTERM|member|make |dual write|cut from|cut proxy/.test(name),
  stepCounts: [6, 8],
  durationsMs: [20, 100, 300, 1000, 1800],
  gapsMsMax: [1, 30, 300, 1000],
};

export function drawPlan(random: Random): Plan {
  const hasMirror = random.below(4) === 0;
  const isStormy = random.below(3) === 0;
  const moodOf = (): Mood => (isStormy ? STORMY : anyOf(random, [CALM, MIXED, MIXED]));
  const episodes = Array.from({ length: EPISODES }, () => drawEpisode(random, hasMirror, moodOf()));
  const hasModes = random.below(2) === 0;
  // The whole database begins in group 2, and few seeds would draw its move.
  if (hasModes) episodes[0].unshift({ action: 'move', group: 2, other: anyOf(random, [1, 3]) });
  if (hasMirror) episodes.splice(random.below(2), 0, [{ action: 'dual write' }]);
  return {
    latencyMs: anyOf(random, [0.5, 3, 10]),
    clockSpread: anyOf(random, [0, 0.048]),
    groups: GROUPS.map(() => drawGroup(random)),
    owners: GROUPS,
    // A cluster that an older version has formed keeps these values.
    settings: random.below(5) === 0 ? { 'down-after-ms': 1000 } : {},
    hasMirror,
    episodes,
    hasModes,
  };
}

function drawGroup(random: Random): GroupLayout {
  const priorities = anyOf(random, PRIORITIES);
  const files = anyOf(random, Object.keys(FILES) as GroupLayout['files'][]);
  return { priorities, files, ...(priorities.length > 1 ? drawQuorum(random) : { hasQuorum: false }) };
}

function drawEpisode(random: Random, hasMirror: boolean, mood: Mood): Step[] {
  const names = (Object.entries(ACTIONS) as [ActionName, Action][])
    .filter(([name, action]) => mood.includes(name, action) && (hasMirror || !action.needsMirror))
    .flatMap(([name, { weight = 1 }]) => Array<ActionName>(weight).fill(name));
  const focus = anyOf(random, GROUPS);
  const partner = anyOf(
    random,
    GROUPS.filter((group) => group !== focus),
  );
  let moments: readonly Moment[] = [];
  return Array.from({ length: anyOf(random, mood.stepCounts) }, (_, i) => {
    const action = anyOf(random, names);
    const { causes = [], victims = ['master'] }: Action = ACTIONS[action];
    const [group, other] = random.below(3) > 0 ? [focus, partner] : [partner, focus];
    const start =
      moments.length > 0 && random.below(3) > 0
        ? { moment: anyOf(random, moments), afterMs: random.below(anyOf(random, [1, 10, 40])) }
        : { afterMs: random.below(i === 0 ? 100 : anyOf(random, mood.gapsMsMax)) };
    const victim = anyOf(
      random,
      victims.filter((each) => hasMirror || (each !== 'mirror' && each !== 'external')),
    );
    moments = victim === 'master' ? causes : [];
    return { action, victim, group, other, ...start, forMs: anyOf(random, mood.durationsMs) };
  });
}
