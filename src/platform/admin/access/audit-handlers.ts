import type { Handlers } from '../api/routes';
import { HOSTS } from '../hosts/records';
import type { Platform } from '../platform';
import type { Audit } from './audit';

export type AuditCheck = { faults: string[]; head: string; witnesses: number; acceptedBreaks: number[] };

export function auditHandlers({ agents, store }: Platform, audit: Audit) {
  const witnesses = (): { name: string; head: string }[] =>
    store
      .all(HOSTS)
      .flatMap(({ name }) => (agents.auditHeadOf(name) ? [{ name, head: agents.auditHeadOf(name) }] : []));
  return {
    'GET /audit': ({ input: { by, count } }) =>
      audit
        .entries()
        .filter((entry) => by === undefined || entry.by === by)
        .slice(-count)
        .reverse(),
    'GET /audit/verify'({ input }) {
      const faults = audit.faults();
      if (!audit.contains(input.head ?? '')) faults.push('the log does not contain the given head');
      for (const { head, name } of witnesses())
        if (!audit.contains(head)) faults.push(`host ${name} has seen entry ${head}, which the log does not contain`);
      const breaks = faults.length > 0 ? [] : audit.entries().filter(({ accepted }) => accepted !== undefined);
      return {
        faults,
        head: audit.head,
        witnesses: witnesses().length,
        acceptedBreaks: breaks.map(({ number }) => number),
      };
    },
    'POST /audit/accept'({ by, from, input }) {
      const accepted = witnesses().flatMap(({ head }) => (audit.contains(head) ? [] : [head]));
      if (accepted.length > 0) audit.record({ by, from, request: 'break', input, outcome: 'accepted', accepted });
      return { accepted };
    },
  } satisfies Partial<Handlers>;
}
