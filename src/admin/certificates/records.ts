/**
 * What the record of a cluster with TLS has. All certificates and keys are PEM.
 */

export interface KeyedCertificate {
  readonly certificate: string;
  readonly key: string;
}

/** An authority that was replaced, and that clients may still trust. Its key is gone. */
export interface FormerAuthority {
  readonly certificate: string;
  /** The certificate that it has signed for its successor. */
  readonly crossCertificate: string;
}

export interface ClusterCertificates {
  readonly authority: KeyedCertificate;
  /** The newest comes first. */
  readonly former: readonly FormerAuthority[];
  /** What all nodes present. */
  readonly nodes: KeyedCertificate;
}

/** The authorities that the nodes and the admin trust. A node that was away may have a certificate of a former one. */
export function trustedOf({ authority, former }: ClusterCertificates): string {
  return [authority, ...former].map(({ certificate }) => certificate).join('');
}
