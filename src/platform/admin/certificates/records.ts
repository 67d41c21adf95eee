/**
 * What the record of a cluster with TLS has.
 *
 * net/x509.ts writes certificates, issuing.ts decides which ones a cluster needs, and renewal.ts brings them to the nodes.
 */
import type { Certificate, Party } from '../../../net';

export type KeyedCertificate = Certificate & Party;

/** An authority that was replaced, and that clients may still trust. Its key is gone. */
export interface FormerAuthority extends Certificate {
  /** The certificate that it has signed for its successor, as PEM. */
  readonly crossCertificate: string;
}

export interface ClusterCertificates {
  readonly authority: KeyedCertificate;
  /** The newest comes first. */
  readonly former: readonly FormerAuthority[];
  /** What all nodes present. It is new after each change of the authorities, so its fingerprint stands for those too. */
  readonly nodes: KeyedCertificate;
  /** The DNS names and IP addresses in the certificate of the nodes. */
  readonly names: readonly string[];
  readonly issuedAtMs: number;
}

/** The authorities that the nodes and the admin trust. A node that was away may have a certificate of a former one. */
export function trustedOf({ authority, former }: ClusterCertificates): string {
  return [authority, ...former].map(({ pem }) => pem).join('');
}
