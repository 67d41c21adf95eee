/**
 * What all daemons have in common: settings from the command line and a file, a log in Redis' format, start and
 * stop.
 *
 * Tools that start servers rely on the following. The started process is the daemon itself, unless `daemonize` is set.
 * It prints `Ready to accept connections` on standard output as soon as it does. SIGTERM and SIGINT end it cleanly with
 * exit code 0; a second signal ends it at once.
 *
 * `dir` becomes the working directory before anything else is opened. Relative paths of all other settings are
 * therefore relative to it.
 */
import { appendFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import {
  CacheError,
  loadSettings,
  parseCommandLine,
  realWorld,
  settingsFromDisk,
  systemReason,
  VERSION,
  type Directives,
  type Log,
  type LogLevel,
  type Settings,
  type SettingsTable,
  type World,
} from '../base';
import type { MetricsSource } from '../metrics';
import {
  addressText,
  fitClientsToOpenFiles,
  useTransport,
  type Address,
  type ListenerSettings,
  type Transport,
} from '../net';
import { isBackgroundProcess, isSupervised, reportListening, startInBackground } from './background';
import { writePidFile } from './pid-file';
import { WORKER_STDIN } from './workers/messages';
import { Supervisor } from './workers/supervisor';
import { workerLink } from './workers/worker';

/** The settings that every daemon has. */
interface CommonValues {
  readonly loglevel: string;
  readonly logfile: string;
  readonly dir: string;
  /** A mirror has none. */
  readonly port?: number;
  readonly daemonize: boolean;
  readonly pidfile: string;
  /** The admin and the agent speak only HTTP, and lack these five. */
  readonly maxclients?: number;
  readonly 'metrics-port'?: number;
  readonly 'metrics-bind'?: string;
  readonly transport?: Transport | 'auto';
  readonly 'fault-file'?: string;
  readonly workers?: number;
  readonly supervised?: string;
}

interface Node {
  start(): Promise<void>;
  stop(): Promise<void>;
  /** Prepares the end of the process that this signal requests. The node emits `shutdown` when it is ready to stop. */
  prepareToStop?(signal: 'SIGTERM' | 'SIGINT'): void;
  /** Whether `prepareToStop` was called and has not finished. */
  readonly isShuttingDown?: boolean;
  readonly addresses: readonly Address[];
  /** The node's role as a letter of the log: M (the default) or S. */
  readonly roleMark?: 'M' | 'S';
}

export interface Daemon<Table extends SettingsTable, N extends Node> {
  readonly name: string;
  /** One line for --help. */
  readonly description: string;
  readonly settings: Settings<Table>;
  /** Whether this daemon connects to any number of data nodes. */
  readonly hasServers: boolean;
  /** Directives of the configuration file that are not settings. */
  readonly directives?: Directives;
  /** The most important settings, for --help. */
  readonly help: readonly (readonly [usage: string, description: string])[];
  /** What --version prints. */
  readonly version: string;
  make(world: World, settings: Settings<Table>, configFile: string | null): N;
  /** For a daemon with the setting `metrics-port`. */
  metrics?(node: N): MetricsSource;
  /** Runs before the node is made, so that its objects get the shapes for which a warm-up has compiled the code. */
  prepare?(world: World): Promise<void>;
  /** Logs warnings about the settings before the start. Returns a reason not to start, or null. */
  check?(settings: Settings<Table>, log: Log): string | null;
}

const MONTHS = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec'];
const LEVELS: readonly LogLevel[] = ['debug', 'verbose', 'notice', 'warning'];
const LEVEL_MARKS: Readonly<Record<LogLevel, string>> = { debug: '.', verbose: '-', notice: '*', warning: '#' };

// Keeps warmed-up code compiled. By default V8 drops the bytecode of functions that were not called for a
// while. The next call, such as a save after a quiet minute, would then take a millisecond longer.
setFlagsFromString('--no-flush-bytecode');
// Code that all five kinds of collections share stays fast. By default V8 gives up at the fifth class.
setFlagsFromString('--max-valid-polymorphic-map-count=10');
// When a field of integers gets a double, V8 deprecates the map of its object. A field of another object can keep that map as its
// type, and then every compilation of code that stores there is aborted, without end. That doubled the cost of all
// commands (measured, Node 20).
setFlagsFromString('--no-track-field-types');
// A command passes many small functions. With three times the default budget V8 inlines most of them, which saves 5 to
// 15 % (measured, Node 20).
setFlagsFromString('--max-inlined-bytecode-size-cumulative=3000');
setFlagsFromString('--max-inlined-bytecode-size-absolute=10000');

/**
 * For daemons that run the commands of clients. Saves another 5 % of CPU. Compiling then takes 10 MB more, and on two
 * cores it makes the longest pause after the start of a load 8 ms instead of 5 (measured, Node 20).
 */
export function inlineMore(): void {
  setFlagsFromString('--max-inlined-bytecode-size=1000');
  setFlagsFromString('--max-inlined-bytecode-size-cumulative=6000');
  setFlagsFromString('--max-inlined-bytecode-size-absolute=20000');
}

/** Runs a daemon to its end. */
export async function runDaemon<Table extends SettingsTable, N extends Node>(daemon: Daemon<Table, N>): Promise<void> {
  const commandLine = parseCommandLine(process.argv.slice(2));
  if (commandLine.wantsHelp || commandLine.wantsVersion) {
    process.stdout.write(commandLine.wantsVersion ? `${daemon.version}\n` : helpText(daemon));
    return;
  }
  // The reader of the log's pipe may close it, and the terminal may hang up. Neither is a reason to end and
  // lose the data in memory.
  process.stdout.on('error', () => undefined);
  process.on('SIGHUP', () => undefined);
  const { settings } = daemon;
  const startDirectory = process.cwd();
  // An absolute path, because the working directory changes below.
  const configFile = commandLine.file === null ? null : resolve(commandLine.file);
  const values = settings.values as unknown as CommonValues;
  let stdin = '';
  let logFile: string | null = null;
  try {
    const reader = {
      ...settingsFromDisk,
      readStdin: () => (stdin = process.env[WORKER_STDIN] ?? settingsFromDisk.readStdin()),
    };
    loadSettings(settings, commandLine, reader, { directives: daemon.directives ?? {} });
    enterDirectory(values.dir);
    // A relative `dir` would now mean a folder inside the new working directory.
    settings.set('dir', [process.cwd()], settings.sourceOf('dir' as keyof Table & string));
    if (values.logfile !== '') logFile = openLog(values.logfile);
  } catch (error) {
    fail(error);
    return;
  }
  if (values.daemonize && workerLink === null && !isBackgroundProcess && !isSupervised(values.supervised ?? 'no')) {
    process.exitCode = await startInBackground(startDirectory, stdin, logFile);
    process.exit();
  }
  let node: Node | null = null;
  let isListening = false;
  const log = makeLog(values, logFile, {
    roleMark: () => node?.roleMark ?? 'M',
    // The process that started this one in the background shows the log if the start fails.
    usesOutput: () => (isBackgroundProcess ? !isListening : logFile === null),
  });
  const { 'fault-file': faultFile = '' } = values;
  let world = realWorld({ log });
  if (faultFile !== '') world = (await import('./faults/fault-layer')).withFaults(world, resolve(faultFile));
  let isStopping = false;
  const stop = (): void => {
    if (isStopping) process.exit(1);
    isStopping = true;
    if (node === null) process.exit(0);
    node.stop().then(
      () => {
        log('notice', `${daemon.name} is now ready to exit, bye bye...`);
        process.exit(0);
      },
      (error: Error) => {
        log('warning', `Could not stop cleanly: ${error.message}`);
        process.exit(1);
      },
    );
  };
  for (const signal of ['SIGTERM', 'SIGINT'] as const) {
    process.on(signal, () => {
      // A worker may get it from the supervisor and from the system.
      if (isStopping && workerLink !== null) return;
      log('notice', `Received ${signal}, scheduling shutdown...`);
      if (isStopping || node?.prepareToStop === undefined) {
        stop();
      } else if (signal === 'SIGINT' && node.isShuttingDown === true) {
        log('warning', 'You insist... exiting now.');
        process.exit(1);
      } else {
        node.prepareToStop(signal);
      }
    });
  }
  log(
    'notice',
    `${daemon.name} is starting, slotcache version=${VERSION}, pid=${process.pid}, node=${process.version}`,
  );
  if (commandLine.file === null) log('warning', 'No config file given, using the default settings');
  else log('notice', 'Configuration loaded');
  for (const name of settings.inertInUse()) log('warning', `The setting ${name} is accepted but has no effect yet`);
  const refusal =
    (values.maxclients === undefined
      ? null
      : fitClientsToOpenFiles(settings as unknown as ListenerSettings, log, daemon.hasServers)) ??
    daemon.check?.(settings, log) ??
    (values.transport === undefined ? null : chooseTransport(values.transport, log));
  if (refusal !== null) {
    log('warning', refusal);
    exitWithFailure();
    return;
  }
  const listening = (): void => {
    if (isListening) return;
    isListening = true;
    if (values.pidfile !== '' && workerLink === null) writePidFile(values.pidfile, log);
    if (isBackgroundProcess) reportListening();
  };
  const { workers = 0 } = values;
  await daemon.prepare?.(world);
  const made = workers > 0 && workerLink === null ? null : daemon.make(world, settings, configFile);
  node = made ?? new Supervisor(workers, log, startDirectory, stdin);
  if ('once' in node && typeof node.once === 'function') {
    node.once('shutdown', () => isStopping || stop());
    node.once('failed', () => process.exit(1));
    node.once('listening', listening);
  }
  try {
    let serve: (() => Promise<void>) | undefined;
    const { 'metrics-bind': metricsHost = '', 'metrics-port': metricsPort = 0 } = values;
    if (metricsPort !== 0 && made !== null && daemon.metrics !== undefined) {
      const { serveMetrics } = await import('./metrics-server');
      const source = daemon.metrics(made);
      const isReady = (): boolean => isListening && !isStopping && source.isReady();
      serve = () => serveMetrics(metricsHost, metricsPort, { ...source, isReady }, log);
    }
    // A worker that is starting must not answer /ready for the others.
    if (workerLink === null) await serve?.();
    await node.start();
    listening();
    if (workerLink !== null) await serve?.();
  } catch (error) {
    // A stop during the start makes the start fail; that is no error.
    if (isStopping) return;
    const isListenError = error instanceof CacheError && error.code === 'LISTEN_FAILED';
    const what = isListenError ? `Failed listening on port ${values.port}, aborting` : `${daemon.name} cannot start`;
    log('warning', `${what}: ${(error as Error).message}`);
    exitWithFailure();
    return;
  }
  if (workerLink !== null) return workerLink.ready(node.addresses);
  if (values.port === undefined) {
    // No listener keeps the process running.
    setInterval(() => undefined, 2 ** 30);
    return log('notice', `${daemon.name} is running`);
  }
  log('notice', `Running mode=standalone, port=${values.port}, PID: ${process.pid}, host=${hostname()}.`);
  log('notice', 'Server initialized');
  for (const address of node.addresses) {
    log('notice', `Ready to accept connections ${'path' in address ? 'unix' : 'tcp'} ${addressText(address)}`);
  }
}

/** Returns a reason not to start, or null. */
function chooseTransport(wanted: Transport | 'auto', log: Log): string | null {
  try {
    useTransport(wanted, log);
    return null;
  } catch (error) {
    return (error as Error).message;
  }
}

/** @throws CacheError BAD_SETTING */
function enterDirectory(path: string): void {
  try {
    process.chdir(path);
  } catch (error) {
    throw new CacheError('BAD_SETTING', `Can't chdir to '${path}': ${systemReason(error)}`);
  }
}

/** Returns the absolute path, which stays correct if the working directory changes. @throws CacheError BAD_SETTING */
function openLog(path: string): string {
  try {
    appendFileSync(path, '');
    return resolve(path);
  } catch (error) {
    throw new CacheError('BAD_SETTING', `Can't open the log file: ${systemReason(error)}`);
  }
}

interface LogContext {
  readonly roleMark: () => 'M' | 'S';
  /** Whether lines go to standard output. */
  readonly usesOutput: () => boolean;
}

/** Writes lines in Redis' format: `pid:M 22 Nov 2026 10:59:50.123 * text`. M is a master, S a replica. */
function makeLog(values: CommonValues, file: string | null, { roleMark, usesOutput }: LogContext): Log {
  return (level, message) => {
    if (values.loglevel === 'nothing' || LEVELS.indexOf(level) < LEVELS.indexOf(values.loglevel as LogLevel)) return;
    const line = `${process.pid}:${roleMark()} ${timestamp(new Date())} ${LEVEL_MARKS[level]} ${message}\n`;
    if (usesOutput()) process.stdout.write(line);
    if (file === null) return;
    try {
      appendFileSync(file, line);
    } catch {
      // A full disk must not end the daemon. The line is lost.
    }
  };
}

function timestamp(date: Date): string {
  const two = (value: number): string => String(value).padStart(2, '0');
  const time = [date.getHours(), date.getMinutes(), date.getSeconds()].map(two).join(':');
  const milliseconds = String(date.getMilliseconds()).padStart(3, '0');
  return `${two(date.getDate())} ${MONTHS[date.getMonth()]} ${date.getFullYear()} ${time}.${milliseconds}`;
}

function helpText<Table extends SettingsTable, N extends Node>(daemon: Daemon<Table, N>): string {
  const width = Math.max(...daemon.help.map(([usage]) => usage.length));
  return [
    `Usage: ${daemon.name} [/path/to/${daemon.name}.conf] [--name value ...] [-]`,
    `       ${daemon.name} - (reads the configuration from standard input)`,
    `       ${daemon.name} -v or --version`,
    `       ${daemon.name} -h or --help`,
    '',
    daemon.description,
    '',
    'Settings, in the file as "name value", here as "--name value":',
    ...daemon.help.map(([usage, description]) => `  ${usage.padEnd(width)}  ${description}`),
    '',
  ].join('\n');
}

function fail(error: unknown): void {
  process.stderr.write(`${error instanceof CacheError ? error.message : String(error)}\n`);
  exitWithFailure();
}

function exitWithFailure(): void {
  process.exitCode = 1;
  // The channel to the supervisor would keep the process running.
  if (workerLink !== null) process.exit();
}
