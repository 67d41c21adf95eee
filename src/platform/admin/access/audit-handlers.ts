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
    'GET /audit': ({ input: { by, count } }) => audit.latest(count, by),
    async 'GET /audit/verify'({ input }) {
      const faults = await audit.faults();
      if (!audit.contains(input.head ?? '')) faults.push('the log does not contain the given head');
      for (const { head, name } of witnesses())
        if (!audit.contains(head)) faults.push(`host ${name} has seen entry ${head}, which the log does not contain`);
      return {
        faults,
        head: audit.head,
        witnesses: witnesses().length,
        acceptedBreaks: faults.length > 0 ? [] : audit.breaks,
      };
    },
    'POST /audit/accept'({ by, from, input }) {
      const accepted = witnesses().flatMap(({ head }) => (audit.contains(head) ? [] : [head]));
      if (accepted.length > 0) audit.record({ by, from, request: 'break', input, outcome: 'accepted', accepted });
      return { accepted };
    },
  } satisfies Partial<Handlers>;
}
