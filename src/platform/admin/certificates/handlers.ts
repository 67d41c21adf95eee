/**
 * The handlers that show and renew the certificates of a cluster. No answer has a private key.
 */
import { Problem } from '../../../operations';
import type { Call, Handlers } from '../api/routes';
import { CLUSTERS } from '../clusters/records';
import type { Platform } from '../platform';
import {
  hasTls,
  RENEW_AFTER_MS,
  withNewAuthority,
  withNewCertificate,
  withoutFormerAuthorities,
  type TlsCluster,
} from './issuing';
import type { Certificate } from '../../../net';
import type { Renewal } from './renewal';
import { switchingHints } from './spec';

/** Each former authority makes the chain longer, and clients limit its length. */
const FORMER_MAX = 3;

export type CertificatesDescription = ReturnType<typeof describe>;

export function certificateHandlers({ store, world }: Platform, renewal: Renewal) {
  const save = (cluster: TlsCluster): CertificatesDescription => {
    store.commit(CLUSTERS.put(cluster.spec.name, cluster));
    return describe(cluster, renewal);
  };
  return {
    'GET /clusters/{cluster}/certificates': (call) => describe(clusterOf(call), renewal),
    'GET /clusters/{cluster}/certificates/authority': (call) => clusterOf(call).certificates.authority.pem,
    'POST /clusters/{cluster}/certificates/renew'(call) {
      const cluster = clusterOf(call);
      if (!call.input.authority) return save(withNewCertificate(cluster, world.clock.wallMs()));
      if (cluster.certificates.former.length >= FORMER_MAX) {
        const hints = ['give the clients the present authority, and use `certificates retire`'];
        throw new Problem('refused', `${cluster.spec.name} has ${FORMER_MAX} former authorities already`, { hints });
      }
      return save(withNewAuthority(cluster, world.clock.wallMs()));
    },
    'POST /clusters/{cluster}/certificates/retire'(call) {
      const cluster = clusterOf(call);
      if (cluster.certificates.former.length === 0) return describe(cluster, renewal);
      const late = renewal.statesOf(cluster).find(({ state }) => state !== 'current');
      if (late !== undefined) {
        const hints = [`wait for the agent of ${late.host}, or replace the node with \`clusters move\``];
        throw new Problem('conflict', `${late.id} lacks the new certificate, and would be cut off`, { hints });
      }
      return save(withoutFormerAuthorities(cluster, world.clock.wallMs()));
    },
  } satisfies Partial<Handlers>;
}

function clusterOf(call: Call<'GET /clusters/{cluster}/certificates'>): TlsCluster {
  const cluster = call.cluster(call.params.cluster);
  if (hasTls(cluster)) return cluster;
  throw new Problem('refused', `${cluster.spec.name} has no TLS`, { hints: switchingHints(true) });
}

function describe(cluster: TlsCluster, renewal: Renewal) {
  const { authority, former, issuedAtMs, names, nodes } = cluster.certificates;
  const shown = ({ expiresAtMs, fingerprint }: Certificate) => ({ fingerprint, expiresAtMs });
  return {
    certificate: { ...shown(nodes), names, renewsAtMs: issuedAtMs + RENEW_AFTER_MS },
    authority: shown(authority),
    former: former.map(shown),
    nodes: renewal.statesOf(cluster),
  };
}
