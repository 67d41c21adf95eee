/**
 * What all daemons have in common: settings from the command line and a file, a log in Redis' format, start and
 * stop.
 *
 * Tools that start servers rely on the following. The started process is the daemon itself, unless `daemonize` is set.
 * It prints `Ready to accept connections` on standard output as soon as it does. SIGTERM and SIGINT end it cleanly with
 * exit code 0, after it has handed its work over; a further SIGINT ends it at once.
 *
 * `dir` becomes the working directory before anything else is opened. Relative paths of all other settings are
 * therefore relative to it.
 */
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import {
  alignedTimers,
  CacheError,
  loadSettings,
  memoryLimitBytes,
  parseCommandLine,
  realClock,
  realTimers,
  realWorld,
  residentBytes,
  settingsFromDisk,
  systemReason,
  VERSION,
} from '../../base';
import type {
  CommandLine,
  daemonSettings,
  Directives,
  Log,
  Setting,
  Settings,
  SettingsValues,
  World,
} from '../../base';
import type { MetricsSource } from '../../parts/metrics';
import { addressText, SOCKET_BUFFERS, useNameCache, useTransport, type Address, type Transport } from '../../net';
import { isBackgroundProcess, isSupervised, reportListening, startInBackground, writePidFile } from './background';
import { helpText } from './help';
import { trimWhenIdle } from './idle-memory';
import { logLine, logNodeReports, makeLog, openLog } from './log';
import { economise, tuneV8 } from './node-flags';
import { hideSecretFlags } from './title';
import type { WorkerLink } from './workers/worker';

type ProcessSettings = ReturnType<typeof daemonSettings> & { dir: Setting<string> };
/** A feature gets the object with the values of all settings, and reads its own after they have been loaded. */
type Values<Name extends keyof ProcessSettings> = SettingsValues<Pick<ProcessSettings, Name>>;

interface Node {
  start(): Promise<void>;
  stop(): Promise<void>;
  once?(event: string, listener: () => void): unknown;
  /** Prepares the end of the process that this signal requests. The node emits `shutdown` when it is ready to stop. */
  prepareToStop?(signal: 'SIGTERM' | 'SIGINT'): void;
  /** Whether `prepareToStop` was called and has not finished. */
  readonly isShuttingDown?: boolean;
  readonly addresses: readonly Address[];
  /** The node's role as a letter of the log: M (the default) or S. */
  readonly roleMark?: 'M' | 'S';
}

export interface Daemon<N extends Node = Node> {
  readonly name: string;
  /** One line for --help. */
  readonly description: string;
  /** What --version prints after the name and the version. */
  readonly versionSuffix?: string;
  readonly settings: Settings<Pick<ProcessSettings, 'dir' | 'daemonize' | 'pidfile' | 'loglevel' | 'logfile'>>;
  /** The names of settings that are accepted but have no effect. */
  readonly ignoredSettings?: readonly string[];
  /** Directives of the configuration file that are not settings. */
  readonly directives?: Directives;
  /** Lets a drill cut the network and fill the disk of this daemon. */
  readonly faults?: Values<'fault-file'>;
  readonly metrics?: { readonly at: Values<'metrics-bind' | 'metrics-port'>; of(node: N): MetricsSource };
  /** The channel to the supervisor, if this process is a worker. */
  readonly worker?: WorkerLink | null;
  /** Returns a supervisor of workers that runs instead of the node, or null. */
  supervisor?(log: Log, launch: Launch): Node | null;
  /** Changes the process before any file is opened. */
  setUp?(): void;
  /** Logs warnings about the settings before the start. Returns a reason not to start, or null. */
  check?(log: Log): string | null;
  make(world: World, configFile: string | null, launch: Launch): N | Promise<N>;
}

/** How this process was started. Workers and the background process are started in the same way. */
interface Launch {
  readonly directory: string;
  readonly stdin: string;
  /** Both paths are absolute, because the working directory changes. */
  readonly configFile: string | null;
  readonly logFile: string | null;
  /** Warnings about the configuration, which is read before the log is open. */
  readonly warnings: readonly string[];
}

