/**
 * A failover as a document, to be kept with the notes on an incident.
 */
import type { Failover } from '../../../src/platform/admin';
import { tableOf, type Document } from '../../../src/parts/documents';

export function failoverDocument(cluster: string, failover: Failover): Document {
  const { beganAtMs, candidates, from, group, kind, lostBytes, lostBytesMin, outcome, phases, reason, to, totalMs } =
    failover;
  return {
    title: `Change of master in ${cluster}, group ${group}`,
    facts: [
      { title: 'Began', unit: 'time', value: beganAtMs },
      { title: 'Reason', unit: 'text', value: `${kind}: ${reason}` },
      { title: 'Outcome', unit: 'text', value: outcome },
      { title: 'Old master', unit: 'text', value: from },
      { title: 'New master', unit: 'text', value: to || null },
      { title: 'Took', unit: 'ms', value: totalMs },
      {
        title: lostBytes === null ? 'Writes lost, at least' : 'Writes lost',
        unit: 'bytes',
        value: lostBytes ?? lostBytesMin,
      },
    ],
    sections: [
      {
        title: 'Phases',
        ...tableOf(phases, [
          ['Phase', 'text', ({ name }) => name],
          ['Began after', 'ms', ({ startMs }) => startMs],
          ['Took', 'ms', ({ endMs, startMs }) => endMs - startMs],
          ['What happened', 'text', ({ text }) => text],
        ]),
      },
      {
        title: 'Candidates',
        ...tableOf(candidates, [
          ['Node', 'text', ({ node }) => node],
          ['Priority', 'count', ({ priority }) => priority],
          ['Offset', 'text', ({ offset }) => offset],
          ['Result', 'text', ({ why }) => why],
        ]),
      },
    ],
  };
}
