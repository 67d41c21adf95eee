/**
 * The deliberate bugs that the stage `system` must find, each by a certain rule.
 *
 * Any change of the nodes changes what a seed does. So each bug has a plan that is aimed at it, and the seed decides only
 * the timing. Without the bug, the same plan must break no promise.
 */
import type { Failpoint } from '../../../../src/base/failpoints';
import type { GroupLayout } from '../process';
import type { Plan, Step } from './plan';

export interface Mutant {
  readonly breaks: RegExp;
  readonly plan: Partial<Plan>;
}

const PAIR: GroupLayout = { priorities: [100, 100], files: 'everysec', hasQuorum: false };
/** The default would hide some bugs, because a master acknowledges nothing that its replicas lack. */
const ASYNCHRONOUS = { isAsynchronous: true };
/** Long enough for the failover of a silent master. */
const SILENT_MS = 4500;
/** Long enough for the rule of honesty.ts. */
export const LASTING_MS = 16_000;
const MOVE: Step = { action: 'move' };
const MOVE_WHOLE: Step = { action: 'move', group: 2, other: 1 };

/** One episode with default settings. `group` says how groups 1 and 2 differ from a master with one replica. */
export function aimed(steps: readonly Step[], group: Partial<GroupLayout> = {}): Partial<Plan> {
  const groups = [
    { ...PAIR, ...group },
    { ...PAIR, ...group },
    { ...PAIR, priorities: [100] },
  ];
  return { groups, episodes: [steps], settings: {}, hasMirror: false, hasModes: false, latencyMs: 3 };
}

const OUTAGE = aimed([{ action: 'kill configs', forMs: 2500 }]);
const SILENCE: Step = { action: 'power loss', forMs: SILENT_MS };

export const MUTANTS: Readonly<Partial<Record<Failpoint, Mutant>>> = {
  'no-group-lease': { breaks: /available/, plan: OUTAGE },
  'proxy-stops-without-lease': { breaks: /available/, plan: OUTAGE },
  // A command that cannot be sent again must be under way when a pause begins, which is rare.
  'lapse-destroys-replies': {
    breaks: /available/,
    plan: { ...aimed([]), episodes: Array<Step[]>(10).fill([{ action: 'pause all', forMs: 2300 }]), latencyMs: 25 },
  },
  'stop-without-hand-over': { breaks: /available|needless/, plan: aimed([{ action: 'SIGTERM', forMs: 1500 }]) },
  'busy-taken-for-down': { breaks: /needless/, plan: aimed([{ action: 'busy', forMs: 7000 }]) },
  'stuck-failover-counts': {
    breaks: /F3/,
    plan: aimed([
      { action: 'kill group', forMs: 3000 },
      { action: 'kill', group: 2, afterMs: 500, forMs: 2000 },
    ]),
  },
  'interval-blocks-silent-master': { breaks: /F3/, plan: { ...aimed([]), episodes: [[SILENCE], [SILENCE]] } },
  'unwritable-master-kept': { breaks: /F3/, plan: aimed([{ action: 'full disk', forMs: 9500 }]) },
  'grants-not-waited': { breaks: /F1/, plan: aimed([{ action: 'cut from configs', forMs: SILENT_MS }], ASYNCHRONOUS) },
  'unconfirmed-member-fences': {
    breaks: /F1/,
    plan: aimed(
      [
        { action: 'cut from configs', forMs: 5500 },
        { action: 'cut from configs', victim: 'replica', forMs: 5500 },
        { action: 'add member' },
      ],
      ASYNCHRONOUS,
    ),
  },
  'grant-forgets-epoch': {
    breaks: /F1/,
    plan: aimed([
      { action: 'cut from configs', forMs: 6000 },
      { action: 'cut from configs', moment: 'promotion', afterMs: 300, forMs: 2000 },
      { action: 'kill' },
    ]),
  },
  'lost-writes-block-demotion': {
    breaks: /liveness/,
    plan: aimed([{ action: 'isolate with proxy', forMs: SILENT_MS }], { files: 'none' }),
  },
  'identity-ignored': {
    breaks: /identity/,
    plan: aimed([{ action: 'swap addresses', victim: 'replica', forMs: 2000 }]),
  },
  'recovery-keeps-low-version': {
    breaks: /liveness|available/,
    plan: { ...aimed([]), episodes: [[{ action: 'switch' }], [{ action: 'lose control plane' }]] },
  },
  'blocked-write-repeated': {
    breaks: /job/,
    plan: aimed([{ action: 'break connections', victim: 'proxy', forMs: 3000 }]),
  },
  'wait-confirms-lost-write': {
    breaks: /F5/,
    plan: aimed(
      [
        { action: 'cut from master', victim: 'replica', forMs: 3000 },
        { action: 'cut from master', victim: 'last replica', forMs: 3000 },
        { action: 'kill', afterMs: 1000, forMs: 2000 },
      ],
      { ...ASYNCHRONOUS, priorities: [100, 100, 100] },
    ),
  },
  'late-write-runs': { breaks: /order|twice/, plan: aimed([{ action: 'delay bytes', victim: 'proxy', forMs: 7000 }]) },
  'replay-checks-limits': { breaks: /replay/, plan: aimed([{ action: 'lower limits' }]) },
  'floor-ignored': {
    breaks: /M2/,
    plan: aimed(
      [
        { action: 'cut from master', victim: 'last replica', group: 2, forMs: 3000 },
        MOVE,
        { action: 'kill', group: 2, moment: 'give', afterMs: 100, forMs: 2000 },
      ],
      { ...ASYNCHRONOUS, priorities: [100, 100, 10] },
    ),
  },
  'move-not-saved': {
    breaks: /M2/,
    plan: aimed([MOVE, { action: 'power loss of all', moment: 'give', afterMs: 500 }], { files: 'rdb' }),
  },
  'leftovers-forgotten': {
    breaks: /M[45]/,
    plan: {
      ...aimed(
        [{ action: 'kill', victim: 'replica', forMs: 2000 }, MOVE, { action: 'kill', afterMs: 1800, forMs: 2000 }],
        ASYNCHRONOUS,
      ),
      // Otherwise the replica that has missed the move is not promoted.
      settings: { 'failover-wait-ms': 1 },
    },
  },
  'foreign-slots-served': {
    breaks: /M1|lost/,
    plan: aimed([{ action: 'cut proxy from configs', victim: 'proxy', forMs: 4000 }, MOVE]),
  },
  'stream-pending-dropped': { breaks: /pending/, plan: aimed([MOVE]) },
  'whole-moves-by-key': { breaks: /lost|M[345]|available|liveness/, plan: { ...aimed([MOVE_WHOLE]), hasModes: true } },
  'script-keys-unchecked': {
    breaks: /M1/,
    plan: { ...aimed([{ action: 'new leader', afterMs: 3000 }]), hasModes: true },
  },
  'mode-change-unfenced': {
    breaks: /misplaced/,
    plan: aimed([
      { action: 'cut proxy from configs', victim: 'proxy', forMs: 1500 },
      ...[1, 2, 3].map((group): Step => ({ action: 'wrong config servers', group, forMs: 1500 })),
      ...Array<Step>(8).fill({ action: 'make whole', afterMs: 60 }),
    ]),
  },
  'resend-ignores-mark': {
    breaks: /twice|counter/,
    plan: aimed([
      { action: 'lose replies', forMs: 2500 },
      { action: 'attested kill', afterMs: 400, forMs: 2000 },
    ]),
  },
  'move-limits-fixed': {
    breaks: /liveness/,
    plan: { ...aimed([MOVE]), latencyMs: 20, settings: { 'move-hold-ms': 10 } },
  },
  'proxy-reports-ignored': {
    breaks: /verdict/,
    plan: aimed([{ action: 'cut from master', victim: 'proxy', forMs: LASTING_MS }]),
  },
};

