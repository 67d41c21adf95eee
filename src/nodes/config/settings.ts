/**
 * The settings of a config server. Names that Redis has too mean the same here.
 */
import {
  commaList,
  daemonSettings,
  integer,
  ofSupervisor,
  secret,
  Settings,
  shownWord,
  text,
  UINT32_MAX,
  withSecretFiles,
  yesNo,
} from '../../base';
import { listenerSettings } from '../../net';
import { FORMING_SETTINGS } from './forming/settings';

/** Default distance from the client port to the peer port; Redis Cluster's bus has the same. */
export const PEER_PORT_DISTANCE = 10_000;

const PEER = /^([1-9][0-9]{0,9}@)?(\[[0-9A-Fa-f:.%]+\]|[A-Za-z0-9._%-]+):[0-9]{1,5}$/;

const table = withSecretFiles({
  ...listenerSettings(6390),
  id: ofSupervisor(
    integer(1, {
      min: 1,
      max: UINT32_MAX,
      immutable: true,
      does: 'Number of this config server in its cluster, until it loses its disk. If peers has no numbers: its place there.',
    }),
  ),
  peers: ofSupervisor(
    commaList([], {
      immutable: true,
      check(peers) {
        const wrong = peers.find((peer) => !PEER.test(peer));
        return wrong === undefined
          ? null
          : `argument must be id@host:peer-port … or host:peer-port …, not ${shownWord(wrong)}`;
      },
      does: 'The founders of the cluster, including this one, as host:peer-port or id@host:peer-port; the same on all. Empty: a cluster of one.',
    }),
  ),
  join: ofSupervisor(
    yesNo(false, { immutable: true, does: 'Waits to be added to an existing cluster (`slotcache configs add`).' }),
  ),
  ...FORMING_SETTINGS,
  'peer-port': ofSupervisor(
    integer(0, {
      max: 65535,
      immutable: true,
      does: 'TCP port for other config servers. 0: the one in peers, or port + 10000 with join; none in a cluster of one.',
    }),
  ),
  'announce-host': ofSupervisor(
    text('', {
      immutable: true,
      does: 'Host where clients and peers reach this config server. Empty: the one in peers, or the first of bind.',
    }),
  ),
  zone: ofSupervisor(text('', { immutable: true, does: 'Zone (data center or rack) of this config server.' })),
  'cluster-secret': ofSupervisor(
    secret({
      does: 'Secret shared by all config servers. Empty: peers must run on this machine or have a TLS certificate.',
    }),
  ),
  'cluster-secret-alternate': ofSupervisor(
    secret({
      does: 'A second secret that is accepted while `cluster-secret` is being changed.',
    }),
  ),
  'cluster-name': text('slotcache', { immutable: true, does: 'Keeps config servers of different clusters apart.' }),
  'election-timeout-ms': integer(150, {
    min: 10,
    max: 60_000,
    immutable: true,
    does: 'Least milliseconds without a leader after which another is elected.',
  }),
  'heartbeat-ms': integer(50, {
    min: 1,
    max: 30_000,
    immutable: true,
    does: 'Milliseconds between heartbeats of the leader; well below election-timeout-ms.',
  }),
  'shutdown-handover-timeout': integer(2, {
    max: 60,
    does: 'Seconds for which a leader tries to hand the leadership over at SIGTERM; 0: it stops at once.',
  }),
  'tls-peers': ofSupervisor(yesNo(false, { immutable: true, does: 'Speaks TLS with other config servers.' })),
  'server-username': ofSupervisor(text('', { does: 'User name for the data nodes; empty for the default user.' })),
  'server-password': ofSupervisor(secret({ does: 'Password for the data nodes; empty for none.' })),
  'tls-servers': ofSupervisor(yesNo(false, { immutable: true, does: 'Speaks TLS with the data nodes.' })),
  dir: ofSupervisor(text('.', { immutable: true, does: 'Directory for the state; the log is in its folder raft/.' })),
  ...daemonSettings(),
} as const);

export type ConfigSettings = Settings<typeof table>;

/** Returns the settings of a config server with their defaults. */
export function configSettings(): ConfigSettings {
  return new Settings(table);
}

const SECRETS = [
  'requirepass',
  'requirepass-alternate',
  'cluster-secret',
  'cluster-secret-alternate',
  'server-password',
];

/** CONFIG SET of one config server. It replaces secrets, but turns no protection on or off. Returns the error or null. */
export function changeSecrets(settings: ConfigSettings, pairs: readonly string[]): string | null {
  if (settings.values.requirepass === '') return 'ERR CONFIG SET needs a config server with requirepass';
  if (pairs.length === 0) return 'ERR syntax error';
  for (let i = 0; i < pairs.length; i += 2) {
    const name = pairs[i].toLowerCase();
    if (!SECRETS.includes(name)) return `ERR a running config server can change only ${SECRETS.join(', ')}`;
    if (!name.endsWith('-alternate') && (pairs[i + 1] === '') !== (settings.getText(name) === ''))
      return `ERR adding or removing ${name} needs a restart`;
  }
  return settings.change(pairs, false);
}
