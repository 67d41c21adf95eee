/**
 * The settings that data nodes, proxies and config servers share: listening addresses, admission of
 * clients, and limits on what a client may send.
 *
 * Names, defaults and bounds are those of Redis. If Redis can change a setting at run time and we
 * cannot, it is immutable here.
 */
import {
  commaList,
  integer,
  memory,
  MIB,
  octal,
  ofCluster,
  ofNode,
  ofSetup,
  ofSupervisor,
  REDIS_VERSION,
  secret,
  text,
  UINT32_MAX,
  yesNo,
  type Settings,
} from '../base';
import { defaultProtocolLimits, type ProtocolLimits } from '../resp';
import { TLS_RELOAD_SETTINGS } from './tls-reload';
import { tlsSettings } from './tls-settings';

export { REDIS_VERSION };

const BIND_ADDRESSES_MAX = 16;

/** Settings for listening and admission. `port` is the default port of this kind of node. */
export function listenerSettings(port: number) {
  return {
    port: ofSupervisor(integer(port, { max: 65535, immutable: true, does: 'TCP port to listen on; 0 for none.' })),
    bind: ofSupervisor(
      commaList(['*', '-::*'], {
        immutable: true,
        check: (addresses) => (addresses.length > BIND_ADDRESSES_MAX ? 'Too many bind addresses specified.' : null),
        does: 'Addresses to listen on; one that begins with "-" may be missing on the machine.',
      }),
    ),
    unixsocket: ofSetup(text('', { immutable: true, does: 'Path of a unix socket to listen on; empty for none.' })),
    unixsocketperm: ofSetup(
      octal(0, {
        immutable: true,
        does: 'Permissions of the unix socket, octal; 0 for its owner alone.',
      }),
    ),
    'tcp-backlog': ofCluster(integer(511, { immutable: true, does: 'How many connections may wait to be accepted.' })),
    'tcp-keepalive': ofCluster(
      integer(300, { does: 'Seconds between TCP keep-alives on idle connections; 0 for none.' }),
    ),
    maxclients: ofCluster(
      integer(10000, { min: 1, max: UINT32_MAX, does: 'How many clients may be connected at once.' }),
    ),
    'protected-mode': ofSetup(yesNo(true, { does: 'Refuses clients from other machines while there is no password.' })),
    requirepass: ofSupervisor(
      secret({
        does: 'Password that clients must give by AUTH or HELLO; empty for none.',
      }),
    ),
    'requirepass-alternate': ofSupervisor(
      secret({
        does: 'A second password that is accepted while `requirepass` is being changed.',
      }),
    ),
    ...tlsSettings(),
    ...TLS_RELOAD_SETTINGS,
  };
}

/** Any settings that include those of {@link listenerSettings}. */
export type ListenerSettings = Settings<ReturnType<typeof listenerSettings>>;

/** Settings for the clients of a data node or a proxy. */
export function clientSettings() {
  return {
    timeout: ofCluster(integer(0, { does: 'Seconds after which an idle client is closed; 0 for never.' })),
    'client-query-buffer-limit': ofCluster(
      memory(1024 * MIB, {
        min: MIB,
        does: 'Largest size of an incomplete command of a client, in bytes.',
      }),
    ),
    'proto-max-bulk-len': ofCluster(
      memory(512 * MIB, {
        min: MIB,
        does: 'Largest size of one argument of a command, in bytes.',
      }),
    ),
    'availability-zone': ofNode(
      text('', {
        check: (zone) => (/[\r\n]/.test(zone) ? 'argument must be one line' : null),
        does: 'Zone that INFO and HELLO report, so that clients of Valkey can choose a near server. Empty: the `zone` of a data node.',
      }),
    ),
    'redis-version': ofCluster(
      text(REDIS_VERSION, {
        check: (version) => (/^\d+\.\d+\.\d+$/.test(version) ? null : 'argument must be a version such as 8.6.2'),
        does: 'Version of Redis that INFO and HELLO report; clients choose features by it. Redis has no such setting.',
      }),
    ),
  };
}

/** The limits for command parsers. The returned object follows later changes of the settings. */
export function protocolLimitsOf(settings: Settings<ReturnType<typeof clientSettings>>): ProtocolLimits {
  const { values } = settings;
  const limits: ProtocolLimits = {
    ...defaultProtocolLimits(),
    bulkBytesMax: values['proto-max-bulk-len'],
    queryBytesMax: values['client-query-buffer-limit'],
  };
  settings.onChange('proto-max-bulk-len', (bytes) => (limits.bulkBytesMax = bytes));
  settings.onChange('client-query-buffer-limit', (bytes) => (limits.queryBytesMax = bytes));
  return limits;
}
