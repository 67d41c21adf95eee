import { tableOf, type Document, type Fact, type Section } from '../../../parts/documents';
import type { DrillRecord, DrillReport } from './records';

const PHASES: Readonly<Record<string, string>> = {
  fencing: 'Fencing: making sure that the old master takes no writes',
  holding: 'Holding the writes',
  'catching-up': 'Waiting for the replica to catch up',
  asking: 'Choosing the best replica',
  promoting: 'Promoting the replica',
  ending: 'Publishing the result',
};

export function drillDocument(drill: DrillRecord): Document {
  const { reason, report, verdict } = drill;
  const facts: Fact[] = [
    { title: 'Verdict', value: reason === '' ? verdict : `${verdict}: ${reason}`, unit: 'text' },
    { title: 'Recovery time', value: report?.recoveryMs ?? null, unit: 'ms' },
    { title: 'Target', value: drill.targetMs, unit: 'ms' },
    { title: 'Nodes hit', value: drill.nodes.join(', '), unit: 'text' },
    { title: 'Hosts', value: drill.hosts.join(', '), unit: 'text' },
    { title: 'Started', value: drill.startedAtMs, unit: 'time' },
    { title: 'Started by', value: drill.by, unit: 'text' },
    { title: 'Id', value: drill.id, unit: 'text' },
    ...drill.warnings.map((value): Fact => ({ title: 'Warning', value, unit: 'text' })),
    ...(report?.evictedKeys ? [{ title: 'Evicted keys', value: report.evictedKeys, unit: 'count' } as const] : []),
  ];
  const title = `Drill ${drill.kind} on ${drill.cluster}: ${verdict}`;
  return { title, facts, sections: report === null ? [] : [...effectsOf(report), ...failoversOf(report)] };
}

function effectsOf(report: DrillReport): Section[] {
  const events: (readonly [text: string, afterMs: number | null])[] = [
    [report.hasTakenEffect ? 'The fault began' : 'The fault was ordered, but no effect was seen', 0],
    ...(report.newLeaderAfterMs === null ? [] : [['A new config server led', report.newLeaderAfterMs] as const]),
    [`The fault ended, ${report.hasRecovered ? 'after' : 'before'} service was back`, report.faultEndedAfterMs],
    [
      report.wholeAfterMs === null ? 'The cluster did not recover fully' : 'All nodes worked again',
      report.wholeAfterMs,
    ],
  ];
  return [
    {
      title: 'Timeline',
      ...tableOf(events, [
        ['Event', 'text', ([text]) => text],
        ['Time since the fault began', 'ms', ([, afterMs]) => afterMs, 'bar'],
      ]),
    },
    {
      title: 'What clients saw',
      note: 'A lost write was acknowledged and is missing. Only with write-quorum 0 may a failover lose some.',
      ...tableOf(report.groups, [
        ['Group', 'text', ({ group }) => group],
        ['Longest time without a write', 'ms', ({ gapMs }) => gapMs, 'bar'],
        ['Acknowledged writes', 'count', ({ writes }) => writes],
        ['Lost writes', 'count', ({ lostWrites }) => lostWrites],
      ]),
    },
    {
      title: 'Errors that clients got',
      ...tableOf(Object.entries(report.errors), [
        ['Error', 'code', ([kind]) => kind],
        ['Count', 'count', ([, count]) => count],
      ]),
    },
  ];
}

function failoversOf({ failovers }: DrillReport): Section[] {
  return [...failovers].reverse().map(({ detectedAfterMs, formerMaster, group, newMaster, outcome, phases }) => ({
    title: `Failover of group ${group}`,
    note:
      outcome === 'promoted'
        ? `${newMaster} replaced ${formerMaster}.`
        : `It was abandoned; the master was ${formerMaster}.`,
    ...tableOf(
      [{ phase: 'Noticing the failure', ms: detectedAfterMs }, ...phases],
      [
        ['Phase', 'text', ({ phase }) => (Object.hasOwn(PHASES, phase) ? PHASES[phase] : phase)],
        ['Took', 'ms', ({ ms }) => ms, 'bar'],
      ],
    ),
  }));
}
