/**
 * Makes the rows of `problems`.
 */
import { isLoopback } from '../../../net';
import type { FindingKind } from '../../../parts/views';
import type { Finding } from '../api/reply-types';
import type { ConfigState } from '../state/state';

export type Subject = Pick<Finding, 'group' | 'id' | 'role'>;
export type MakeFinding = (kind: FindingKind, problem: string, remedy: string) => Finding;

export const CLUSTER: Subject = { group: null, id: '', role: 'cluster' };

export function about(subject: Subject): Record<Finding['severity'], MakeFinding> {
  const maker =
    (severity: Finding['severity']): MakeFinding =>
    (health, problem, remedy) => ({ severity, ...subject, health, problem, remedy });
  return { critical: maker('critical'), warning: maker('warning') };
}

export function certificateFinding(subject: Subject, end: string): Finding {
  return about(subject).warning('certificate-ends', `Its TLS certificate is valid only until ${end}.`, 'Renew it.');
}

/** A cluster that has only one loopback address is not meant to survive its machine. */
export function isTrial({ view }: ConfigState): boolean {
  const hosts = new Set(view.groups.flatMap(({ members }) => members.map(({ host }) => host)));
  return hosts.size === 1 && [...hosts].every((host) => host === 'localhost' || isLoopback(host));
}
