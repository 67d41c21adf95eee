/**
 * The values that the settings have now, and where each comes from.
 *
 * The config servers know the settings of the cluster, and the values that it keeps for its daemons. A daemon may have another
 * value from its flags or its file, so each one is asked. Only the settings that the cluster could keep are read: none is a secret.
 */
import { decodeUtf8, ENDLESS_MINUTES, groupBy, realTimers, within } from '../../base';
import { DEFAULT_CLUSTER_SETTINGS, isRemovedSetting } from '../../nodes/config';
import { logIn, type ConfigClient, type NodeLogin } from '../../operations';
import { KINDS, OWNERS, TABLES, type Daemon } from './daemon-settings';
import { checkedAddress, proxyAccessOf, serverAccessOf, type ConfigLogin } from './login';
import type { VerbOptions } from './verb';

type Login = ConfigLogin & { readonly options?: VerbOptions };

export type EffectiveSetting = Readonly<{
  name: string;
  value: string;
  of: 'cluster' | 'data nodes' | 'proxies';
  /**
   * `the daemon` has it from its flags, its file or CONFIG SET, or has derived it. `unconfirmed default` says that no daemon has answered.
   */
  source: 'default' | 'unconfirmed default' | 'settings set' | 'the daemon' | 'flags of the machines';
  /** The daemons that have this value. It is empty if all have it. */
  only: readonly string[];
}>;

/** An operator looks for these even if they have their defaults. */
const ALWAYS_SHOWN = ['maxmemory', 'maxmemory-policy', 'appendonly', 'value-compression'];
const ANSWER_MS_MAX = 2000;

/**
 * Without a name, it leaves out most settings of daemons that have their defaults.
 * @param login null if the daemons cannot be asked. It may have the options that name their files of passwords.
 */
export async function effectiveSettings(
  control: ConfigClient,
  login: Login | null,
  name?: string,
): Promise<EffectiveSetting[]> {
  const own = Object.entries(await clusterSettingsOf(control)).map(([each, value]) => ofCluster(each, value, login));
  const found = own.filter((each) => each.name === name?.toLowerCase());
  if (found.length > 0) return found;
  const ofDaemons = await Promise.all(
    (['server', 'proxy'] as const).map((each) => settingsOf(each, control, login, name)),
  );
  return [...ofDaemons.flat(), ...(name === undefined ? own : [])];
}

export async function clusterSettingsOf(control: ConfigClient): Promise<Record<string, number>> {
  return Object.fromEntries(Object.entries(await control.read('SETTINGS')).filter(([name]) => !isRemovedSetting(name)));
}

function ofCluster(name: string, value: number, login: Login | null): EffectiveSetting {
  if (name === 'backup-every' || name === 'backup-keep') {
    const text = value === 0 ? (login?.schedule?.[name] ?? '0') : periodText(name, value);
    return {
      name,
      value: text,
      of: 'cluster',
      source: value === 0 ? 'flags of the machines' : 'settings set',
      only: [],
    };
  }
  const defaults: Record<string, number> = DEFAULT_CLUSTER_SETTINGS;
  const source = value === defaults[name] ? 'default' : 'settings set';
  return { name, value: String(value), of: 'cluster', source, only: [] };
}

/** Shows minutes as `settings set` takes them. */
function periodText(name: 'backup-every' | 'backup-keep', minutes: number): string {
  if (minutes === ENDLESS_MINUTES) return name === 'backup-every' ? 'never' : 'forever';
  if (minutes % 60 !== 0) return `${minutes}m`;
  return minutes % (24 * 60) === 0 ? `${minutes / (24 * 60)}d` : `${minutes / 60}h`;
}

async function settingsOf(
  daemon: Daemon,
  control: ConfigClient,
  login: Login | null,
  wanted: string | undefined,
): Promise<EffectiveSetting[]> {
  const { settings } = await TABLES[daemon]();
  const names = (wanted === undefined ? Object.keys(settings.table) : [settings.canonicalName(wanted)])
    .flatMap((name) => name ?? [])
    .filter((name) => settings.scopeOf(name) === 'cluster' && settings.table[name].traits.inert !== true);
  if (names.length === 0) return [];
  const kept = (await control.read('COMMON LIST')).filter(({ kind }) => kind === KINDS[daemon]);
  const logins = login === null ? [] : await loginsOf(daemon, control, login);
  const answers = await Promise.all(logins.map(valuesAt));
  const of = OWNERS[daemon];
  return names.flatMap((name) => {
    const initial = settings.getText(name)!;
    const keptValue = kept
      .filter((row) => row.name === name)
      .map(({ value }) => decodeUtf8(value))
      .at(0);
    const holders = answers.filter(({ values }) => values.has(name));
    const byValue = groupBy(holders, ({ values }) => values.get(name)!);
    const rows = Array.from(byValue, ([value, daemons]): EffectiveSetting => {
      const source = value === keptValue ? 'settings set' : value === initial ? 'default' : 'the daemon';
      return { name, value, of, source, only: daemons.length < answers.length ? daemons.map(({ id }) => id) : [] };
    });
    const source = keptValue === undefined ? 'unconfirmed default' : 'settings set';
    if (rows.length === 0) rows.push({ name, value: keptValue ?? initial, of, source, only: [] });
    const isAsked = wanted !== undefined || (daemon === 'server' && ALWAYS_SHOWN.includes(name));
    return isAsked || rows.some((row) => !row.source.endsWith('default')) ? rows : [];
  });
}

/** A machine has the password of its own proxy only over a local socket, and all its proxies have the same settings. */
async function loginsOf(daemon: Daemon, control: ConfigClient, login: Login): Promise<NodeLogin[]> {
  if (daemon === 'proxy' && login.proxy !== undefined) return [login.proxy];
  const access =
    daemon === 'proxy'
      ? proxyAccessOf(login, login.options ?? {})
      : serverAccessOf(login, login.options ?? {}, await control.read('DUALWRITE FACTS'));
  const rows = await control.read(daemon === 'proxy' ? 'PROXY LIST' : 'NODE LIST');
  // The workers of a proxy have its address, a slash and their number.
  const addresses = new Set(rows.map(({ id }) => id.split('/')[0]));
  return Array.from(addresses, (address) => ({ ...checkedAddress(address), ...access }));
}

/** A daemon that does not answer has no values. */
async function valuesAt(login: NodeLogin): Promise<{ id: string; values: ReadonlyMap<string, string> }> {
  const id = `${login.host}:${login.port}`;
  const client = await logIn(realTimers, login, { limitMs: ANSWER_MS_MAX }).catch(() => null);
  if (client === null) return { id, values: new Map() };
  const reply = await within(realTimers, ANSWER_MS_MAX, id, client.command('CONFIG', 'GET', '*')).catch(() => null);
  await client.close();
  return { id, values: reply instanceof Map ? (reply as Map<string, string>) : new Map() };
}
