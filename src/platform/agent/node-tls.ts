/**
 * The files and directives with which a node uses TLS on all its connections.
 *
 * The node reads the files again when they change. Key and certificate are in one file, so that they are replaced
 * together. Peers prove themselves by passwords, so nobody needs a client certificate.
 */
import { join } from 'node:path';
import { createSecureContext } from 'node:tls';
import { replaceFile, type Files } from '../../base';
import type { TlsContext } from '../../net';
import { TLS_RELOAD_SECONDS, type NodeKind, type NodeSpec } from './protocol';
import { readEnd } from './state-files';

const IDENTITY_FILE = 'node.pem';
const AUTHORITIES_FILE = 'authorities.pem';

/** The directives for the connections that each kind opens. `tls-replication` covers moves of slots too. */
const OUTGOING: Readonly<Record<NodeKind, readonly string[]>> = {
  config: ['tls-peers', 'tls-servers'],
  server: ['tls-config', 'tls-replication'],
  proxy: ['tls-config', 'tls-servers'],
  mirror: ['tls-config', 'tls-servers'],
  balancer: [],
};

/** They close the plain port, so they must come after the other directives. */
export function tlsDirectivesOf({ kind, port, tls }: NodeSpec, directory: string): Record<string, string[]> {
  if (tls === undefined) return {};
  const outgoing = {
    ...Object.fromEntries(OUTGOING[kind].map((name) => [name, ['yes']])),
    'tls-ca-cert-file': [join(directory, AUTHORITIES_FILE)],
  };
  if (kind === 'mirror') return outgoing;
  return {
    ...outgoing,
    port: ['0'],
    'tls-port': [String(port)],
    'tls-cert-file': [join(directory, IDENTITY_FILE)],
    'tls-key-file': [join(directory, IDENTITY_FILE)],
    'tls-auth-clients': ['no'],
    'tls-auto-reload-interval': [String(TLS_RELOAD_SECONDS)],
  };
}

/** The authorities come first, so a node that presents the new certificate has them too. */
export function writeTlsFiles(files: Files, { tls }: NodeSpec, directory: string): void {
  if (tls === undefined) return;
  const texts = { [AUTHORITIES_FILE]: tls.authorities, [IDENTITY_FILE]: tls.key + tls.certificate };
  for (const [name, text] of Object.entries(texts)) {
    const path = join(directory, name);
    // The files need no sync, because each start writes them again.
    if (readEnd(files, path).toString() !== text) replaceFile(files, path, text, { syncs: false });
  }
}

/** The context for the agent's own connections to a node and to its config servers. */
export function tlsContextOf(tls: NodeSpec['tls']): TlsContext | null {
  return tls === undefined ? null : { secureContext: createSecureContext({ ca: tls.authorities }) };
}
