/**
 * The addon native/tls.c: its functions, and how the options of node:tls become a context of it.
 *
 * Contexts and sessions are numbers, which must be freed. A session keeps its context alive. A function that fails
 * returns FAILED.
 */
import { constants, createPrivateKey } from 'node:crypto';
import { openAddon } from '../../base';
import type { ServerOptions, ServerTls } from '../tls-context';
import { isSuite, type ProtocolOptions } from '../tls-files';

/** The states of a session, besides 0 during its handshake. ENDED: the peer has sent `close_notify`. */
export const FAILED = -1;
export const OPEN = 1;
export const ENDED = 2;

/** The addon is compiled against this major version. Its interface does not change within one. */
const OPENSSL_MAJOR = '3';
const VERSION_NUMBERS = { TLSv1: 0x301, 'TLSv1.1': 0x302, 'TLSv1.2': 0x303, 'TLSv1.3': 0x304 };
/** OpenSSL's SSL_VERIFY_PEER is 1, and SSL_VERIFY_FAIL_IF_NO_PEER_CERT is 2. */
const VERIFY_MODES = { no: 0, optional: 1, yes: 3 };

export interface TlsAddon {
  /** @param texts each ends with a zero byte: ciphers, cipher suites; as PEM: chain, key, authorities, DH parameters */
  context(
    min: number,
    max: number,
    options: number,
    verifyMode: number,
    ticketSeconds: number,
    ...texts: Uint8Array[]
  ): number;
  /** Returns a session that waits for a ClientHello. */
  open(context: number): number;
  /** Makes a new session the client, which checks the chain of its peer. Writes the ClientHello, and returns its length. */
  greet(session: number, records: Uint8Array): number;
  /**
   * Consumes all of `input[start, end)`, and returns the state of the session. `counts` gets the number of bytes in
   * `plain`, and that of the bytes in `records`, which must be sent to the peer. `plain` needs room for the input and
   * for one record more.
   */
  decrypt(
    session: number,
    input: Uint8Array,
    start: number,
    end: number,
    plain: Uint8Array,
    records: Uint8Array,
    counts: Int32Array,
  ): number;
  /** Returns the number of bytes in `records`. The range must not be empty. */
  encrypt(session: number, plain: Uint8Array, start: number, end: number, records: Uint8Array): number;
  /** Writes the alert `close_notify`, and returns its length; 0 if the session has failed. */
  notifyClose(session: number, records: Uint8Array): number;
  /** OpenSSL's reason, after FAILED. */
  failure(session: number): string;
  free(contextOrSession: number): void;
}

/**
 * @param folder instead of that of the prebuilt addons
 * @throws Error if the addon does not run here
 */
export function loadTlsAddon(folder?: string): TlsAddon {
  const { openssl } = process.versions;
  if (openssl.split('.')[0] !== OPENSSL_MAJOR)
    throw new Error(`it is built for OpenSSL ${OPENSSL_MAJOR}, not ${openssl}`);
  return openAddon<TlsAddon>('tls', folder);
}

type ContextSettings = Pick<ServerTls, 'clientCertificates'> & {
  readonly options: ProtocolOptions & Partial<ServerOptions>;
};

/** A context with the same effect as the options have on node:tls. @throws Error if the addon cannot use them */
export function contextOf(addon: TlsAddon, { options, clientCertificates }: ContextSettings): number {
  const ciphers = options.ciphers.split(':');
  const { key, passphrase } = options;
  const texts = [
    ciphers.filter((name) => !isSuite(name)).join(':'),
    ciphers.filter(isSuite).join(':'),
    options.cert ?? '',
    key === undefined
      ? ''
      : createPrivateKey(passphrase === undefined ? key : { key, passphrase }).export({ type: 'pkcs8', format: 'pem' }),
    options.ca?.join('\n') ?? '',
    options.dhparam ?? '',
  ];
  const context = addon.context(
    VERSION_NUMBERS[options.minVersion],
    VERSION_NUMBERS[options.maxVersion],
    (options.secureOptions | (options.honorCipherOrder ? constants.SSL_OP_CIPHER_SERVER_PREFERENCE : 0)) >>> 0,
    VERIFY_MODES[clientCertificates],
    options.sessionTimeout ?? 0,
    ...texts.map((text) => Buffer.from(`${String(text)}\0`)),
  );
  if (context === FAILED) throw new Error('it cannot use these settings');
  return context;
}
