/**
 * `cachectl settings`: the settings of the cluster itself, and those of all its data nodes or proxies.
 *
 * A value for daemons is checked here, with their own tables. The config servers keep it, and each daemon gets it at once
 * and after each start. The platform has such values in the spec of a cluster, so there this verb changes the spec.
 */
import { decodeUtf8, encodeUtf8, periodRule, realTimers, shownWord, whyNotShared } from '../../base';
import type { DaemonRow } from '../../nodes/config';
import type { ConfigClient } from '../../operations/control/client';
import { awaitDaemons, whyNoRoom, type SettingChanges } from '../../operations/control/setting-checks';
import { printable } from '../../parts/documents';
import { historyLossOfSetting, needsRestart, riskOf, type FindingKind } from '../../parts/views';
import { api, CONTROL_WORDS } from '../../platform/api';
import type { ClusterView } from '../../slots';
import { KINDS, OWNERS, TABLES, type Daemon } from './daemon-settings';
import type { EffectiveSetting } from './effective-settings';
import { EXIT, Failure } from './failure';
import { problemText } from './status/verbs';
import { planAndRun } from './platform/tasks';
import { textOf } from './present';
import { change, read, sayingWhy, showVersion, type Verb, type VerbContext, type VerbOptions } from './verb';

const UNMET: readonly string[] = ['setting-refused', 'restart-pending'] satisfies FindingKind[];
const SYNC_DELAY_SECONDS_MAX = 3600;

export interface DaemonSetting {
  readonly daemon: Daemon;
  readonly name: string;
  readonly value: string;
}

const CHOICES = [
  ['--server', 'of the data nodes, if proxies have that name too'],
  ['--proxy', 'of the proxies, if data nodes have that name too'],
] as const;

export const SETTING_VERBS: readonly Verb[] = [
  read('settings get', '[name]', 'settings of the cluster; by its name also one that it keeps for its daemons', {
    options: CHOICES,
    async steps(context, _words, options) {
      const { args, control, show } = context;
      const name = args.at(0);
      if (name !== undefined) return showSetting(context, name, options);
      const all = await (await import('./effective-settings')).clusterSettingsOf(control);
      show(all, textOf(all));
    },
  }),
  change(
    'settings set',
    '<name> <value>',
    'change a setting of the cluster, of all its data nodes or of all its proxies',
    {
      options: CHOICES,
      async steps(context, words, options) {
        const { args, control } = context;
        const { CLUSTER_SETTINGS, isRemovedSetting } = await import('../../nodes/config');
        const name = args[0].toLowerCase();
        if (isRemovedSetting(name))
          throw new Failure(EXIT.refused, `${name} has no effect: a cluster is always strict`);
        const isOwn = Object.hasOwn(CLUSTER_SETTINGS, name);
        const setting = isOwn ? null : await daemonSettingOf(args[0], args[1], chosen(options));
        if (setting !== null) return setForDaemons(context, setting);
        // The config servers count minutes, and an operator may mean days.
        if (/^backup-(every|keep)$/i.test(args[0]) && /^0*[1-9]\d*$/.test(args[1]))
          throw new Failure(EXIT.refused, `give a unit: ${args[1]}m, ${args[1]}h or ${args[1]}d`);
        const value = /^backup-(every|keep)$/.test(name) ? backupPeriodOf(name, args[1]) : args[1];
        showVersion(context, await control.send(words.with(-1, value), 'with-id'));
      },
    },
  ),
];

/** A config server of version 0.6.0 would take `6M` for minutes, and would refuse `4w`. */
function backupPeriodOf(name: string, given: string): string {
  const { faultOf, storedForm } = periodRule(name === 'backup-every' ? 'never' : 'forever');
  const fault = /^0+$/.test(given) ? null : faultOf(given);
  if (fault !== null) throw new Failure(EXIT.refused, `${name} ${fault}`);
  return storedForm(given);
}

