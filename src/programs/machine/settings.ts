/**
 * The settings of `slotcache node`, and the ports that follow from them.
 */
import { isAbsolute, resolve } from 'node:path';
import {
  assignmentLine,
  CacheError,
  commaList,
  daemonSettings,
  integer,
  loadSettings,
  memory,
  periodRule,
  Settings,
  settingsFromDisk,
  shownWord,
  text,
  withSecretFiles,
  yesNo,
  type CommandLine,
  type Directives,
} from '../../base';
import { DESTINATION_SETTINGS, type DestinationSettings } from '../../operations/backup/destinations/settings';
import { GROUPS_MAX, isZone } from '../../slots';
import { USUAL_DIRECTORY } from '../ctl/machine-login';

export const DAEMON_KINDS = ['config', 'server', 'proxy'] as const;
export type DaemonKind = (typeof DAEMON_KINDS)[number];
/** A line of a daemon's configuration file: the name of a setting, and its words. */
export type Line = readonly [name: string, ...words: string[]];

const PROXY_PORT = 6380;
const METRICS_PORT_DISTANCE = 12_000;
const PEERS_MAX = 7;
const NAME = /^[A-Za-z0-9_][A-Za-z0-9._-]{0,252}$/;

export const nameFault = (name: string): string | null =>
  NAME.test(name) ? null : `${shownWord(name)} is neither a host name nor an IPv4 address; give it without a port`;

function peersFault(peers: readonly string[]): string | null {
  if (peers.length > PEERS_MAX) return 'name three or five machines; further ones join with the same line';
  if (new Set(peers.map((peer) => peer.toLowerCase())).size < peers.length) return 'a machine is named twice';
  return peers.map(nameFault).find((fault) => fault !== null) ?? null;
}

function period(initial: string, endless: 'never' | 'forever', does: string) {
  const { faultOf, storedForm } = periodRule(endless);
  return text(initial, { check: faultOf, storedForm, does });
}

const { loglevel, 'log-format': logFormat } = daemonSettings();

const table = {
  peers: commaList([], {
    check: peersFault,
    does: 'The first one, three or five machines; the same on all of them. A later machine names any that run.',
  }),
  'secret-file': text('', {
    does: 'File with the secret of the cluster, as from `openssl rand -hex 32`. A change of it is followed without a restart.',
  }),
  dir: text(USUAL_DIRECTORY, { does: 'Directory for the data, logs and credentials of this machine.' }),
  host: text('', {
    check: (host) => (host === '' ? null : nameFault(host)),
    does: 'Name by which the others reach this machine. Empty: its entry in `peers`, or its address towards them.',
  }),
  bind: text('', {
    does: 'The only address to listen on. Empty: all, unless several of the peers are on this machine.',
  }),
  'metrics-bind': text('', {
    does: 'Address of the metrics ports, which have no password. Empty: the loopback address.',
  }),
  port: integer(PROXY_PORT, {
    min: 1024,
    max: 50_000,
    does: 'Port of the proxy. All other ports move with it, so it must be the same on all machines.',
  }),
  zone: text('', {
    check: (zone) => (isZone(zone) ? null : "a zone has at most 64 letters, digits, '.', '_' and '-'"),
    does: 'Data center or rack. The members of a group are placed in different ones if possible. Empty: the host.',
  }),
  groups: integer(1, { min: 1, max: GROUPS_MAX, does: 'Groups of a new cluster. Later, use `slotcache shape`.' }),
  replicas: integer(2, {
    max: PEERS_MAX - 1,
    does: 'Replicas of each group of a new cluster; 0 for a single peer. Later, use `slotcache shape`.',
  }),
  'cluster-clients': yesNo(false, {
    does: 'Lets clients of Redis Cluster go straight to the data nodes of a new cluster. The same on all machines.',
  }),
  'tls-names': commaList([], {
    check: (names) => names.map(nameFault).find((fault) => fault !== null) ?? null,
    does: 'Further names or IPv4 addresses under which cluster clients reach this machine, for its certificate.',
  }),
  'memory-limit': memory(0, {
    does: 'Memory for all daemons together, at least 576mb. 0: that of the container, unit or machine, less a reserve.',
  }),
  'replace-after': integer(60, {
    does: 'Seconds after which the daemons of a silent machine are rebuilt on the others; 0 for never.',
  }),
  'backup-every': period(
    '1d',
    'never',
    'Time between two backups, such as `30m`, `6h` or `1d`; or `never`. The setting of the cluster overrides it.',
  ),
  'backup-keep': period(
    '7d',
    'forever',
    'How long a backup is kept, or `forever`. The setting of the cluster overrides it.',
  ),
  ...withSecretFiles(DESTINATION_SETTINGS),
  'backup-destination': text('', {
    check: (given) =>
      /^(s3:|$)/.test(given) || isAbsolute(given) ? null : 'must be an absolute path or s3://bucket/prefix',
    does: 'Where scheduled backups go: a directory that all machines share, or `s3://bucket/prefix`. Empty: none are made.',
  }),
  loglevel,
  'log-format': logFormat,
} as const;

