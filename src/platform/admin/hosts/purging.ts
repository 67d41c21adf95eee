/**
 * Deletes the folders `former-*` of a deleted cluster, which have its keys. They may be on any host that once had one of its nodes.
 *
 * A host that is down must not keep a deletion from ending, so it is told when it reports such a folder again. Only a task proves
 * that a cluster was deleted: one that is merely missing from the records may belong to an admin that was lost.
 */
import { MINUTE_MS } from '../../../base';
import { CLUSTERS } from '../clusters/records';
import type { Platform } from '../platform';
import { startRounds } from '../rounds';
import { PLANS, TASKS } from '../tasks/engine';
import { HOSTS } from './records';

/** @param hosts by default all; those that are not ready are left out */
export async function purge(platform: Platform, cluster: string, hosts = namesOf(platform)): Promise<void> {
  const { agents, stopping: signal, world } = platform;
  const tell = (host: string) =>
    agents
      .send(host, { does: 'purge', cluster }, { signal })
      .catch((error: Error) => world.log('warning', `${host} keeps the folders former-${cluster}-*: ${error.message}`));
  await Promise.all(hosts.filter((host) => agents.livenessOf(host) === 'ready').map(tell));
}

export function startPurging(platform: Platform): void {
  const { agents, store } = platform;
  startRounds(platform, MINUTE_MS, 'delete the folders of deleted clusters', async () => {
    for (const { cluster, id, state } of store.all(TASKS)) {
      if (state !== 'succeeded' || store.get(PLANS, id)?.kind !== 'delete' || store.get(CLUSTERS, cluster)) continue;
      const hasFolder = (host: string) =>
        agents.reportOf(host)?.former.some(({ node }) => node.replace(/-server-\d+$/, '') === cluster);
      await purge(platform, cluster, namesOf(platform).filter(hasFolder));
    }
  });
}

function namesOf({ store }: Platform): string[] {
  return store.all(HOSTS).map(({ name }) => name);
}
