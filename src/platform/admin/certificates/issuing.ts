/**
 * Which certificates a cluster needs. Each function takes a record and returns the next one.
 *
 * Each cluster has its own authority, so no cluster can pose as another. Its nodes share one certificate, as they share
 * its secret. The load balancers pass TLS through, so that certificate names their addresses too.
 *
 * An authority that is replaced signs its successor, and the nodes send this cross certificate with their own. Thus
 * whoever trusts either authority accepts the new certificate, and nodes and clients may learn of it in any order.
 */
import { randomBytes } from 'node:crypto';
import type { NodeTls } from '../../agent';
import { DAY_MS } from '../../../base';
import type { ClusterRecord } from '../clusters/records';
import { trustedOf, type ClusterCertificates, type KeyedCertificate } from './records';
import { givenNamesOf } from './spec';
import { newKey, signCertificate } from '../../../net';

type Authorities = Pick<ClusterCertificates, 'authority' | 'former'>;
export type TlsCluster = ClusterRecord & { readonly certificates: ClusterCertificates };

const AUTHORITY_LIFE_MS = 3650 * DAY_MS;
/** No cluster may depend on its admin, so a certificate lasts for nine more months when its renewal is due. */
const LIFE_MS = 365 * DAY_MS;
export const RENEW_AFTER_MS = 90 * DAY_MS;
/** A certificate is valid from so long before it is issued, because the clock of a client may be behind. */
const BACKDATING_MS = DAY_MS;

export function hasTls(cluster: ClusterRecord): cluster is TlsCluster {
  return cluster.certificates !== undefined;
}

/** Issues what is missing or due. Returns the same record if there is nothing to do. */
export function withDueCertificates(cluster: ClusterRecord, nowMs: number): ClusterRecord {
  if (cluster.spec.tls !== true) return cluster;
  if (!hasTls(cluster)) return issue(cluster, { authority: newAuthority(cluster, nowMs), former: [] }, nowMs);
  const { authority, former, issuedAtMs, names } = cluster.certificates;
  // A machine can start with its clock far in the past. A certificate of that time would have expired already.
  if (nowMs < cluster.createdAtMs - BACKDATING_MS) return cluster;
  if (authority.expiresAtMs - nowMs < LIFE_MS) return withNewAuthority(cluster, nowMs);
  const isDue =
    nowMs >= issuedAtMs + RENEW_AFTER_MS ||
    // The admin's clock was ahead when it issued the certificate.
    nowMs < issuedAtMs - BACKDATING_MS ||
    former.some(({ expiresAtMs }) => expiresAtMs <= nowMs) ||
    String(names) !== String(namesOf(cluster));
  return isDue ? withNewCertificate(cluster, nowMs) : cluster;
}

export function withNewCertificate(cluster: TlsCluster, nowMs: number): TlsCluster {
  return issue(cluster, cluster.certificates, nowMs);
}

export function withNewAuthority(cluster: TlsCluster, nowMs: number): TlsCluster {
  const { authority: old, former } = cluster.certificates;
  const { expiresAtMs, fingerprint, pem } = old;
  const authority = newAuthority(cluster, nowMs);
  const cross = signCertificate(authority, old, { fromMs: nowMs - BACKDATING_MS, untilMs: expiresAtMs, names: null });
  const replaced = { pem, fingerprint, expiresAtMs, crossCertificate: cross.pem };
  return issue(cluster, { authority, former: [replaced, ...former] }, nowMs);
}

export function withoutFormerAuthorities(cluster: TlsCluster, nowMs: number): TlsCluster {
  return issue(cluster, { ...cluster.certificates, former: [] }, nowMs);
}

/** What an agent gets for a node. */
export function nodeTlsOf(certificates: ClusterCertificates): NodeTls {
  const { former, nodes } = certificates;
  const chain = [nodes.pem, ...former.map(({ crossCertificate }) => crossCertificate)];
  return { certificate: chain.join(''), key: nodes.key, authorities: trustedOf(certificates) };
}

function issue(cluster: ClusterRecord, { authority, former }: Authorities, nowMs: number): TlsCluster {
  const names = namesOf(cluster);
  const holder = { subject: `slotcache ${cluster.spec.name}`, key: newKey() };
  const terms = { fromMs: nowMs - BACKDATING_MS, untilMs: nowMs + LIFE_MS, names };
  const nodes = { ...holder, ...signCertificate(holder, authority, terms) };
  const unexpired = former.filter(({ expiresAtMs }) => expiresAtMs > nowMs);
  return { ...cluster, certificates: { authority, former: unexpired, nodes, names, issuedAtMs: nowMs } };
}

function newAuthority({ spec }: ClusterRecord, nowMs: number): KeyedCertificate {
  // Clients find an issuer by its name, so no two authorities have the same one. It has at most 64 characters.
  const holder = { subject: `slotcache ${spec.name} CA ${randomBytes(4).toString('hex')}`, key: newKey() };
  const terms = { fromMs: nowMs - BACKDATING_MS, untilMs: nowMs + AUTHORITY_LIFE_MS, names: null };
  return { ...holder, ...signCertificate(holder, holder, terms) };
}

function namesOf({ nodes, spec }: ClusterRecord): string[] {
  const fronts = ['balancer', 'proxy', ...(spec['cluster-clients'] === true ? ['server'] : [])];
  const addresses = nodes.filter(({ kind }) => fronts.includes(kind)).map(({ address }) => address);
  return [...new Set([...givenNamesOf(spec), ...addresses.sort()])];
}