export const LIST_SETTINGS: Verb = {
  kind: 'read',
  name: 'settings list',
  description: 'the settings of the cluster, and those of its daemons that are not defaults, each with its source',
  async steps(context) {
    const rows = await settingsOf(context);
    context.show(rows, settingsText(rows));
  },
};

export const UNSET_SETTING: Verb = {
  kind: 'change',
  name: 'settings unset',
  syntax: '<name>',
  description: 'forget the value that the cluster keeps for its daemons; they have it until they restart',
  options: CHOICES,
  async steps(context, _words, options) {
    const kinds: string[] = chosen(options).map((daemon) => KINDS[daemon]);
    const names = await Promise.all(
      chosen(options).map(async (daemon) => (await TABLES[daemon]()).settings.canonicalName(context.args[0])),
    );
    const rows = await context.control.read('COMMON LIST');
    const [kept, other] = rows.filter(({ kind, name }) => names.includes(name) && kinds.includes(kind));
    if (kept === undefined)
      throw new Failure(EXIT.refused, `the cluster keeps no ${shownWord(context.args[0])} for its daemons`);
    if (other !== undefined) throw ofBoth(kept.name);
    const args = [kept.kind, kept.name];
    return unsetCommon({ ...context, args }, CONTROL_WORDS['common unset'](args, {}), {});
  },
};

async function settingsOf(
  { control, login }: Pick<VerbContext, 'control' | 'login'>,
  name?: string,
): Promise<EffectiveSetting[]> {
  return (await import('./effective-settings')).effectiveSettings(control, login, name);
}

function settingsText(rows: readonly EffectiveSetting[]): string {
  const differ = rows.some(({ only }) => only.length > 0);
  return textOf(
    rows.map(({ only, value, ...row }) => ({
      name: row.name,
      value: printable(value),
      of: row.of,
      source: row.source,
      ...(differ && { only }),
    })),
  );
}

/** A pipe gets only the value. */
async function showSetting(context: VerbContext, name: string, options: VerbOptions): Promise<void> {
  const owners: string[] = ['cluster', ...chosen(options).map((daemon) => OWNERS[daemon])];
  const rows = (await settingsOf(context, name)).filter(({ of }) => owners.includes(of));
  if (rows.length === 0)
    throw new Failure(
      EXIT.refused,
      `there is no setting ${shownWord(name)} that 'slotcache settings set' could change`,
    );
  if (rows.length > 1) return context.show(rows, settingsText(rows));
  const [{ of, source, value }] = rows;
  const plain = of === 'cluster' ? (await context.control.read('SETTINGS'))[rows[0].name] : value;
  context.show(plain, printable(value));
  context.say(`of the ${of}; source: ${source}`);
}

function ofBoth(name: string): Failure {
  return new Failure(EXIT.usage, `data nodes and proxies both have ${name}; add either --server or --proxy`);
}

/** The daemons do not return to their own values at once, because that could evict keys or end an append-only file unasked. */
export const unsetCommon: NonNullable<Verb['steps']> = async (context, words) => {
  const { args, control } = context;
  const [kind, name] = args;
  const daemon = chosen({}).find((each) => KINDS[each] === kind.toLowerCase());
  const kept = (await control.read('COMMON LIST')).find((row) => row.kind === kind.toLowerCase() && row.name === name);
  if (daemon === 'server' && kept !== undefined) await requireRoom(context, { [name]: null });
  const version = await control.send(words, 'with-id');
  if (daemon !== undefined && kept !== undefined)
    context.say(
      `Each running ${daemon} keeps ${name} '${decodeUtf8(kept.value)}' until it restarts, and then takes the value of its flags, its file or the default. To change it now, run 'slotcache settings set --${daemon} ${name} <value>'.`,
    );
  showVersion(context, version);
};

export function chosen(options: VerbOptions): Daemon[] {
  const all = Object.keys(KINDS) as Daemon[];
  return all.some((daemon) => options[daemon]) ? all.filter((daemon) => options[daemon]) : all;
}

