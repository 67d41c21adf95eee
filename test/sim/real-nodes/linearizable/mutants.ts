/** The deliberate bugs that the stage `linearizable` must find. Each has a plan that is aimed at it, and the seed decides the timing. */
import type { Failpoint } from '../../../../src/base/failpoints';
import type { Plan, Step } from './linearizable';

interface Mutant {
  readonly breaks: RegExp;
  readonly plan: Plan;
}

/** Long enough for the failover of a silent master, and for writes at its successor. */
const SILENT_MS = 6000;

function aimed(way: Plan['way'], replicas: number, ...steps: Step[]): Plan {
  return {
    way,
    replicas,
    files: 'everysec',
    latencyMs: 3,
    hasReadingProxy: false,
    zones: [],
    crashes: null,
    episodes: [steps],
  };
}

export const MUTANTS: Readonly<Partial<Record<Failpoint, Mutant>>> = {
  // The replica that is left has lagged for too short a time to be dropped.
  'confirmer-not-awaited': {
    breaks: /lost/,
    plan: aimed(
      'direct name',
      2,
      ['cut from master', 'last replica', 1200, 700],
      ['kill', 'replica', 4300],
      ['kill', 'master', 4300],
    ),
  },
  // The master gives its replica up just when no config server can hear of that.
  'alone-before-recorded': {
    breaks: /lost/,
    plan: aimed('cluster', 1, ['isolate', 'master', SILENT_MS], ['reset links', 'master', 0]),
  },
  'unconfirmed-write-shown': {
    breaks: /linearizable|shown/,
    plan: aimed('direct name', 1, ['isolate', 'master', SILENT_MS]),
  },
  // An isolated proxy soon closes its clients, so the operator hurries the failover.
  'reads-without-lease': {
    breaks: /linearizable/,
    plan: {
      ...aimed('proxy', 2, ['isolate', 'master and proxy', SILENT_MS], ['failover', 'master', 0]),
      hasReadingProxy: true,
    },
  },
  'message-before-confirmation': {
    breaks: /shown/,
    plan: aimed('direct name', 1, ['isolate', 'master and proxy', SILENT_MS]),
  },
  'confirmer-in-same-zone': {
    breaks: /liveness|lost/,
    plan: { ...aimed('proxy', 2), zones: ['a', 'b', 'a'] },
  },
  'held-pop-dropped': {
    breaks: /lost/,
    plan: aimed('direct name', 1, ...Array<Step>(3).fill(['freeze', 'replica', 2300, 3000])),
  },
  'crash-taken-for-power-loss': { breaks: /liveness/, plan: { ...aimed('proxy', 2), crashes: 'master' } },
  // The master returns first, and its replica has the writes that the power loss has taken.
  'power-loss-keeps-standing': {
    breaks: /lost/,
    plan: aimed('direct name', 1, ['power loss', 'master', 20], ['freeze', 'replica', 9500]),
  },
  // The link returns before a patient client would give up.
  'abandoned-write-kept': {
    breaks: /late/,
    plan: aimed('proxy', 1, ...Array<Step>(4).fill(['cut from master', 'proxy', 700, 1000])),
  },
  'abandoned-write-resent': { breaks: /late/, plan: aimed('proxy', 2, ['freeze', 'master', SILENT_MS]) },
  'stalled-proxy-reads-on': { breaks: /late/, plan: aimed('proxy', 1, ['freeze', 'proxy', SILENT_MS]) },
};
