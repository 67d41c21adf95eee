/**
 * machine: `slotcache node`, the one command that makes a machine a part of a production cluster.
 *
 * site.ts examines this machine, and admission.ts compares it with the others. `Machine` then runs the `Daemons` that
 * the plan gives it. All credentials come from one secret (credentials.ts), which rotation.ts changes under load.
 */
import { mkdirSync, statSync } from 'node:fs';
import {
  alignedTimers,
  CacheError,
  parseCommandLine,
  realClock,
  realTimers,
  realWorld,
  VERSION,
  withoutCredentials,
  type World,
} from '../../base';
import { useNameCache } from '../../net';
import { Caller } from '../../operations/control/caller';
import { readMemory, stopNodes, tlsContextOf } from '../../platform/agent';
import { settingsHelp } from '../daemon/help';
import { trimWhenIdle } from '../daemon/idle-memory';
import { makeLog } from '../daemon/log';
import { tuneV8 } from '../daemon/node-flags';
import { hideSecretFlags } from '../daemon/title';
import { firstKeysOf } from './admission';
import { runBackupJob } from './backup-job';
import { Cards } from './cards';
import { readKey } from './credentials';
import { Machine, type Surroundings } from './machine';
import { serveMetrics } from './metrics';
import { Processes } from './processes';
import { renameMachine } from './renaming';
import { machineSettings, readOptions, refuse, type MachineOptions } from './settings';
import { checkPorts, examineSite, type Site } from './site';
import { installService } from './systemd';

export const DESCRIPTION =
  'Runs the config server, the data nodes and the proxy of one machine. The same line on each machine gives a cluster.';

const CALL_MS_MAX = 10_000;

const USAGE = `Usage: slotcache node --peers a,b,c --secret-file FILE [--dir DIRECTORY] [--name value ...]
       slotcache node install --peers a,b,c ...      the same as a service of systemd
       slotcache node /path/to/node.conf
       slotcache node rename DIRECTORY FORMER=NEW ...   on each stopped machine that has got a new address
       slotcache node stop-daemons DIRECTORY         stops the daemons that have outlived it, or cache-agent

${DESCRIPTION}

Settings of the daemons, each of which may be repeated:
  --server maxmemory-policy allkeys-s3fifo
  --proxy workers 4
  --config election-timeout-ms 500

Settings with their defaults, in the file as "name value", here as "--name value":
`;

const ON_DIRECTORY: Readonly<Record<string, (words: readonly string[]) => Promise<void>>> = {
  'stop-daemons': stopDaemons,
  rename,
};

/** Runs the program to its end. */
export async function runMachine(args: readonly string[]): Promise<void> {
  const isInstall = args[0] === 'install';
  const work = Object.hasOwn(ON_DIRECTORY, args[0] ?? '') ? ON_DIRECTORY[args[0]] : null;
  const commandLine = parseCommandLine(
    work === null ? args.slice(isInstall ? 1 : 0) : args.filter((word) => word.startsWith('-')),
  );
  if (commandLine.wantsVersion) return console.log(`slotcache v=${VERSION}`);
  if (commandLine.wantsHelp)
    return void process.stdout.write(USAGE + settingsHelp(Object.entries(machineSettings().table)));
  hideSecretFlags('slotcache node', commandLine, machineSettings());
  try {
    // The process then ends by itself, when the config servers have been told of the ends.
    if (work !== null) return await work(args.slice(1));
    const options = readOptions(commandLine);
    await (isInstall ? installService(commandLine, options) : serve(options));
  } catch (error) {
    if (!(error instanceof CacheError || (error instanceof Error && 'syscall' in error))) throw error;
    console.error(`slotcache node: ${error.message}`);
    process.exitCode = 1;
  }
  // Abandoned connection attempts would keep the process alive.
  process.stdout.write('', () => process.exit());
}

async function stopDaemons(words: readonly string[]): Promise<void> {
  if (words.length !== 1) refuse('stop-daemons takes one word: the directory of slotcache node or of cache-agent');
  await endDaemons(ownersWorldOf(words[0]), words[0]);
}

async function rename([directory, ...pairs]: readonly string[]): Promise<void> {
  if (pairs.length === 0) refuse('rename takes the directory, and FORMER=NEW for each machine that has a new address');
  const world = ownersWorldOf(directory);
  const host = renameMachine(world, directory, pairs);
  // Daemons that have outlived their machine would keep its former name.
  await endDaemons(world, directory);
  console.log(`This machine is ${host} now. Start it, with the new names in --peers and --host`);
}

function ownersWorldOf(directory: string): World {
  const { gid, uid } = statSync(directory);
  // The next supervisor could not read the records if they belonged to root.
  if (process.getuid?.() === 0) {
    process.setgid!(gid);
    process.setuid!(uid);
  }
  process.umask(0o077);
  return realWorld({ log: (_, message) => console.log(message) });
}

async function endDaemons(world: World, directory: string): Promise<void> {
  // The waits for the daemons do not keep the process alive.
  const alive = setInterval(() => undefined, CALL_MS_MAX);
  if (!(await stopNodes(world, directory))) process.exitCode = 1;
  clearInterval(alive);
}

async function serve(options: MachineOptions): Promise<void> {
  const site = await examineSite(options);
  await checkPorts(site);
  // The files have passwords and data.
  process.umask(0o077);
  // Neither a closed pipe nor a terminal that hangs up is a reason to stop a cache.
  process.stdout.on('error', () => undefined);
  process.on('SIGHUP', () => undefined);
  const log = makeLog(null, { values: options, roleMark: () => 'M', usesOutput: () => true });
  const world = realWorld({ log, timers: alignedTimers(realTimers, realClock) });
  tuneV8();
  useNameCache(realTimers);
  trimWhenIdle(world.timers);
  const processes = new Processes(world, site);
  const machine = new Machine(world, site, surroundingsOf(world, site, processes));
  for (const signal of ['SIGTERM', 'SIGINT'] as const)
    process.on(signal, () => {
      log('notice', `Received ${signal}. The daemons hand their work over, and end`);
      machine.stop();
    });
  log('notice', `slotcache node ${site.host} is starting, version=${VERSION}, pid=${process.pid}, dir=${options.dir}`);
  await serveMetrics(world, site, machine, processes);
  await machine.run();
  log('notice', 'All daemons have ended');
}

function surroundingsOf(world: World, site: Site, processes: Processes): Surroundings {
  const { dir, 'secret-file': secretFile } = site.options;
  return {
    cards: new Cards(site.host, site.ports.card, firstKeysOf(site), site.tlsNames),
    processes,
    enter() {
      mkdirSync(dir, { recursive: true });
      // cachectl finds the directory of a running machine in this way.
      process.chdir(dir);
    },
    readKey: () => readKey(secretFile),
    connect({ password, servers }, tls) {
      const access = { password, tls: tlsContextOf(tls) };
      const logins = servers.map((server) => ({ ...server, ...access, name: `${server.host}:${server.port}` }));
      return new Caller({ timers: world.timers, servers: logins, timeoutMs: CALL_MS_MAX, asksOnce: true });
    },
    readMemory,
    runBackupJob,
    // More people may read a log than may use the cache.
    printUrl: (url) => world.log('notice', `Ready: ${withoutCredentials(url)} ('slotcache url' shows the password)`),
  };
}
