/**
 * The TLS contexts of both ends of a connection, built from the settings: certificate, key,
 * authorities, versions, ciphers.
 *
 * As in Redis, a certificate is valid if an authority of `tls-ca-cert-file` or `tls-ca-cert-dir` has
 * signed it. The chain is checked, but the name in the certificate is not compared with the host,
 * because the addresses of nodes change. Therefore use authorities of your own that sign only
 * certificates of nodes and clients. Node's built-in authorities are not trusted.
 *
 * The external server of a dual write is the exception: its authority may sign for anyone, so its name is checked.
 */
import { constants, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import tls, {
  checkServerIdentity,
  type ConnectionOptions,
  createSecureContext,
  type SecureContext,
  type SecureContextOptions,
  type TlsOptions,
} from 'node:tls';
import { CacheError, type Settings } from '../base';
import type { Connection, ConnectionHandler } from './connection';
import {
  faultOf,
  faultOfTlsLists,
  protocolOptions,
  readAuthorities,
  readIdentity,
  readParameters,
  type Identity,
  type ProtocolOptions,
} from './tls-files';
import { tlsSettings, type TlsSettings } from './tls-settings';

/** The context of outgoing connections; one serves any number of them. */
export interface TlsContext {
  readonly secureContext: SecureContext;
  /** Returns the options that send and check the name for a host. Without it, no name is used. @internal */
  readonly naming?: (host: string) => Pick<ConnectionOptions, 'servername' | 'checkServerIdentity'>;
}

/** The options that the native transport applies too. A new one must also be added to native/tls-addon.ts. */
export interface ServerOptions extends Identity, ProtocolOptions {
  readonly ca?: string[];
  readonly dhparam?: string;
  readonly sessionTimeout: number;
  readonly honorCipherOrder: boolean;
}

/** The context of accepted connections. */
export interface ServerTls {
  readonly options: TlsOptions & ServerOptions;
  /** Whether clients must present a certificate. `optional` accepts clients without one, but refuses an invalid one. */
  readonly clientCertificates: 'no' | 'yes' | 'optional';
}

export interface TlsGateEvents {
  accept(connection: Connection): ConnectionHandler;
  /** A handshake failed, or the client's certificate is invalid. */
  failed(peer: string, reason: string): void;
  /** The native transport is chosen, but node:tls is used. Called once for each context. */
  fellBack?(reason: string): void;
}

type ClientOptions = Partial<Identity> & ProtocolOptions & { readonly ca: string[] };

/** The options of each context of {@link clientTls}, which node:tls does not give back. */
export const NODE_CLIENT_OPTIONS = new WeakMap<SecureContext, ClientOptions>();

const CLIENT_AUTH_OID = '1.3.6.1.5.5.7.3.2';
const SHOWN_NAMES_CHARS_MAX = 100;
const SERVER_IDENTITY = { cert: 'tls-cert-file', key: 'tls-key-file', pass: 'tls-key-file-pass' } as const;
const CLIENT_IDENTITY = {
  cert: 'tls-client-cert-file',
  key: 'tls-client-key-file',
  pass: 'tls-client-key-file-pass',
} as const;

/**
 * Builds the context of a server from its files.
 * @throws CacheError BAD_SETTING, whose message names the setting and the file
 */
export function serverTls(settings: TlsSettings): ServerTls {
  const identity = readIdentity(SERVER_IDENTITY, settings);
  const clientCertificates = settings['tls-auth-clients'];
  const ca = authoritiesOf(settings);
  if (ca === null && clientCertificates !== 'no') throw missingAuthorities('tls-auth-clients is not no');
  const common = commonOptions(settings);
  const parameters = settings['tls-dh-params-file'];
  const options = {
    ...checked({
      ...identity,
      ...common,
      ...(ca === null ? {} : { ca }),
      ...(parameters === '' ? {} : { dhparam: readParameters(parameters) }),
      secureOptions: common.secureOptions | (settings['tls-session-caching'] ? 0 : constants.SSL_OP_NO_TICKET),
      sessionTimeout: settings['tls-session-cache-timeout'],
    }),
    honorCipherOrder: settings['tls-prefer-server-ciphers'],
    requestCert: clientCertificates !== 'no',
    rejectUnauthorized: clientCertificates === 'yes',
  };
  return { options, clientCertificates };
}

/**
 * Builds the context for connections to other nodes. It presents the certificate of `tls-client-cert-file`
 * or, as in Redis, that of `tls-cert-file` if the former is not set; if neither is set, it presents none.
 * @throws CacheError BAD_SETTING if a file is unusable or no authority is configured
 */
export function clientTls(settings: TlsSettings): TlsContext {
  const identity = clientIdentityOf(settings);
  const ca = authoritiesOf(settings);
  if (ca === null) throw missingAuthorities('connections to other nodes are under TLS');
  const options = checked({ ...identity, ...commonOptions(settings), ca });
  const secureContext = createSecureContext(options);
  NODE_CLIENT_OPTIONS.set(secureContext, options);
  return { secureContext };
}

/**
 * Builds the context for a server of somebody else, which is known by `name`. A cluster or a Sentinel names further hosts,
 * often by their IP addresses. Such a host may have a certificate for `name`, or for itself unless `isOnlyName` is set.
 * @param authorities PEM; null for Node's built-in ones and those of the settings
 * @throws CacheError BAD_SETTING
 */
export function externalTls(
  settings: TlsSettings,
  authorities: string | null,
  name: string,
  isOnlyName: boolean,
): TlsContext {
  const ca = authorities ?? authoritiesOf(settings)?.concat(tls.rootCertificates);
  const identity = clientIdentityOf(settings);
  const options = { ...(isForClients(identity) && identity), ...commonOptions(settings) };
  return {
    secureContext: createSecureContext({ ...checked(options), ...(ca !== undefined && { ca }) }),
    naming: (host) => namingOf(isOnlyName ? [name] : [...new Set([host, name])]),
  };
}

/** A server for which client certificates are optional accepts a client without one, but not one that is only for servers. */
function isForClients({ cert }: Partial<Identity>): boolean {
  return cert !== undefined && (new X509Certificate(cert).keyUsage?.includes(CLIENT_AUTH_OID) ?? true);
}

export function namingOf(names: readonly string[]): ReturnType<NonNullable<TlsContext['naming']>> {
  return {
    // TLS does not allow an IP address here.
    servername: names.find((name) => isIP(name) === 0) ?? '',
    checkServerIdentity(_, certificate) {
      if (names.some((name) => checkServerIdentity(name, certificate) === undefined)) return undefined;
      const owner = String(certificate.subjectaltname ?? certificate.subject?.CN).slice(0, SHOWN_NAMES_CHARS_MAX);
      return new Error(`its certificate is for ${owner.replace(/[^ -~]/g, '?')}, not for ${names.join(' or ')}`);
    },
  };
}

function clientIdentityOf(settings: TlsSettings): Partial<Identity> {
  const names = settings['tls-client-cert-file'] === '' ? SERVER_IDENTITY : CLIENT_IDENTITY;
  return settings[names.cert] === '' ? {} : readIdentity(names, settings);
}

/**
 * Lets clients change the TLS settings at run time. Unusable values are refused; usable ones produce a
 * new context for `renew`.
 */
export function followTls(
  settings: Settings<ReturnType<typeof tlsSettings>>,
  renew: (context: ServerTls) => void,
  identity: Partial<TlsSettings> | null = null,
): void {
  const names = Object.keys(tlsSettings()) as (keyof TlsSettings)[];
  settings.judgeTogether(names, (proposed) => {
    try {
      const context = serverTls(withIdentity(proposed, identity));
      if (proposed['tls-client-cert-file'] !== '') clientTls(proposed);
      return () => renew(context);
    } catch (error) {
      return (error as CacheError).message;
    }
  });
}

/** Returns settings that have the files of `identity`, and follow later changes of all other values. */
export function withIdentity<Values extends TlsSettings>(
  values: Values,
  identity: Partial<TlsSettings> | null,
): Values {
  return identity === null ? values : Object.create(values, Object.getOwnPropertyDescriptors(identity));
}

function authoritiesOf(settings: TlsSettings): string[] | null {
  return readAuthorities(settings['tls-ca-cert-file'], settings['tls-ca-cert-dir']);
}

function commonOptions(settings: TlsSettings): ProtocolOptions {
  const reason = faultOfTlsLists(settings);
  if (reason !== null) throw new CacheError('BAD_SETTING', reason);
  return protocolOptions(settings['tls-protocols'], settings['tls-ciphers'], settings['tls-ciphersuites']);
}

/**
 * Finds faults that only show when the options are combined: a key too short for the version, a digest
 * that is too weak.
 */
function checked<Options extends SecureContextOptions>(options: Options): Options {
  const reason = faultOf(options);
  if (reason !== null) throw new CacheError('BAD_SETTING', `the TLS settings cannot be used together: ${reason}`);
  return options;
}

function missingAuthorities(why: string): CacheError {
  return new CacheError('BAD_SETTING', `Either tls-ca-cert-file or tls-ca-cert-dir must be specified when ${why}`);
}
