/**
 * The steps that make and load a backup.
 */
import { rm } from 'node:fs/promises';
import { shortageOf } from '../../../../nodes/config';
import {
  backUp,
  DELETED_AT_ONCE_MAX,
  evictedKeysOf,
  isDestinationFull,
  layoutOf,
  nextSequence,
  notFound,
  Problem,
  refuseUnfinishedRestore,
  restore,
  restoreControlSettings,
} from '../../../../operations';
import { expire } from '../../backups/expiry';
import { connectorOf, loadInProcess, loginsOf, requireRoom, scratchOf, type LoadJob } from '../../backups/loader';
import { LoaderProcess } from '../../backups/loader-process';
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
import { nodesOf } from '../../clusters/records';
import { restoreUsers, usersOf } from '../../credentials/users';
import { wholesOf } from '../../plans/databases';
import type { StepContext, StepHandlers } from './context';

export const BACKUP_STEPS: StepHandlers<
  'back-up' | 'restore' | 'check-backup' | 'restore-data' | 'go-back' | 'check-keys'
> = {
  'back-up': {
    run: ({ isScheduled = false }, context) => saveWithRoom(context, isScheduled),
    undo: (_, { plan, platform }) =>
      deleteBackup(platform, platform.store.get(BACKUPS, plan.id) ?? newFolder(platform, plan.id)),
  },
  restore: { run: ({ backup }, context) => restoreAll(context, jobOf(context, backup)), undo: removeScratch },
  'check-backup': {
    async run({ backup, flushes = false, isForced = false }, context) {
      const { platform, signal } = context;
      const job = jobOf(context, backup);
      await requireRoom(platform.world, job, { flush: flushes, force: isForced }, signal);
      await verify(platform, job.backup);
    },
    undo: removeScratch,
  },
  'restore-data': {
    reversibility: 'final',
    async run({ backup, flushes, isForced = false }, context) {
      requireNoEviction(await restoreData(context, { ...jobOf(context, backup), isEmpty: flushes }, flushes), isForced);
    },
  },
  'go-back': {
    reversibility: 'final',
    async run(undo, { cluster, plan, platform, report, signal }) {
      const job = { cluster, scratch: scratchOf(platform, plan.id), undo, isPreview: false };
      const loader =
        undo.preview === undefined
          ? new LoaderProcess(platform.world, job)
          : LoaderProcess.resume(scratchOf(platform, undo.preview));
      if (loader === null)
        throw new Problem(
          'refused',
          'the changes of this preview are gone. Abandon this task, and plan the undo again: it then shows what is left',
        );
      requireNoEviction((await loader.result(signal, report)).evicted!, undo.isForced);
    },
  },
  // The backup of a full cache may lose a few keys in an equal one. That is no success, but no reason to delete the cluster unasked.
  'check-keys': {
    reversibility: 'costly',
    async run(_, { cluster, operation }) {
      const evicted = await evictedKeysOf({ ...operation, connect: connectorOf(operation.world, cluster) });
      if (evicted === 0) return;
      const { needed } = shortageOf(cluster.spec.maxmemory, cluster.spec.maxmemory)!;
      const remedy = `To use it as it is, abandon this task. To keep all, cancel it, and repeat it with --maxmemory ${needed}`;
      throw new Problem('refused', `the cluster is ready, but full, and has evicted ${evicted} keys. ${remedy}`);
    },
  },
};

function requireNoEviction(evicted: number, isForced: boolean): void {
  if (evicted === 0 || isForced) return;
  const remedy = 'Abandon this task; the other keys stay. To keep all, then raise maxmemory and restore again';
  throw new Problem('refused', `the load has ended, but ${evicted} keys were evicted meanwhile. ${remedy}`);
}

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
  await refuseUnfinishedRestore(control, cluster.spec.name);
  const loginAt = loginsOf(cluster);
  const { keys, snapshots, view } = await backUp({ ...context.operation, loginAt, prefersReplicas: true });
  const folder = newFolder(platform, plan.id);
  // An earlier try may have got as far as the manifest, which would not fit the new files.
  await removeManifest(platform, folder);
  const createdAtMs = world.clock.wallMs();
  const files = [];
  let usedBytes = 0;
  for await (const snapshot of snapshots) {
    context.report(`group ${snapshot.group}`);
    const name = `group-${snapshot.group}.rdb`;
    usedBytes += snapshot.usedBytes;
    files.push({ name, ...(await placeOf(platform, folder).write(pathOf(folder, name), snapshot.pieces, signal)) });
  }
  const databases = view.databases.entries;
  const backup: Backup = {
    ...folder,
    spec: { ...cluster.spec, databases: Object.fromEntries(databases.map(({ database, mode }) => [database, mode])) },
    createdAtMs,
    ...(isScheduled && { origin: 'schedule' }),
    ...(plan.kind === 'restore' && { origin: 'before-restore' }),
    clusterCreatedAtMs: cluster.createdAtMs,
    ...layoutOf(view),
    wholeDatabases: wholesOf(view, await control.measureSlots(view)),
    commonSettings: await control.commonSettings(),
    controlSettings: await control.read('SETTINGS'),
    sequence: nextSequence(backupsOf(store, cluster)),
    keys: keys(),
    usedBytes,
    files,
  };
  await writeManifest(platform, backup, await usersOf(control, cluster));
  signal.throwIfAborted();
  store.commit(BACKUPS.put(plan.id, backup));
}

/** Returns how many keys were evicted. The plan has checked the layout, and may have chosen other modes for the databases. */
async function restoreData({ operation }: StepContext, job: LoadJob, flushes: boolean): Promise<number> {
  const { report, signal, world } = operation;
  const load = () => loadInProcess(world, job, signal, report);
  const { evicted } = await restore(
    { ...operation, connect: connectorOf(world, job.cluster) },
    { layout: job.backup, isForced: true, flushes, load },
  );
  return evicted;
}

async function restoreAll(context: StepContext, job: LoadJob): Promise<void> {
  const { cluster, control, platform } = context;
  const { commonSettings = {}, spec } = job.backup;
  const users = await usersIn(platform, job.backup);
  await restoreControlSettings(control, job.backup.controlSettings);
  const check = { flushes: true };
  const { shortage } = await loadInProcess(platform.world, { ...job, check }, context.signal, context.report);
  if (shortage !== null) {
    const other = shortage.fitsCompressed ? ', or with --setting value-compression=yes' : '';
    throw new Problem('refused', `${shortage.text}. Repeat it with --maxmemory ${shortage.needed}${other}`);
  }
  await restoreData(context, { ...job, isEmpty: true }, false);
  await context.untilReady(nodesOf(cluster, 'server'));
  for (const [name, value] of Object.entries(commonSettings)) {
    // The new spec decides the size, and each setting in which it differs from that of the backup.
    const isOfSpec = name === 'maxmemory' || cluster.spec.settings[name] !== spec.settings[name];
    if (!isOfSpec && value !== spec.settings[name]) await control.change('COMMON SET', 'setting', name, value);
  }
  await control.read('COMMON AWAIT');
  await restoreUsers(context, users);
}

function jobOf({ cluster, plan, platform }: StepContext, id: string): LoadJob {
  const backup = platform.store.get(BACKUPS, id) ?? notFound('backup', id);
  return { settings: platform.settings, backup, cluster, scratch: scratchOf(platform, plan.id) };
}

function removeScratch(_step: unknown, { plan, platform }: StepContext): Promise<void> {
  return rm(scratchOf(platform, plan.id), { recursive: true, force: true });
}
