/**
 * The verbs for the certificates of clusters with TLS.
 */
import type { CertificatesDescription } from '../../../platform/admin';
import { api } from '../../../platform/api';
import { textOf } from '../present';
import { perform, type PlatformVerb } from './verb';

const FORMER_ADVICE = "Give all clients the output of 'certificates authority'; then use 'certificates retire'.";

export const CERTIFICATE_VERBS: readonly PlatformVerb[] = [
  {
    name: 'certificates show',
    syntax: '<cluster>',
    description: 'the names in its certificate, when it expires, and which nodes have it',
    async run(context, [cluster]) {
      const answer = await context.call('GET /clusters/{cluster}/certificates', { cluster });
      context.show(answer, descriptionText(answer));
    },
  },
  {
    name: 'certificates authority',
    syntax: '<cluster>',
    description: 'print the certificate that clients must trust, as PEM',
    async run(context, [cluster]) {
      const pem = await context.call('GET /clusters/{cluster}/certificates/authority', { cluster });
      context.show(pem, pem.trimEnd());
    },
  },
  {
    name: 'certificates renew',
    syntax: '<cluster>',
    description: 'give the nodes a new key and certificate now, without a restart',
    options: [['--authority', 'replace the authority too; clients that trust the former one go on working']],
    async run(context, [cluster], options) {
      const authority = options.authority === true;
      const answer = await context.call('POST /clusters/{cluster}/certificates/renew', { cluster, authority });
      const text = "The certificate is issued. 'certificates show' lists the nodes that have loaded it.";
      context.show(answer, authority ? `${text}\n${FORMER_ADVICE}` : text);
    },
  },
  {
    name: 'certificates retire',
    syntax: '<cluster>',
    description: 'give up the former authorities; clients that trust only those can no longer connect',
    run: (context, [cluster]) => perform(context, api('POST /clusters/{cluster}/certificates/retire', { cluster })),
  },
];

function descriptionText({ authority, certificate, former, nodes }: CertificatesDescription): string {
  const day = (atMs: number | null) => (atMs === null ? null : new Date(atMs).toISOString().slice(0, 10));
  const text = textOf({
    names: [...certificate.names],
    expires: day(certificate.expiresAtMs),
    renews: day(certificate.renewsAtMs),
    authorities: [authority, ...former].map(({ expiresAtMs, fingerprint }, i) => ({
      authority: i === 0 ? 'present' : 'former',
      expires: day(expiresAtMs),
      sha256: fingerprint,
    })),
    nodes: nodes.map(({ expiresAtMs, ...node }) => ({ ...node, expires: day(expiresAtMs) })),
  });
  return former.length === 0 ? text : `${text}\n\n${FORMER_ADVICE}`;
}
