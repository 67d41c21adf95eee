#!/usr/bin/env node
/** slotcache: one machine of a cluster, a whole cluster on this machine, or a verb. Each loads only its own code. */
import { readOptions, startsLocalCluster } from '../src/programs/local/options';
import { useCompileCache } from '../src/programs/daemon/compile-cache';
import { refuseOldNode } from '../src/programs/daemon/node-version';

refuseOldNode();
useCompileCache();
const args = process.argv.slice(2);
if (args[0] === 'node') {
  await (await import('../src/programs/machine/program')).runMachine(args.slice(1));
} else if (args[0] === 'run') {
  await (await import('../src/programs/ctl/project/run')).runWithUrl(args.slice(1));
} else if (!startsLocalCluster(args)) {
  await (await import('../src/programs/ctl/main')).runCommandLine(args);
} else {
  const options = readOptions();
  if (options.platform) await (await import('../src/programs/local/platform')).runPlatform(options);
  else await import('../src/programs/local/single');
}
