/**
 * The steps that make and load a backup. Each group's file is of another moment, so no slot may move meanwhile.
 */
import { rm } from 'node:fs/promises';
import { resolve } from 'node:path';
import { infoField } from '../../../../parts/metrics';
import type { MemberRow } from '../../../../parts/views';
import { snapshotOf } from '../../backups/fetch-rdb';
import { loadInProcess } from '../../backups/loader';
import { BACKUPS, useCommandsOf, type Backup } from '../../backups/records';
import {
  deleteBackup,
  newFolder,
  pathOf,
  placeOf,
  removeManifest,
  usersIn,
  writeManifest,
} from '../../backups/storage';
import { accessOf, sourceOf } from '../../clusters/access';
import { endpointOf, nodesOf } from '../../clusters/records';
import { restoreUsers, usersOf } from '../../credentials/users';
import { wholesOf } from '../../plans/databases';
import { notFound, Problem } from '../../problem';
import type { StepContext, StepHandlers } from './context';

export const BACKUP_STEPS: StepHandlers<'back-up' | 'restore'> = {
  'back-up': {
    run: ({ isScheduled = false }, context) => backUp(context, isScheduled),
    undo: (_, { plan, platform }) =>
      deleteBackup(platform, platform.store.get(BACKUPS, plan.id) ?? newFolder(platform, plan.id)),
  },
  restore: {
    run: ({ backup: id }, context) =>
      restore(context, context.platform.store.get(BACKUPS, id) ?? notFound('backup', id)),
    undo: (_, context) => rm(scratchOf(context), { recursive: true, force: true }),
  },
};

async function backUp(context: StepContext, isScheduled: boolean): Promise<void> {
  const { cluster, control, plan, platform, signal } = context;
  const { store, world } = platform;
  if (store.get(BACKUPS, plan.id) !== undefined) return;
  const view = await control.view();
  if (view.moves.length + view.leftovers.length > 0) throw new Problem('conflict', 'slots are moving');
  const members = await control.read<MemberRow[]>('NODE', 'LIST');
  const folder = newFolder(platform, plan.id);
  // An earlier try may have got as far as the manifest, which would not fit the new files.
  await removeManifest(platform, folder);
  const createdAtMs = world.clock.wallMs();
  const files = [];
  let usedBytes = 0;
  for (const { id: group, master } of view.groups) {
    context.report(`group ${group}`);
    const replica = members.find((each) => each.group === group && each.health === 'up' && each.link === 'up');
    const node = cluster.nodes.find((each) => endpointOf(each) === (replica ?? master)?.id);
    if (node === undefined) throw new Error(`group ${group} has no master`);
    const name = `group-${group}.rdb`;
    usedBytes += await control.usedBytes(node);
    const snapshot = snapshotOf(world, sourceOf(accessOf(cluster, node)), signal);
    files.push({ name, ...(await placeOf(platform, folder).write(pathOf(folder, name), snapshot, signal)) });
  }
  const last = await control.view();
  if (String(last.ranges()) !== String(view.ranges())) throw new Error('slots have moved meanwhile');
  const databases = last.databases.entries;
  const backup: Backup = {
    ...folder,
    spec: { ...cluster.spec, databases: Object.fromEntries(databases.map(({ database, mode }) => [database, mode])) },
    createdAtMs,
    ...(isScheduled && { origin: 'schedule' }),
    clusterCreatedAtMs: cluster.createdAtMs,
    rules: view.rules.texts,
    databases,
    wholeDatabases: wholesOf(last, await control.measureSlots(last)),
    hadSoleOwner: last.soleOwner !== null,
    commonSettings: await control.commonSettings(),
    controlSettings: await control.read('SETTINGS'),
    usedBytes,
    files,
  };
  await writeManifest(platform, backup, await usersOf(control, cluster));
  signal.throwIfAborted();
  store.commit(BACKUPS.put(plan.id, backup));
}

async function restore(context: StepContext, backup: Backup): Promise<void> {
  const { cluster, control, platform, report, signal } = context;
  const { commonSettings = {}, databases = [], spec } = backup;
  const users = await usersIn(platform, backup);
  const proxies = nodesOf(cluster, 'proxy');
  await restoreControlSettings(context, backup);
  const masters = await mastersStamp(context);
  const job = {
    settings: platform.settings,
    backup,
    proxies: proxies.map((node) => accessOf(cluster, node)),
    scratch: scratchOf(context),
    skipsUnknownKeys: /^yes$/i.test(cluster.spec.settings['skip-unknown-keys'] ?? ''),
  };
  await loadInProcess(platform.world, job, signal, report);
  await context.untilReady(nodesOf(cluster, 'server'));
  // A new master, or one that has restarted, may lack writes that were confirmed.
  if ((await mastersStamp(context)) !== masters) throw new Error('a master has changed meanwhile');
  for (const [name, value] of Object.entries(commonSettings))
    if (cluster.spec.settings[name] === spec.settings[name])
      await control.ask(proxies[0], ['CONFIG', 'SET', name, value]);
  for (const words of useCommandsOf(databases, cluster.spec.databases)) await context.change(...words);
  await restoreUsers(context, users);
}

/** Goes by the names that this release knows, in its order, in which `lease-ms` follows the setting that changes it. */
async function restoreControlSettings(context: StepContext, { controlSettings = {} }: Backup): Promise<void> {
  const read = () => context.control.read<Record<string, number>>('SETTINGS');
  let present = await read();
  for (const name of Object.keys(present)) {
    if ((controlSettings[name] ?? present[name]) === present[name]) continue;
    await context.change('SET', name, controlSettings[name]);
    present = await read();
  }
}

async function mastersStamp({ cluster, control }: StepContext): Promise<string> {
  const stamps = (await control.view()).groups.map(async ({ epoch, id, master }) => {
    const node = cluster.nodes.find((each) => endpointOf(each) === master?.id);
    if (node === undefined) throw new Error(`group ${id} has no master`);
    return `${epoch} ${infoField(await control.ask(node, ['INFO', 'server']), 'run_id')}`;
  });
  return String(await Promise.all(stamps));
}

function scratchOf({ plan, platform }: StepContext): string {
  return resolve(platform.settings.dir, 'restores', plan.id);
}