/** Runs a daemon to its end. */
export async function runDaemon(daemon: Daemon): Promise<void> {
  const { name, settings, versionSuffix = '', worker } = daemon;
  const commandLine = parseCommandLine(process.argv.slice(2));
  if (commandLine.wantsVersion) return console.log(`${name} v=${VERSION}${versionSuffix}`);
  // The reader of the log's pipe may close it, and the terminal may hang up. Neither is a reason to end and
  // lose the data in memory.
  process.stdout.on('error', () => undefined);
  process.on('SIGHUP', () => undefined);
  if (commandLine.wantsHelp) return void process.stdout.write(helpText(daemon));
  hideSecretFlags(name, commandLine, settings);
  // This covers what is not made through `Files`: the log, the pid file, sockets, and the files of child processes.
  process.umask(0o077);
  tuneV8();
  useNameCache(realTimers);
  daemon.setUp?.();
  let launch: Launch;
  try {
    launch = load(daemon, commandLine);
  } catch (error) {
    process.stderr.write(loadFailure(daemon, commandLine, error));
    return exitWithFailure(daemon);
  }
  const mayDetach = !worker && !isBackgroundProcess && !isSupervised(settings.getText('supervised') ?? 'no');
  if (settings.values.daemonize && mayDetach)
    process.exit(await startInBackground(launch.directory, launch.stdin, launch.logFile));
  await new DaemonProcess(daemon, launch).run();
}

/** Reads the settings, enters `dir` and opens the log. @throws CacheError BAD_SETTING */
function load({ settings, directives = {}, worker }: Daemon, commandLine: CommandLine): Launch {
  const directory = process.cwd();
  const configFile = commandLine.file === null ? null : resolve(commandLine.file);
  let stdin = '';
  const readStdin = (): string => (stdin = worker?.stdin ?? settingsFromDisk.readStdin());
  const warnings: string[] = [];
  loadSettings(
    settings,
    commandLine,
    { ...settingsFromDisk, readStdin },
    { directives, warn: (text) => warnings.push(text) },
  );
  const { dir, logfile } = settings.values;
  try {
    process.chdir(dir);
  } catch (error) {
    throw new CacheError('BAD_SETTING', `Can't chdir to '${dir}': ${systemReason(error)}`);
  }
  // A relative `dir` would mean a folder inside the new working directory.
  settings.set('dir', [process.cwd()], settings.sourceOf('dir'));
  return { directory, stdin, configFile, warnings, logFile: logfile === '' ? null : openLog(logfile) };
}

function loadFailure({ settings }: Daemon, { assignments }: CommandLine, error: unknown): string {
  // The loading may have ended before these flags.
  for (const [name, words] of assignments) if (/^log-.*format$/i.test(name)) settings.set(name, words, 'line');
  const message = error instanceof CacheError ? error.message : String(error);
  return hasStructuredLog(settings) ? logLine(settings.values, 'warning', message) : `${message}\n`;
}

function hasStructuredLog(settings: Daemon['settings']): boolean {
  return settings.getText('log-format') !== 'legacy' && settings.values.loglevel !== 'nothing';
}

class DaemonProcess {
  private node: Node | null = null;
  private isListening = false;
  private isStopping = false;
  private readonly log: Log;

  constructor(
    private readonly daemon: Daemon,
    private readonly launch: Launch,
  ) {
    this.log = makeLog(launch.logFile, {
      values: daemon.settings.values,
      roleMark: () => this.node?.roleMark ?? 'M',
      // The process that started this one in the background shows the log if the start fails.
      usesOutput: () => (isBackgroundProcess ? !this.isListening : launch.logFile === null),
    });
  }

  async run(): Promise<void> {
    const { daemon, launch, log } = this;
    const { name, settings } = daemon;
    if (hasStructuredLog(settings)) logNodeReports(log);
    const faultFile = daemon.faults?.['fault-file'];
    let world = realWorld({
      log,
      timers: alignedTimers(realTimers, realClock),
      memory: {
        limitBytes: memoryLimitBytes(),
        residentBytes: () => residentBytes(0),
        socketBytes: (...given) => (process.platform === 'linux' ? SOCKET_BUFFERS.limit(...given) : 0),
        economise,
      },
    });
    if (faultFile) world = (await import('./faults/fault-layer')).withFaults(world, resolve(faultFile));
    for (const signal of ['SIGTERM', 'SIGINT'] as const) process.on(signal, () => this.signalled(signal));
    log('notice', `${name} is starting, slotcache version=${VERSION}, pid=${process.pid}, node=${process.version}`);
    if (launch.configFile === null) log('warning', 'No config file given, using the default settings');
    else log('notice', 'Configuration loaded');
    for (const warning of launch.warnings) log('warning', warning);
    for (const each of settings.inertInUse()) log('warning', `The setting ${each} is accepted but has no effect yet`);
    const refusal = daemon.check?.(log) ?? null;
    if (refusal !== null) return this.fail(refusal);
    // Only in a container is a daemon the first process.
    if (process.pid === 1) {
      const { awaitPredecessor } = await import('./predecessor');
      process.once('exit', await awaitPredecessor(world, '.', `${name} ${hostname()} ${settings.getText('port')}`));
    }
    const supervisor = daemon.supervisor?.(log, launch);
    try {
      this.node = supervisor ?? (await daemon.make(world, launch.configFile, launch));
      await this.start(world, this.node, supervisor ? undefined : daemon.metrics);
    } catch (error) {
      // A stop during the start makes the start fail; that is no error.
      if (this.isStopping) return;
      const isListenError = error instanceof CacheError && error.code === 'LISTEN_FAILED';
      const port = settings.getText('port');
      const what = isListenError ? `Failed listening on port ${port}, aborting` : `${name} cannot start`;
      return this.fail(`${what}: ${(error as Error).message}`);
    }
    this.announce(this.node.addresses);
    trimWhenIdle(world.timers);
  }

