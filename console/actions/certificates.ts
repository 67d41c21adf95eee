/**
 * The actions for the certificates of a cluster with TLS.
 */
import { api } from '../../src/platform/api';
import { action, CLUSTER, option } from './action';

export const showAuthority = action({
  verb: 'certificates authority',
  title: 'Show authority',
  text: 'Clients must trust this certificate. It is no secret.',
  role: 'viewer',
  fields: [CLUSTER],
  request: ({ cluster }) => api('GET /clusters/{cluster}/certificates/authority', { cluster }),
  result: (pem) => pem,
});

export const renewCertificate = action({
  verb: 'certificates renew',
  title: 'Renew certificate',
  text: 'The nodes load a new key and certificate without a restart. Clients go on working.',
  fields: [CLUSTER, option('authority', 'Replace the authority too', { kind: 'check' })],
  request: ({ authority, cluster }) =>
    api('POST /clusters/{cluster}/certificates/renew', { cluster, authority: authority !== '' }),
});

export const retireAuthority = action({
  verb: 'certificates retire',
  title: 'Retire former authority',
  text: 'Clients that lack the present authority can no longer connect. This cannot be undone.',
  fields: [CLUSTER],
  confirm: 'cluster',
  request: ({ cluster }) => api('POST /clusters/{cluster}/certificates/retire', { cluster }),
});
