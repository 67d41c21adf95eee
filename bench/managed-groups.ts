/** Groups of cache-servers under config servers, so that leases and the owners of slots are checked as in production. */
import { mkdtempSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { Cluster, type Shape } from '../test/harness/cluster';
import type { Node } from '../test/harness/node';
import { scratchDirectory, ServerProcess } from './processes';

/** A cluster without files, which is not started yet. @param root a built checkout */
export function newCluster(shape: Partial<Shape> & Pick<Shape, 'groups'>, root = '.'): Cluster {
  const directory = mkdtempSync(join(scratchDirectory(), 'cluster-'));
  return new Cluster(resolve(root, 'dist/bin'), directory, {
    configs: 1,
    proxies: 1,
    serverFlags: ['--save', ''],
    ...shape,
  });
}

/** The present process of a node, with its measurements. */
export function gauged({ name, port, process }: Node): ServerProcess {
  return new ServerProcess(name, port, process);
}