  private async start(world: World, node: Node, metrics: Daemon['metrics']): Promise<void> {
    const { worker } = this.daemon;
    node.once?.('shutdown', () => this.isStopping || this.stop());
    node.once?.('failed', () => process.exit(1));
    node.once?.('listening', () => this.listening());
    let serve: (() => Promise<void>) | undefined;
    if (metrics !== undefined && metrics.at['metrics-port'] !== 0) {
      const { 'metrics-bind': host, 'metrics-port': port } = metrics.at;
      const { serveMetrics } = await import('./metrics-server');
      const source = metrics.of(node);
      const isReady = (): boolean =>
        this.isListening && !this.isStopping && node.isShuttingDown !== true && source.isReady();
      serve = () => serveMetrics(host, port, { ...source, isReady }, world, worker);
    }
    // A worker that is starting must not answer /ready for the others.
    if (!worker) await serve?.();
    await node.start();
    this.listening();
    if (worker) await serve?.();
  }

  private listening(): void {
    if (this.isListening) return;
    this.isListening = true;
    const { pidfile } = this.daemon.settings.values;
    if (pidfile !== '' && !this.daemon.worker) writePidFile(pidfile, this.log);
    if (isBackgroundProcess) reportListening();
  }

  private announce(addresses: readonly Address[]): void {
    const { name, settings, worker } = this.daemon;
    if (worker) return worker.ready(addresses);
    const port = settings.getText('port');
    if (port === null) {
      // No listener keeps the process running.
      setInterval(() => undefined, 2 ** 30);
      return this.log('notice', `${name} is running`);
    }
    this.log('notice', `Running mode=standalone, port=${port}, PID: ${process.pid}, host=${hostname()}.`);
    this.log('notice', 'Server initialized');
    for (const address of addresses)
      this.log('notice', `Ready to accept connections ${'path' in address ? 'unix' : 'tcp'} ${addressText(address)}`);
  }

  private signalled(signal: 'SIGTERM' | 'SIGINT'): void {
    // A worker may get the signal from the supervisor and from the system.
    if (this.isStopping && this.daemon.worker) return;
    this.log('notice', `Received ${signal}, scheduling shutdown...`);
    if (this.isStopping || this.node?.prepareToStop === undefined) this.stop();
    else if (signal === 'SIGINT' && this.node.isShuttingDown === true) this.exit(1, 'You insist... exiting now.');
    else this.node.prepareToStop(signal);
  }

  private stop(): void {
    if (this.isStopping) process.exit(1);
    this.isStopping = true;
    if (this.node === null) process.exit(0);
    this.node.stop().then(
      () => this.exit(0, `${this.daemon.name} is now ready to exit, bye bye...`),
      (error: Error) => this.exit(1, `Could not stop cleanly: ${error.message}`),
    );
  }

  private exit(code: number, message: string): void {
    this.log(code === 0 ? 'notice' : 'warning', message);
    process.exit(code);
  }

  private fail(reason: string): void {
    this.log('warning', reason);
    exitWithFailure(this.daemon);
  }
}

/** Returns a reason not to start, or null. */
export function chooseTransport(wanted: Transport | 'auto', log: Log): string | null {
  try {
    useTransport(wanted, log);
    return null;
  } catch (error) {
    return (error as Error).message;
  }
}

function exitWithFailure({ worker }: Daemon): void {
  process.exitCode = 1;
  // The channel to the supervisor would keep the process running.
  if (worker) process.exit();
}
