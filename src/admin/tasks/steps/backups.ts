/**
 * The steps that make and load a backup. Each group's file is of another moment, so no slot may move meanwhile.
 */
import { dirname, join } from 'node:path';
import { fetchRdb } from '../../backups/fetch-rdb';
import { loadRdb } from '../../backups/load-rdb';
import { BACKUPS, deleteBackup, directoryOf, useCommandsOf } from '../../backups/records';
import type { MemberRow } from '../../../views';
import { endpointOf, nodesOf } from '../../clusters/records';
import { wholesOf } from '../../plans/databases';
import { notFound, Problem } from '../../problem';
import type { StepContext, StepHandlers } from './context';

export const BACKUP_STEPS: StepHandlers<'back-up' | 'restore'> = {
  'back-up': {
    run: (_, context) => backUp(context),
    undo: (_, { plan, platform }) => deleteBackup(platform, plan.id),
  },
  restore: {
    async run({ backup: id }, context) {
      const { cluster, control, platform, signal } = context;
      const {
        commonSettings = {},
        databases = [],
        files,
        spec,
      } = platform.store.get(BACKUPS, id) ?? notFound('backup', id);
      const client = await control.connect(nodesOf(cluster, 'proxy')[0]);
      try {
        const skipsUnknownKeys = /^yes$/i.test(cluster.spec.settings['skip-unknown-keys'] ?? '');
        for (const [i, { name, sha256 }] of files.entries()) {
          const report = (share: number): void => context.report(`${Math.floor((100 * (i + share)) / files.length)} %`);
          const path = join(directoryOf(platform, id), name);
          await loadRdb(platform.world, { path, sha256, skipsUnknownKeys }, client, signal, report);
        }
        for (const [name, value] of Object.entries(commonSettings))
          if (cluster.spec.settings[name] === spec.settings[name]) await client.command('CONFIG', 'SET', name, value);
        for (const words of useCommandsOf(databases, cluster.spec.databases)) await context.change(...words);
      } finally {
        void client.close();
      }
    },
  },
};

async function backUp(context: StepContext): Promise<void> {
  const { cluster, control, plan, platform, signal } = context;
  const { store, world } = platform;
  if (store.get(BACKUPS, plan.id) !== undefined) return;
  const view = await control.view();
  if (view.moves.length + view.leftovers.length > 0) throw new Problem('conflict', 'slots are moving');
  const members = await control.read<MemberRow[]>('NODE', 'LIST');
  const directory = directoryOf(platform, plan.id);
  for (const path of [dirname(directory), directory]) {
    world.files.makeDirectory(path);
    world.files.syncDirectory(dirname(path));
  }
  const createdAtMs = world.clock.wallMs();
  const files = [];
  let usedBytes = 0;
  for (const { id: group, master } of view.groups) {
    context.report(`group ${group}`);
    const replica = members.find((each) => each.group === group && each.health === 'up' && each.link === 'up');
    const node = cluster.nodes.find((each) => endpointOf(each) === (replica ?? master)?.id);
    if (node === undefined) throw new Error(`group ${group} has no master`);
    const name = `group-${group}.rdb`;
    const source = { host: node.address, port: node.port, password: cluster.secret };
    usedBytes += await control.usedBytes(node);
    files.push({ name, ...(await fetchRdb(world, source, join(directory, name), signal)) });
  }
  const last = await control.view();
  if (String(last.ranges()) !== String(view.ranges())) throw new Error('slots have moved meanwhile');
  const databases = last.databases.entries;
  const backup = {
    id: plan.id,
    spec: { ...cluster.spec, databases: Object.fromEntries(databases.map(({ database, mode }) => [database, mode])) },
    createdAtMs,
    rules: view.rules.texts,
    databases,
    wholeDatabases: wholesOf(last, await control.measureSlots(last)),
    hadSoleOwner: last.soleOwner !== null,
    commonSettings: await control.commonSettings(),
    usedBytes,
    files,
  };
  store.commit(BACKUPS.put(plan.id, backup));
}