/** Plans that need no deliberate bug: each is aimed at a seam that few seeds reach. */
export const SEAMS: Readonly<Record<string, Partial<Plan>>> = {
  'a switch with a write quorum': aimed([{ action: 'switch' }], { hasQuorum: true }),
  'a new master that loses its data before the former one follows it': aimed(
    [
      { action: 'kill', victim: 'last replica', forMs: 600 },
      { action: 'switch', afterMs: 200 },
      { action: 'cut from configs', victim: 'replica', moment: 'promotion', forMs: 300 },
      { action: 'kill' },
    ],
    { files: 'none', priorities: [100, 100, 100] },
  ),
  'a failover at the end of the move of a whole database': {
    ...aimed([MOVE_WHOLE, { action: 'attested kill', moment: 'give', forMs: 1000 }]),
    hasModes: true,
  },
  'a lone master that loses what was set for all': aimed([
    { action: 'set for all' },
    { action: 'lose disk', group: 3, afterMs: 500, forMs: 300 },
  ]),
  'a master that reaches no config server': aimed([{ action: 'wrong config servers', forMs: 9500 }]),
  'config servers that return from a partition': {
    ...aimed([{ action: 'isolate configs', forMs: 4000 }]),
    latencyMs: 10,
  },
  'a blocked consumer of a lone master that loses power': aimed([{ action: 'power loss', group: 3, forMs: 300 }]),
  'a change of sides while a master is busy': {
    ...aimed([]),
    hasMirror: true,
    episodes: [
      [{ action: 'dual write' }],
      [
        { action: 'busy', forMs: 4000 },
        { action: 'dual write', afterMs: 400 },
      ],
    ],
  },
};

/** These leave a wrong state in a node, which `checkInvariants` finds. They need no plan that is aimed at them. */
export const INVARIANT_MUTANTS: readonly Failpoint[] = [
  'resumed-session-stays-listed',
  'readiness-ignores-view',
  'dispatch-ignores-view',
  'closed-link-counted',
  'lost-master-stays-client',
];
