/**
 * The lines that the operator adds to the configuration of the daemons: by flags, or by settings of the cluster.
 */
import { accessSync, constants } from 'node:fs';
import { isAbsolute } from 'node:path';
import { decodeUtf8, loadSettings, parseCommandLine, settingsFromDisk, systemReason, type Settings } from '../../base';
import { serverTls } from '../../net';
import type { ClusterView, KeptSetting } from '../../slots';
import { TABLES } from '../ctl/daemon-settings';
import { DAEMON_KINDS, refuse, type DaemonKind, type Line, type MachineOptions, type Ports } from './settings';

/** Only the proxy may have a TLS port and a certificate of the user. */
const OWN_TLS_SETTINGS = /^tls-(port|cert-file|key-file.*|auth-clients|auto-reload-interval)$/;
const READ_FILES = /^((direct-)?tls-.*-file|aclfile|middleware)$/;
/** A client that skips the proxy would escape these settings of it, or could not log in. */
const ONLY_AT_PROXY = /^(aclfile|middleware|user)$/;
const ONLY_AT_PROXY_TLS = /^tls-(?!(port|cert-file|key-file|auto-reload-interval)$)/;

export type StartLines = Readonly<Partial<Record<DaemonKind, readonly Line[]>>>;

/** Where applications reach the proxy. A port that is closed is 0. */
export type Entrance = Readonly<Record<'plainPort' | 'tlsPort', number>>;

/** Reads the user's lines and their files as each daemon will. @throws CacheError BAD_SETTING */
export async function checkLines(
  lines: MachineOptions['lines'],
  ports: Ports,
): Promise<Entrance & { files: string[] }> {
  let entrance = { plainPort: ports.proxy, tlsPort: 0 };
  const files: string[] = [];
  for (const kind of DAEMON_KINDS.filter((each) => lines[each].length > 0)) {
    const { directives, settings } = await TABLES[kind]();
    const assignments = lines[kind].map(([name, ...words]) => [name, words] as const);
    loadSettings(settings, { ...parseCommandLine([]), assignments }, settingsFromDisk, { directives });
    for (const name of Object.keys(settings.table).filter((each) => settings.sourceOf(each) !== 'default')) {
      const text = settings.getText(name)!;
      const isOwn = settings.table[name].isOfSupervisor === true || (kind !== 'proxy' && OWN_TLS_SETTINGS.test(name));
      if (isOwn && `${kind} ${name} ${text}` !== 'proxy port 0')
        refuse(`--${kind} ${name}: 'slotcache node' sets that itself. See its --help, or run the daemons separately`);
      if (READ_FILES.test(name) && text !== '') files.push(checkedFile(`--${kind} ${name}`, text));
    }
    if (kind === 'proxy') entrance = entranceOf(settings, ports);
  }
  return { ...entrance, files };
}

export function checkedFile(option: string, path: string): string {
  if (!isAbsolute(path)) refuse(`${option} '${path}': give an absolute path, because each daemon has its own folder`);
  try {
    accessSync(path, constants.R_OK);
  } catch (error) {
    refuse(`${option} '${path}' cannot be read: ${systemReason(error)}`);
  }
  return path;
}

function entranceOf(settings: Settings, ports: Ports): Entrance {
  const values = settings.values as Parameters<typeof serverTls>[0];
  const plainPort = settings.sourceOf('port') === 'default' ? ports.proxy : 0;
  const tlsPort = values['tls-port'];
  if (tlsPort === 0 && plainPort === 0) refuse('--proxy port 0 needs --proxy tls-port, with a certificate and its key');
  if ([plainPort, ports.card, ports.config, ports.peer].includes(tlsPort))
    refuse(`--proxy tls-port ${tlsPort}: this machine uses that port already`);
  if (tlsPort !== 0) serverTls({ ...values, 'tls-auth-clients': 'no' });
  return { plainPort, tlsPort };
}

/** Returns the settings with which a data node lets in the same clients as the proxy does, at those of the ports where it can. */
export function directSettingsOf(
  proxyLines: readonly Line[],
  { 'direct-tls-port': tlsPort = 0, ...plain }: Readonly<Record<string, number>>,
): Record<string, number | string> {
  const given = new Map(proxyLines.map(([name, value]) => [name, value]));
  if (given.get('tls-auth-clients') === 'no') given.delete('tls-auth-clients');
  const isGiven = (pattern: RegExp): boolean => [...given.keys()].some((name) => pattern.test(name));
  if (isGiven(ONLY_AT_PROXY)) return {};
  if (!given.has('tls-cert-file') || isGiven(ONLY_AT_PROXY_TLS)) return plain;
  return {
    ...plain,
    'direct-tls-port': tlsPort,
    'direct-tls-cert-file': given.get('tls-cert-file')!,
    'direct-tls-key-file': given.get('tls-key-file') ?? '',
  };
}

/** The settings of the cluster that a daemon takes only at its start. One that would keep it from starting is left out. */
export async function startLinesOf({ common, proxySettings }: ClusterView): Promise<StartLines> {
  const linesOf = async (kind: DaemonKind, entries: readonly KeptSetting[]): Promise<Line[]> => {
    if (entries.length === 0) return [];
    const { settings } = await TABLES[kind]();
    return entries
      .map(({ name, value }) => [name, decodeUtf8(value)] as const)
      .filter(([name, text]) => settings.scopeOf(name) === 'cluster' && settings.set(name, [text], 'line') === null)
      .filter(([name]) => name === 'workers' || settings.table[name]?.traits.immutable === true);
  };
  const ofServers = common.filter(({ kind }) => kind === 'setting');
  return { server: await linesOf('server', ofServers), proxy: await linesOf('proxy', proxySettings) };
}
