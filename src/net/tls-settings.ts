/**
 * The TLS settings, with the names and meanings that they have in Redis. They are the same for all kinds of nodes.
 *
 * Certificates, keys and authorities are PEM files. They are read when the port is opened, and again
 * whenever a client sets one of these settings, even to the same value: this is how renewed certificates
 * are loaded, unless tls-reload.ts does it. Open connections are not affected.
 * Settings of one CONFIG SET are checked together (a key
 * and its certificate). If they are unusable, the command is refused and the former context stays in use.
 */
import { integer, ofSetup, ofSupervisor, oneOf, secret, text, yesNo, type SettingsValues } from '../base';
import { TLS_VERSIONS } from './tls-files';

export function tlsSettings() {
  return {
    'tls-port': ofSetup(
      integer(0, { max: 65535, immutable: true, does: 'TCP port to listen on for TLS; 0 for none.' }),
    ),
    'tls-cert-file': ofSetup(
      text('', { does: 'File of the certificate that this daemon presents, with its chain, PEM.' }),
    ),
    'tls-key-file': ofSetup(text('', { does: 'File of the private key for `tls-cert-file`, PEM.' })),
    'tls-key-file-pass': secret({ does: 'Password of `tls-key-file`, if it has one.' }),
    'tls-client-cert-file': ofSetup(
      text('', {
        does: 'File of the certificate for outgoing connections, PEM; empty for that of tls-cert-file.',
      }),
    ),
    'tls-client-key-file': ofSetup(text('', { does: 'File of the private key for `tls-client-cert-file`, PEM.' })),
    'tls-client-key-file-pass': secret({ does: 'Password of `tls-client-key-file`, if any.' }),
    'tls-dh-params-file': ofSetup(
      text('', {
        does: 'File of Diffie-Hellman parameters, PEM; only TLS 1.2 and older use them.',
      }),
    ),
    'tls-ca-cert-file': ofSupervisor(
      text('', { does: 'File of the authorities whose certificates are trusted, PEM.' }),
    ),
    'tls-ca-cert-dir': ofSupervisor(
      text('', {
        does: 'Directory of trusted authorities, under the names that `openssl rehash` gives them; other files are ignored.',
      }),
    ),
    'tls-auth-clients': ofSetup(
      oneOf('yes', ['no', 'yes', 'optional'], {
        does: 'Whether clients must present a certificate of a trusted authority; optional: only an invalid one is refused.',
      }),
    ),
    'tls-protocols': ofSetup(
      text('', {
        check: faultOfProtocols,
        does: 'Enabled versions of TLS, separated by blanks; empty for TLSv1.2 and TLSv1.3.',
      }),
    ),
    'tls-ciphers': ofSetup(
      text('', { does: "Ciphers up to TLS 1.2, as OpenSSL lists them; empty for Node's choice." }),
    ),
    'tls-ciphersuites': ofSetup(text('', { does: 'Cipher suites of TLS 1.3, separated by colons; empty for all.' })),
    'tls-prefer-server-ciphers': ofSetup(
      yesNo(false, { does: "Chooses by the server's order of ciphers, not the client's." }),
    ),
    'tls-session-caching': ofSetup(yesNo(true, { does: 'Lets clients resume sessions, by tickets.' })),
    'tls-session-cache-timeout': ofSetup(
      integer(300, { does: 'Seconds after which a session cannot be resumed any more.' }),
    ),
  };
}

export type TlsSettings = SettingsValues<ReturnType<typeof tlsSettings>>;

function faultOfProtocols(given: string): string | null {
  const words = given.toLowerCase().split(' ');
  const names = TLS_VERSIONS.map(({ name }) => name.toLowerCase());
  return words.every((word) => word === '' || names.includes(word))
    ? null
    : "Invalid tls-protocols specified. Use a combination of 'TLSv1', 'TLSv1.1', 'TLSv1.2' and 'TLSv1.3'.";
}
