/** The deliberate bugs that the stage `moves` must find, each with the fault that is aimed at it. */
import type { Failpoint } from '../../../../src/base/failpoints';
import type { MasterFault } from './failovers';
import type { Aim } from './nemesis';

export const MUTANTS: readonly { name: Failpoint; breaks: RegExp; aim?: Aim }[] = [
  { name: 'slots-not-held', breaks: /M[2348]/ },
  { name: 'moving-keys-counted', breaks: /M4/ },
  { name: 'queued-exec-not-judged', breaks: /M[12]/ },
  { name: 'arriving-expires-by-itself', breaks: /M2/ },
  { name: 'give-before-proxies-settled', breaks: /M[48]/, aim: { fault: 'slow', moment: 'copy', victim: 'proxy' } },
  { name: 'hold-acked-before-drained', breaks: /M[48]/, aim: { fault: 'slow', moment: 'copy', victim: 'proxy' } },
  { name: 'give-without-seal', breaks: /M[1-4]/, aim: { fault: 'cut link', moment: 'hold' } },
  { name: 'give-ignores-epochs', breaks: /M[26]/, aim: { fault: 'kill', moment: 'hold', victim: 'target' } },
  { name: 'seal-without-replica', breaks: /M[24]/, aim: { fault: 'lose replica and master', moment: 'hold' } },
  { name: 'source-stays-open', breaks: /M[124]/, aim: { fault: 'slow', moment: 'seal', victim: 'source' } },
  { name: 'source-reopens-by-timer', breaks: /M[124]/, aim: { fault: 'slow', moment: 'seal', victim: 'source' } },
  { name: 'copy-not-emptied-first', breaks: /M2/, aim: { fault: 'reset link', moment: 'copy' } },
  { name: 'flush-reaches-arriving', breaks: /M2/, aim: { fault: 'flush', moment: 'copy' } },
  { name: 'abandoned-copy-forgotten', breaks: /M[45]/, aim: { fault: 'cancel', moment: 'copy' } },
  {
    name: 'leftovers-forgotten-by-new-master',
    breaks: /M[45]/,
    aim: { fault: 'kill', moment: 'give', victim: 'source' },
  },
  { name: 'hold-forgotten-by-new-leader', breaks: /M6/, aim: { fault: 'kill', moment: 'hold', victim: 'leader' } },
  { name: 'plan-without-basis', breaks: /M7/, aim: { fault: 'old plan', moment: 'copy' } },
];

export const FAILOVER_MUTANTS: readonly { name: Failpoint; breaks: RegExp; fault: MasterFault; hasQuorum: boolean }[] =
  [
    { name: 'promote-before-lease-expiry', breaks: /F1/, fault: 'force out master', hasQuorum: false },
    { name: 'reply-flush-without-lease-check', breaks: /F2/, fault: 'pause master in a write', hasQuorum: false },
    { name: 'minority-is-enough', breaks: /F3/, fault: 'hide master from leader', hasQuorum: true },
    { name: 'restarted-master-goes-on', breaks: /F4/, fault: 'empty master', hasQuorum: false },
    { name: 'restarted-master-goes-on', breaks: /F5/, fault: 'empty master', hasQuorum: true },
  ];
