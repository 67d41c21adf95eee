/**
 * `slotcache backups restore --with-settings`. Settings come before the keys, because they decide where those go and whether they fit.
 * Users come last, because they may replace the login of the restore.
 */
import { decodeUtf8 } from '../../../base';
import { checkLockOut, restoreControlSettings, type ConfigClient, type Layout, type Setup } from '../../../operations';
import { storedValueOf } from '../../../parts/settings';
import { CLUSTER_CLIENTS_RULE } from '../../../slots';
import { failureOf } from '../failure';
import { daemonSettingOf, keepSetting } from '../setting-verbs';
import { lockOutContextOf } from '../user-verbs';
import type { VerbContext } from '../verb';

/** Rules change only while there is no key, because keys would not be found afterwards. */
export async function restoreLayout(control: ConfigClient, { databases = [], rules }: Layout, isFilled: boolean) {
  const view = await control.view();
  const isFixed = isFilled || view.rules.hasClusterClients || rules.includes(CLUSTER_CLIENTS_RULE);
  if (!isFixed && String(rules) !== String(view.rules.texts))
    await control.change('SLOTS SET-RULES', ...rules, 'FORCE', 'EXACT');
  for (const { database, mode } of databases)
    if (view.databases.modeOf(database) !== mode) await control.change('DATABASES SET', database, mode);
}

/** Returns the settings that this cluster cannot take, each with its reason. They must not keep the data from returning. */
export async function restoreSettings(control: ConfigClient, setup: Setup): Promise<string[]> {
  const refused: string[] = [];
  await restoreControlSettings(control, setup.controlSettings);
  for (const daemon of ['server', 'proxy'] as const) {
    for (const [name, value] of Object.entries(daemon === 'server' ? setup.commonSettings : setup.proxySettings)) {
      try {
        const setting = await daemonSettingOf(name, storedValueOf(name, decodeUtf8(value)), [daemon]);
        if (setting === null) refused.push(`${name}: this version has no such setting`);
        else await keepSetting(control, setting);
      } catch (error) {
        refused.push(`${name} ${decodeUtf8(value)}: ${failureOf(error).message}`);
      }
    }
  }
  return refused;
}

/** The user `default` keeps its present passwords too, so that the URL of this cluster goes on working. */
export async function restoreUsers(context: VerbContext, { users }: Setup): Promise<void> {
  const { control } = context;
  const present = (await control.read('USER LIST')).find((line) => line.startsWith('user default '));
  const passwords = present?.split(' ').filter((word) => word.startsWith('#')) ?? [];
  for (const [, name, ...stored] of users.map((line) => decodeUtf8(line).split(' '))) {
    const rules = ['reset', ...(name === 'default' ? passwords : []), ...stored];
    // The keys are back already, so this only names the clients.
    await checkLockOut(lockOutContextOf(context), name, rules, true);
    await control.change('USER SET', name, ...rules);
  }
}
