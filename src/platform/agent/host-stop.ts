/**
 * Stops the nodes that have outlived their supervisor, which is cache-agent or `slotcache node`.
 *
 * It needs only the records of the nodes, so it works while the supervisor refuses its settings. It does not change
 * whether a node should run: the next supervisor starts the nodes again, and counts no crash.
 */
import { join } from 'node:path';
import type { World } from '../../base';
import { NodeProcess } from './node-process';
import { findProcess } from './processes';
import { NAME_PATTERN, type NodeKind } from './protocol';
import { readState, writeState } from './state-files';
import { formatOf, type NodeRecord } from './supervised-node';

/** Each kind needs the later ones to finish its work. A master needs a config server to hand its role over. */
const STAGES = { mirror: 0, balancer: 0, proxy: 1, server: 2, config: 3 } satisfies Record<NodeKind, number>;

/**
 * Returns whether all nodes have ended. One that fails does not keep the others running.
 * @throws CacheError (rejects) FILE_FAILED if a supervisor uses the directory
 */
export async function stopNodes(world: World, directory: string): Promise<boolean> {
  const { files, log } = world;
  const folder = join(directory, 'nodes');
  const stages: (() => Promise<void>)[][] = [];
  let haveEnded = true;
  const fail = (error: unknown): void => {
    log('warning', (error as Error).message);
    haveEnded = false;
  };
  for (const id of files.list(folder).filter((name) => NAME_PATTERN.test(name))) {
    try {
      const record = readState<NodeRecord>(files, join(folder, id, 'node.json'));
      const found = record?.run == null ? null : findProcess(record.run.command, join(folder, id));
      if (record?.run == null || found === null) continue;
      Object.assign(record.run, found, { mustEnd: true });
      (stages[STAGES[record.spec.kind]] ??= []).push(() => stopNode(world, join(folder, id), record).catch(fail));
    } catch (error) {
      fail(error);
    }
  }
  if (stages.length === 0) return haveEnded;
  const unlock = files.lock(directory);
  for (const stage of Object.values(stages)) await Promise.all(stage.map((stop) => stop()));
  unlock();
  return haveEnded;
}

function stopNode(world: World, directory: string, record: NodeRecord): Promise<void> {
  const { run, spec } = record;
  // A process that is only stopped needs no address.
  return new NodeProcess(world, '', run!, {
    directory,
    spec: () => spec,
    changed() {
      try {
        writeState(world.files, join(directory, 'node.json'), record, formatOf(spec));
      } catch (error) {
        // The order of the ends must hold on a full disk too.
        world.log('warning', (error as Error).message);
      }
    },
    ended: () => world.log('notice', `Node ${spec.id} has ended`),
  }).stop();
}
