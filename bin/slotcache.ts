#!/usr/bin/env node
/** slotcache: a verb for a cluster, a whole cluster on this machine, one machine of a cluster, or another program by a short name. */
import { fileURLToPath } from 'node:url';

const PROGRAMS = new Map([
  ...['server', 'proxy', 'config', 'mirror', 'agent', 'admin'].map((name) => [name, `cache-${name}`] as const),
  ['ctl', 'cachectl'],
]);

/** Only a verb can follow the options of verbs. All other options are those of a cluster on this machine. */
const OF_VERBS =
  /^(?!-)|^(-h|--(help|servers|password(-file)?|node-dir|admin|token|cluster|json|wide|timeout|tls|cacert|cert|key))(=|$)/;

const first = process.argv.at(2);
const program = PROGRAMS.get(first ?? '');
if (first === 'node') {
  await (await import('../src/programs/machine/program')).runMachine(process.argv.slice(3));
} else if (program === undefined && first !== undefined && OF_VERBS.test(first)) {
  await (await import('../src/programs/ctl/main')).runCommandLine('slotcache');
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
