#!/usr/bin/env node
/**
 * slotcache: a whole cluster on this machine, one machine of a cluster, or one of the other programs by a short name.
 */
import { fileURLToPath } from 'node:url';

const PROGRAMS = new Map([
  ...['server', 'proxy', 'config', 'mirror', 'agent', 'admin'].map((name) => [name, `cache-${name}`] as const),
  ['ctl', 'cachectl'],
]);

const program = PROGRAMS.get(process.argv[2]);
if (process.argv[2] === 'node') {
  await (await import('../src/programs/machine/program')).runMachine(process.argv.slice(3));
} else if (program === undefined) {
  const options = (await import('../src/programs/local/options')).readOptions();
  if (options.platform) await (await import('../src/programs/local/platform')).runPlatform(options);
  else await import('../src/programs/local/single');
} else {
  const url = new URL(`${program}.js`, import.meta.url);
  // A daemon starts this path again, for its workers and for `daemonize`.
  process.argv.splice(1, 2, fileURLToPath(url));
  await import(url.href);
}
