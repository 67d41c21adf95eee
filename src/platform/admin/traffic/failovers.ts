/**
 * Turns the report on a change of master into phases on one time axis, with sentences for people.
 *
 * The leader measures how long each phase takes, and the last one ends with the report. So they are laid out backwards
 * from there. What remains before them is the time until the first decision was in the log.
 */
import { sum } from '../../../base';
import type { CandidateVerdict, FailoverReportRow } from '../../../nodes/config';
import type { Failover, FailoverCandidate, FailoverPhase } from './answers';
import type { Nodes } from './nodes';

type Meaning = readonly [actor: FailoverPhase['actor'], text: string];

const PHASES: Readonly<Record<string, Meaning>> = {
  detecting: ['old master', 'The time from the last answer of the old master until it is known to have failed.'],
  deciding: ['config servers', 'The config servers store the decision to change the master.'],
  fencing: ['old master', 'The config servers wait until the old master cannot acknowledge writes any more.'],
  holding: ['old master', 'The old master pauses writes, and reports how much it has written.'],
  'catching-up': ['new master', 'The new master receives the last writes of the old one.'],
  asking: ['config servers', 'The config servers ask the replicas how much data they have, and choose one.'],
  promoting: ['new master', 'The chosen replica becomes master, and confirms that.'],
  trying: ['config servers', 'The config servers try to change the master, and give up.'],
};
const PLANNED_FENCING: Meaning = [
  'proxies',
  'The proxies stop sending commands to the old master, and hold them back.',
];
const ATTESTED_FENCING: Meaning = [
  'old master',
  'The agent reports that the process has ended, so the wait for its lease ends as soon as the proxies know.',
];

const VERDICTS: Readonly<Record<Exclude<CandidateVerdict, 'chosen'>, string>> = {
  'not-requested': 'Another replica was the target of the change.',
  silent: 'It did not answer in time.',
  unhealthy: 'It was loading data, or could not be reached.',
  'priority-zero': 'Its replica-priority is 0.',
  'other-stream': 'Its data is not from the last stream of the old master.',
  'wrong-clock': 'Its clock differed from those of the others.',
  priority: 'Its replica-priority is a higher number.',
  offset: 'It had less data.',
  tie: 'It had the same priority and data, and lost the tie.',
  'below-floor': 'It lacked keys that were moved to its group.',
  'out-of-sync': 'The old master had gone on without it, or it exceeded lag-limit-bytes.',
  'cannot-write': 'It got no lease, or could not write to its disk.',
  'passed-over': 'Its promotion failed, or it lacked writes that the new master had to have.',
};

export function failoverOf(report: FailoverReportRow, nodes: Pick<Nodes, 'withIds'>): Failover {
  const phases = phasesOf(report);
  const [least, most] = [report['bytes-lost-at-least'], report['bytes-lost-at-most']];
  return {
    id: `${report.group}-${report.epoch}`,
    group: report.group,
    kind: report.kind,
    outcome: report.outcome,
    reason: nodes.withIds(report.reason),
    from: nodes.withIds(report['former-master']),
    to: nodes.withIds(report['new-master']),
    beganAtMs: report['began-at-ms'] - (report.kind === 'automatic' ? report['detected-after-ms'] : 0),
    totalMs: phases.at(-1)!.endMs,
    phases,
    candidates: candidatesOf(report).map((candidate) => ({ ...candidate, node: nodes.withIds(candidate.node) })),
    lostBytes: most === least ? most : null,
    lostBytesMin: least,
  };
}

function phasesOf(report: FailoverReportRow): FailoverPhase[] {
  const measuredMs = sum(report.phases, ({ ms }) => ms);
  const restMs = Math.max(0, report['ended-at-ms'] - report['began-at-ms'] - measuredMs);
  const durations = [
    ...(report.kind === 'automatic' ? [{ phase: 'detecting', ms: report['detected-after-ms'] }] : []),
    { phase: report.outcome === 'promoted' ? 'deciding' : 'trying', ms: restMs },
    ...report.phases,
  ];
  const fencing = report.kind === 'planned' ? PLANNED_FENCING : report.attested === 'yes' ? ATTESTED_FENCING : null;
  let endMs = 0;
  return durations.map(({ ms, phase }) => {
    const [actor, text] = (phase === 'fencing' ? fencing : null) ?? PHASES[phase] ?? ['config servers', ''];
    return { name: phase, text, actor, startMs: endMs, endMs: (endMs += ms) };
  });
}

function candidatesOf(report: FailoverReportRow): FailoverCandidate[] {
  // A report of an older release has only the offsets.
  const candidates =
    report.candidates ??
    report.offsets
      .map((text) => text.split(' '))
      .map(([member, offset]) => ({ member, offset: Number(offset), priority: -1, verdict: '' }));
  return candidates.map(({ member, offset, priority, verdict }) => {
    const isChosen = member === report['new-master'];
    const why = isChosen ? whyChosen(report, candidates.length) : (VERDICTS[verdict as keyof typeof VERDICTS] ?? '');
    return {
      node: member,
      offset: offset < 0 ? null : offset,
      priority: priority < 0 ? null : priority,
      isChosen,
      why,
    };
  });
}

function whyChosen(report: FailoverReportRow, count: number): string {
  if (count === 1 && report.candidates !== undefined) return 'It was the only replica.';
  return report.target === report['new-master'] ? 'It was the target of the change.' : 'It was the best candidate.';
}
