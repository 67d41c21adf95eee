/**
 * The steps that make and load a backup.
 */
import { rm } from 'node:fs/promises';
import { resolve } from 'node:path';
import {
  backUp,
  DELETED_AT_ONCE_MAX,
  isDestinationFull,
  layoutOf,
  nextSequence,
  notFound,
  requirePlainRoom,
  restore,
  restoreControlSettings,
} from '../../../../operations';
import { expire } from '../../backups/expiry';
import { connectorOf, loadInProcess, type LoadJob } from '../../backups/loader';
import { BACKUPS, type Backup } from '../../backups/records';
import { backupsOf } from '../../backups/schedule';
import {
  deleteBackup,
  newFolder,
  pathOf,
  placeOf,
  removeManifest,
  usersIn,
  verify,
  writeManifest,
} from '../../backups/storage';
import { accessOf, sourceOf } from '../../clusters/access';
import { endpointOf, nodesOf } from '../../clusters/records';
import { restoreUsers, usersOf } from '../../credentials/users';
import { wholesOf } from '../../plans/databases';
import type { StepContext, StepHandlers } from './context';

export const BACKUP_STEPS: StepHandlers<'back-up' | 'restore' | 'check-backup' | 'restore-data'> = {
  'back-up': {
    run: ({ isScheduled = false }, context) => saveWithRoom(context, isScheduled),
    undo: (_, { plan, platform }) =>
      deleteBackup(platform, platform.store.get(BACKUPS, plan.id) ?? newFolder(platform, plan.id)),
  },
  restore: { run: ({ backup }, context) => restoreAll(context, jobOf(context, backup)), undo: removeScratch },
  'check-backup': {
    async run({ backup, isForced }, context) {
      const { cluster, platform } = context;
      const job = jobOf(context, backup);
      const remedy = `run 'slotcache settings set value-compression yes --cluster ${cluster.spec.name}' first, or give --force`;
      await checkFiles(context, job, isForced ? null : () => remedy);
      await verify(platform, job.backup);
    },
    undo: removeScratch,
  },
  'restore-data': {
    reversibility: 'final',
    run: ({ backup, flushes }, context) => restoreData(context, jobOf(context, backup), flushes),
  },
};

/** A full destination would otherwise keep its expired backups for good, because they wait for newer ones. */
async function saveWithRoom(context: StepContext, isScheduled: boolean): Promise<void> {
  for (let tries = 0; ; tries++) {
    try {
      return await saveBackup(context, isScheduled);
    } catch (error) {
      if (!isDestinationFull(error) || tries === DELETED_AT_ONCE_MAX || (await expire(context.platform, true)) === 0)
        throw error;
    }
  }
}

async function saveBackup(context: StepContext, isScheduled: boolean): Promise<void> {
  const { cluster, control, plan, platform, signal } = context;
  const { store, world } = platform;
  if (store.get(BACKUPS, plan.id) !== undefined) return;
  const loginAt = (member: string) =>
    sourceOf(accessOf(cluster, cluster.nodes.find((node) => endpointOf(node) === member) ?? notFound('node', member)));
  const { keys, snapshots, view } = await backUp({ ...context.operation, loginAt, prefersReplicas: true });
  const folder = newFolder(platform, plan.id);
  // An earlier try may have got as far as the manifest, which would not fit the new files.
  await removeManifest(platform, folder);
  const createdAtMs = world.clock.wallMs();
  const files = [];
  let usedBytes = 0;
  let isCompressed = false;
  for await (const snapshot of snapshots) {
    context.report(`group ${snapshot.group}`);
    const name = `group-${snapshot.group}.rdb`;
    usedBytes += snapshot.usedBytes;
    isCompressed ||= snapshot.isCompressed;
    files.push({ name, ...(await placeOf(platform, folder).write(pathOf(folder, name), snapshot.pieces, signal)) });
  }
  const databases = view.databases.entries;
  const backup: Backup = {
    ...folder,
    spec: { ...cluster.spec, databases: Object.fromEntries(databases.map(({ database, mode }) => [database, mode])) },
    createdAtMs,
    ...(isScheduled && { origin: 'schedule' }),
    clusterCreatedAtMs: cluster.createdAtMs,
    ...layoutOf(view),
    wholeDatabases: wholesOf(view, await control.measureSlots(view)),
    commonSettings: await control.commonSettings(),
    controlSettings: await control.read('SETTINGS'),
    sequence: nextSequence(backupsOf(store, cluster)),
    keys: keys(),
    usedBytes,
    isCompressed,
    files,
  };
  await writeManifest(platform, backup, await usersOf(control, cluster));
  signal.throwIfAborted();
  store.commit(BACKUPS.put(plan.id, backup));
}

/** @param remedyOf for data that fit only compressed; null if they are accepted */
async function checkFiles(
  { operation }: StepContext,
  job: LoadJob,
  remedyOf: ((maxmemory: string) => string) | null,
): Promise<void> {
  const { report, signal, world } = operation;
  const { sizes } = await loadInProcess(world, { ...job, onlyChecks: true }, signal, report);
  if (remedyOf !== null)
    await requirePlainRoom({ ...operation, connect: connectorOf(world, job.proxies) }, sizes, remedyOf);
}

/** The plan has checked the layout, and may have chosen other modes for the databases. */
async function restoreData({ operation }: StepContext, job: LoadJob, flushes: boolean): Promise<void> {
  const { report, signal, world } = operation;
  const load = async () => (await loadInProcess(world, job, signal, report)).keys;
  await restore(
    { ...operation, connect: connectorOf(world, job.proxies) },
    { layout: job.backup, isForced: true, flushes, load },
  );
}

async function restoreAll(context: StepContext, job: LoadJob): Promise<void> {
  const { cluster, control, platform } = context;
  const { commonSettings = {}, spec } = job.backup;
  const users = await usersIn(platform, job.backup);
  const proxies = nodesOf(cluster, 'proxy');
  await restoreControlSettings(control, job.backup.controlSettings);
  if (job.backup.isCompressed !== false)
    await checkFiles(
      context,
      job,
      (needed) => `repeat it with --setting value-compression=yes, or with --maxmemory ${needed}`,
    );
  await restoreData(context, job, false);
  await context.untilReady(nodesOf(cluster, 'server'));
  for (const [name, value] of Object.entries(commonSettings))
    if (cluster.spec.settings[name] === spec.settings[name])
      await control.ask(proxies[0], ['CONFIG', 'SET', name, value]);
  await restoreUsers(context, users);
}

function jobOf(context: StepContext, id: string): LoadJob {
  const { cluster, platform } = context;
  return {
    settings: platform.settings,
    backup: platform.store.get(BACKUPS, id) ?? notFound('backup', id),
    proxies: nodesOf(cluster, 'proxy').map((node) => accessOf(cluster, node)),
    scratch: scratchOf(context),
    skipsUnknownKeys: /^yes$/i.test(cluster.spec.settings['skip-unknown-keys'] ?? ''),
  };
}

function removeScratch(_step: unknown, context: StepContext): Promise<void> {
  return rm(scratchOf(context), { recursive: true, force: true });
}

function scratchOf({ plan, platform }: StepContext): string {
  return resolve(platform.settings.dir, 'restores', plan.id);
}
