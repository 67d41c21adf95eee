/**
 * The operations that read and verify the audit log.
 */
import * as v from 'valibot';
import { COUNT, fields } from '../api/inputs';
import { operation, type AnyOperation } from '../api/operation';
import { HOSTS } from '../hosts/records';
import type { Platform } from '../platform';
import type { Audit } from './audit';

export function auditOperations({ agents, store }: Platform, audit: Audit): AnyOperation[] {
  const witnesses = (): { name: string; head: string }[] =>
    store
      .all(HOSTS)
      .flatMap(({ name }) => (agents.auditHeadOf(name) ? [{ name, head: agents.auditHeadOf(name) }] : []));
  return [
    operation({
      route: 'GET /audit',
      role: 'auditor',
      input: fields({ count: COUNT, by: v.optional(v.string()) }),
      run: ({ input: { by, count } }) =>
        audit
          .entries()
          .filter((entry) => by === undefined || entry.by === by)
          .slice(-count)
          .reverse(),
    }),
    operation({
      route: 'GET /audit/verify',
      role: 'auditor',
      input: fields({ head: v.optional(v.string()) }),
      run({ input }) {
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
    }),
    operation({
      route: 'POST /audit/accept',
      role: 'admin',
      input: fields({ reason: v.pipe(v.string(), v.nonEmpty(), v.maxLength(500)) }),
      run({ by, from, input }) {
        const accepted = witnesses().flatMap(({ head }) => (audit.contains(head) ? [] : [head]));
        if (accepted.length > 0) audit.record({ by, from, request: 'break', input, outcome: 'accepted', accepted });
        return { accepted };
      },
    }),
  ];
}