/** Returns the value as CONFIG SET takes it, or null if none of these daemons has that name. */
export async function daemonSettingOf(
  given: string,
  text: string,
  daemons: readonly Daemon[],
): Promise<DaemonSetting | null> {
  const tables = await Promise.all(daemons.map(async (daemon) => ({ daemon, ...(await TABLES[daemon]()) })));
  const [found, other] = tables.filter(({ settings }) => settings.canonicalName(given) !== null);
  if (found === undefined) return null;
  const { daemon, settings } = found;
  const name = settings.canonicalName(given)!;
  const refusal = whyNotShared(name, settings.scopeOf(name));
  if (refusal !== null) throw new Failure(EXIT.refused, refusal);
  if (other !== undefined) throw ofBoth(name);
  if (settings.table[name].traits.inert === true) throw new Failure(EXIT.refused, `${name} has no effect in slotcache`);
  const reason = settings.set(name, [text], 'line');
  if (reason !== null) throw new Failure(EXIT.refused, `${name}: ${reason}`);
  return { daemon, name, value: settings.getText(name)! };
}

/** Returns the version of the view that has the setting. */
export async function keepSetting(control: ConfigClient, { daemon, name, value }: DaemonSetting): Promise<number> {
  if (daemon === 'server') await requireRoom({ control }, { [name]: value });
  const view = await control.view();
  const harm = daemon === 'server' ? await harmOf(control, view, name, Number(value)) : null;
  if (harm !== null) throw new Failure(EXIT.refused, harm);
  const content = encodeUtf8(value);
  // A repetition changes nothing, but it must reach a stock server at which the setting was changed directly.
  if (daemon === 'server' && view.common.some((entry) => entry.name === name && entry.value === content))
    await control.change('COMMON UNSET', 'setting', name);
  await control.change('COMMON SET', KINDS[daemon], name, content);
  return control.read('COMMON AWAIT');
}

/** Returns why the groups could not work with a value that a data node accepts, or null. */
async function harmOf(
  control: ConfigClient,
  { groups }: ClusterView,
  name: string,
  value: number,
): Promise<string | null> {
  const small = groups.find(({ members }) => members.length > 0 && members.length <= value);
  if (/^(write-quorum|min-replicas-to-write)$/.test(name) && small !== undefined)
    return `group ${small.id} has ${small.members.length - 1} replicas, and would take no writes`;
  if (name === 'repl-diskless-sync-delay' && value > SYNC_DELAY_SECONDS_MAX)
    return `a group would stay without its replica for so long; give at most ${SYNC_DELAY_SECONDS_MAX}`;
  if (name !== 'maxclients') return null;
  // Each config server watches a node, and its replicas follow it. The leader and a proxy must be able to connect too.
  const least =
    (await control.read('CONFIG LIST')).length + Math.max(1, ...groups.map(({ members }) => members.length)) + 1;
  return value < least ? `the daemons of the cluster need ${least} connections to a data node themselves` : null;
}

/** @throws Failure (rejects) if a node lacks the memory for these values, or for its data with them */
export async function requireRoom(
  { control, managed }: Pick<VerbContext, 'control' | 'managed'>,
  changes: SettingChanges,
): Promise<void> {
  const reason = await whyNoRoom(control, realTimers, changes);
  if (reason === null) return;
  const consent = `. Choose another value. To accept the loss of keys instead, run 'slotcache settings set move-may-evict 1${managed ? ` --cluster ${managed.name}` : ''}' first`;
  throw new Failure(EXIT.refused, reason.text + (reason.isLoss ? consent : ''));
}