export const machineSettings = (): Settings<typeof table> => new Settings(table);

export type MachineOptions = Settings<typeof table>['values'] & {
  /** Whether the flags say `--replicas 0`. */
  readonly wantsNoReplicas: boolean;
  /** What the user adds to the configuration of each kind of daemon. */
  readonly lines: Readonly<Record<DaemonKind, readonly Line[]>>;
};

/** Names are in lower case, peers are sorted, and paths are absolute. @throws CacheError BAD_SETTING */
export function readOptions(commandLine: CommandLine): MachineOptions {
  const settings = machineSettings();
  const lines: Record<DaemonKind, Line[]> = { config: [], server: [], proxy: [] };
  const directiveFor =
    (kind: DaemonKind): Directives[string] =>
    (given) => {
      // The setting and its value may be one word, as in --server 'hz 20' and --server=hz=20.
      const [name, ...words] = given.length === 1 ? given[0].split(/[= ](.*)/s, 2) : given;
      if (words.length === 0) return `${kind} takes a setting of that daemon and its value`;
      lines[kind].push([name.toLowerCase(), ...words]);
      return null;
    };
  const directives = Object.fromEntries(DAEMON_KINDS.map((kind) => [kind, directiveFor(kind)]));
  for (const [name] of commandLine.assignments)
    if (name.startsWith('maxmemory')) refuse(`--${name} is a setting of the data nodes: write --server ${name} …`);
  if (commandLine.assignments.filter(([name]) => name.toLowerCase() === 'peers').length > 1)
    refuse('--peers is given twice: name all in one list, as in --peers a,b,c');
  loadSettings(settings, commandLine, settingsFromDisk, { directives });
  const { values } = settings;
  const { peers } = values;
  if (peers.length === 0) refuse('--peers is missing: name the first three machines, as in --peers a,b,c');
  if (values['secret-file'] === '')
    refuse("--secret-file is missing: make one with 'openssl rand -hex 32', and copy it to each machine");
  const stray = (Object.keys(table) as (keyof typeof table)[]).find(
    (name) => name.startsWith('backup-') && settings.sourceOf(name) !== 'default',
  );
  if (settings.sourceOf('backup-destination') === 'default' && stray !== undefined)
    refuse(`--${stray} needs --backup-destination`);
  const isDefault = settings.sourceOf('replicas') === 'default';
  const replicas = isDefault ? Math.min(values.replicas, peers.length - 1) : values.replicas;
  return {
    ...values,
    peers: peers.map((peer) => peer.toLowerCase()).sort(),
    host: values.host.toLowerCase(),
    dir: resolve(values.dir),
    'secret-file': resolve(values['secret-file']),
    replicas,
    wantsNoReplicas: values.replicas === 0,
    lines,
  };
}

export function destinationSettingsOf(options: MachineOptions): DestinationSettings {
  return Object.fromEntries(
    Object.entries(options).filter(([name]) => /^(backup-|dir$)/.test(name)),
  ) as DestinationSettings;
}

export function lineText([name, ...words]: Line): string {
  return `${assignmentLine(name, words)}\n`;
}

export function refuse(message: string): never {
  throw new CacheError('BAD_SETTING', message);
}

export type Ports = ReturnType<typeof portsOf>;

export function portsOf(proxy: number) {
  const shift = proxy - PROXY_PORT;
  return {
    proxy,
    /** The ports for clients of Sentinel, by their settings. Only one data node of a machine can have all slots. */
    ofDirectClients: { 'direct-port': 6383 + shift, 'direct-tls-port': 6384 + shift },
    ofRoles: {
      'sentinel-port': 6385 + shift,
      'sentinel-tls-port': 6386 + shift,
      'replica-port': 6387 + shift,
      'replica-tls-port': 6388 + shift,
      'zone-port': 6391 + shift,
      'zone-tls-port': 6392 + shift,
    },
    card: 6389 + shift,
    config: 6390 + shift,
    peer: 16_390 + shift,
    ofGroup: (group: number): number => 7000 + group + shift,
    metricsOf: (port: number): number => port + METRICS_PORT_DISTANCE,
  };
}
