/**
 * The settings by which a node connects to the config servers, and to the servers of a view.
 */
import {
  commaList,
  ofSetup,
  ofSupervisor,
  secret,
  shownWord,
  text,
  yesNo,
  type Settings,
  type SettingsValues,
} from '../../base';
import { addressOf, latestClientTls, systemNetwork, type Network, type TlsSettings } from '../../net';
import type { Connect } from './config-connection';

/** Returns the settings: addresses of the config servers, password, TLS. */
export function followerSettings() {
  return {
    'config-servers': ofSupervisor(
      commaList([], {
        check: checkAddresses,
        does: 'Addresses of the config servers, as host:port; empty to work without them.',
      }),
    ),
    'config-password': ofSupervisor(secret({ does: 'Password for the config servers; empty for none.' })),
    'tls-config': ofSupervisor(yesNo(false, { does: 'Speaks TLS to the config servers.' })),
  };
}

/** CONFIG SET may replace the config servers of a node, but cannot give it the first or take the last. */
export function guardConfigServers<Table extends ReturnType<typeof followerSettings>>(
  settings: Settings<Table>,
): Settings<Table> {
  const follower = settings as unknown as Settings<ReturnType<typeof followerSettings>>;
  const isEmpty = (addresses: readonly string[]): boolean => addresses.length === 0;
  follower.guard('config-servers', (addresses) =>
    isEmpty(addresses) === isEmpty(follower.values['config-servers'])
      ? null
      : 'a node joins or leaves a control plane only at its start',
  );
  return settings;
}

/** Whether the text is host:port with a valid port, 1 … 65535. */
export function isAddress(text: string): boolean {
  const { host, port } = addressOf(text);
  return text.includes(':') && /^[^\s/,;@]+$/.test(host) && Number.isInteger(port) && port >= 1 && port <= 65535;
}

/** Returns why this is not a list of addresses, or null. */
export function checkAddresses(addresses: readonly string[]): string | null {
  // A comma in the password of a URL has split it, so no part of it may be shown.
  if (addresses.some((address) => address.includes('@')))
    return 'argument must be host:port, without user and password';
  const wrong = addresses.find((address) => !isAddress(address));
  return wrong === undefined
    ? null
    : `argument must be host:port, separated by blanks or commas, not ${shownWord(wrong)}`;
}

/** Returns a function that opens connections to config servers, with TLS if the settings say so at that time. */
export function connectAsSet(
  values: TlsSettings & { readonly 'tls-config': boolean },
  { connect }: Network = systemNetwork,
): Connect {
  return (address, handler, opened) =>
    connect(address, handler, opened, values['tls-config'] ? latestClientTls(values) : null);
}

/** Returns the settings by which a proxy or a mirror logs in at servers. */
export function serverAccessSettings() {
  return {
    'server-username': ofSupervisor(
      text('', { does: 'User to authenticate as at the servers; empty for the default user.' }),
    ),
    'server-password': ofSupervisor(secret({ does: 'Password for the servers; empty for none.' })),
    'tls-servers': ofSupervisor(yesNo(false, { does: 'Speaks TLS with the servers.' })),

    'dualwrite-username': ofSetup(
      text('', {
        does: 'User at the external server of a dual write; empty for the default user.',
      }),
    ),
    'dualwrite-password': secret({ does: 'Password for the external server of a dual write.' }),
    'tls-dualwrite': ofSetup(yesNo(false, { does: 'Speaks TLS with the external server of a dual write.' })),
    'tls-dualwrite-ca-cert-file': ofSetup(
      text('', {
        does: "File of the authorities that are trusted for the external server alone, PEM; empty for Node's and this daemon's.",
      }),
    ),
    'tls-dualwrite-name': ofSetup(
      text('', {
        does: 'Name that the certificate of the external server must have; empty for its host.',
      }),
    ),
  };
}

/** The passwords that a proxy sends to other servers, as far as they are set. */
export function outgoingPasswordsOf(
  values: Readonly<Record<`${'config' | 'server' | 'dualwrite'}-password`, string>>,
): string[] {
  return [values['config-password'], values['server-password'], values['dualwrite-password']].filter(Boolean);
}

export interface ServerCredentials {
  readonly user: string;
  readonly password: string;
  readonly usesTls: boolean;
  /** AUTH, or no command. */
  readonly login: readonly (readonly string[])[];
}

/** How to log in at the servers of the cluster. An external server never gets these: its `Endpoint` has others. */
export function credentialsOf(values: SettingsValues<ReturnType<typeof serverAccessSettings>>): ServerCredentials {
  const { 'server-username': user, 'server-password': password, 'tls-servers': usesTls } = values;
  return { user, password, login: loginWith(user, password), usesTls };
}

export function loginWith(user: string, password: string): ServerCredentials['login'] {
  return password === '' ? [] : [user === '' ? ['AUTH', password] : ['AUTH', user, password]];
}