/** Returns the sentences about what this value gives up. For a managed cluster, the plan says what the history loses. */
export async function costsOf(
  context: Pick<VerbContext, 'control' | 'login' | 'managed'>,
  { daemon, name, value }: DaemonSetting,
): Promise<string[]> {
  if (daemon !== 'server') return [];
  const concernsHistory = context.managed === undefined && (name === 'appendonly' || name === 'history-keep');
  // Flags may have given the nodes different values.
  const rows = concernsHistory ? await settingsOf(context, name) : [];
  const loss = rows.map((row) => historyLossOfSetting(name, row.value, value)).find((text) => text !== null);
  return [riskOf(name, value), loss].filter((text) => typeof text === 'string');
}

export async function setForDaemons(context: VerbContext, setting: DaemonSetting): Promise<void> {
  const { managed, say } = context;
  const { daemon, name, value } = setting;
  for (const cost of await costsOf(context, setting)) say(cost);
  if (managed === undefined) return keepAndConfirm(context, setting);
  if (daemon === 'server') await requireRoom(context, { [name]: value });
  const field =
    name === 'maxmemory' || name === 'workers' ? { [name]: value } : { [`${KINDS[daemon]}s`]: { [name]: value } };
  return planAndRun(managed.admin, api('POST /plans/set', { name: managed.name, ...field }), { yes: true });
}

/** Prints `done` only when each daemon that runs has the value. */
async function keepAndConfirm(context: VerbContext, setting: DaemonSetting): Promise<void> {
  const { control, say, show } = context;
  const { daemon, name } = setting;
  const former = (await control.read('COMMON LIST')).find((row) => row.kind === KINDS[daemon] && row.name === name);
  const version = await keepSetting(control, setting);
  const outcomes = await sayingWhy(context, `the ${OWNERS[daemon]} to confirm ${name}`, outcomesOf(context, setting));
  const running = outcomes.filter(({ isRunning }) => isRunning);
  const failed = running.filter(({ lack }) => lack !== null && !needsRestart(lack));
  const lines = failed.map(({ id, lack }) => `\n  ${id}: ${lack}`).join('');
  if (failed.length > 0 && running.every((each) => failed.includes(each) && isRefusedByNode(each.lack))) {
    if (former === undefined) await control.change('COMMON UNSET', KINDS[daemon], name);
    else await control.change('COMMON SET', KINDS[daemon], name, former.value);
    throw new Failure(EXIT.refused, `no daemon takes this ${name}, so it stays as it was:${lines}`);
  }
  const { problems } = await control.read('STATUS');
  const unmet = problems.filter(
    ({ health, problem }) => UNMET.includes(health) && problem.split(/[ :]/).includes(name),
  );
  for (const problem of unmet) say(problemText(problem));
  for (const { id, isRunning } of outcomes) if (!isRunning) say(`${id} is down, and gets the value when it is back.`);
  if (failed.length > 0)
    throw new Failure(EXIT.refused, `the cluster keeps ${name} and goes on trying, but these daemons lack it:${lines}`);
  const isPending = running.some(({ lack }) => lack !== null);
  show(version, `${isPending ? 'kept for the next start' : 'done'}: version ${version}`);
}

/** Waits until each daemon that runs has taken or refused the value. `lack` is the reason why it does not have it. */
async function outcomesOf({ control, timeoutMs }: VerbContext, { daemon, name }: DaemonSetting) {
  const outcomesIn = (rows: readonly DaemonRow[]) =>
    rows
      .filter(({ group }) => (group === null) === (daemon === 'proxy'))
      .map(({ id, lacks, running }) => ({
        id,
        isRunning: running === 'yes',
        lack: lacks.find((each) => each.name === name)?.reason ?? null,
      }));
  const areSettled = (rows: readonly DaemonRow[]): boolean =>
    outcomesIn(rows).every(({ isRunning, lack }) => !isRunning || lack === null || isRefusedByNode(lack));
  return outcomesIn(await awaitDaemons(control, realTimers, areSettled, timeoutMs));
}

function isRefusedByNode(lack: string | null): boolean {
  return lack?.startsWith('ERR ') === true;
}
