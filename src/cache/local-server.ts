/**
 * LocalServer: finds or starts the cache-server of one user, project and name (programs/daemon/shared-cache.ts).
 *
 * Its socket is in a folder that only this user may enter (local-folder.ts), which is checked before each connection. The server locks that
 * folder, so there are never two. The file `starting` only spares the racing processes from each starting one that would lose.
 *
 * The server of `openRedis` keeps its data in that folder, which is therefore in the user's home. Its socket is there too, so
 * whoever sees the data also finds their server, even with a /tmp of its own.
 */
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, realpathSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { CacheError, demand, KIB, MIB, packagePath, realClock, realTimers, sleep } from '../base';
import type { Client } from '../net';
import type { Server } from '../parts/external/connect';
import { LocalFolder } from './local-folder';
import type { Checked } from './options';
import type { Place } from './place';
import { tellTime } from './test-time';

const PROGRAM = 'dist/bin/cache/server.js';
const DEFAULT_BYTES = 256 * MIB;
/**
 * A private one has the file too, so that its data outlast a kill within a test. Nobody watches the disk of a local server, so
 * it keeps no replaced files, which would add up to all writes of a day.
 */
const REDIS_SETTINGS = { appendonly: 'yes', 'history-keep': '0', maxmemory: 'auto', 'maxmemory-policy': 'noeviction' };
/** A message there says that the settings have changed. */
const CHANNEL = 'settings';
/** Under Yarn's Plug'n'Play, no program finds its dependencies without these options. A path with a space has quotes. */
const YARN_LOADERS = /--[\w-]+[ =]("[^"]*\.pnp\.[^"]*"|[^\s"]*\.pnp\.\S+)/g;
const POLL_MS = 20;
/** After this time, the process that has begun to start the server may have died. */
const STARTER_MS_MAX = 4000;
const START_MS_MAX = 30_000;
/** A server ends with this code if another one has its folder. One that is stopping has that only for a moment. */
export const LOCKED_EXIT_CODE = 75;
const LOCKED_MS_MAX = 5000;
/** The file in the folder of a cache that has its name. */
export const NAME_FILE = 'name';

interface LocalOptions extends Partial<Pick<Checked, 'compression' | 'maxmemory'>>, Place {
  /** The name of a cache, or null for the server of `openRedis`. */
  readonly name: string | null;
}

export class LocalServer {
  readonly path: string;
  readonly server: Server;
  readonly folder: string;
  private readonly place: LocalFolder;
  /** A server that writes files locks their folder a second time, so that must be another one. */
  private readonly dataFolder: string;
  /** A server that replaces a lost one gets what that one had. */
  private settings: Record<string, string>;
  /** When the starts began to find the folder locked. */
  private lockedMs: number | null = null;

  /** @throws CacheError BAD_SETTING */
  constructor(private readonly options: LocalOptions) {
    demand(
      process.platform !== 'win32',
      'Windows has no local server, so give a url; npx cache-server starts a server',
    );
    const { name, project } = options;
    this.place = new LocalFolder(project!, name, this.keepsData);
    this.folder = this.place.path;
    this.dataFolder = name === null ? join(this.folder, 'data') : this.folder;
    this.path = this.place.socket;
    this.server = { address: { path: this.path }, database: 0, user: '', password: '', usesTls: false };
    this.settings = name === null ? REDIS_SETTINGS : { ...settingsFor(DEFAULT_BYTES), ...this.given };
  }

  static hasDataOf(project: string | undefined): boolean {
    try {
      return project !== undefined && existsSync(join(new LocalFolder(project, null, true).path, 'data'));
    } catch {
      return false;
    }
  }

  private get keepsData(): boolean {
    return this.options.name === null && !this.options.private;
  }

  get maxBytes(): number {
    return Number(this.settings['maxmemory']);
  }

  /** Calls `connect` until the server is there. */
  async reach<Result>(connect: () => Promise<Result>): Promise<Result> {
    for (const endMs = realClock.monotonicMs() + START_MS_MAX; ;) {
      this.place.make();
      if (this.options.private && this.options.test?.isOwn !== false) tellTime(this.folder);
      try {
        const result = await connect();
        this.lockedMs = null;
        return result;
      } catch (error) {
        if ((error as CacheError).code !== 'CONNECT_FAILED' || realClock.monotonicMs() > endMs) throw error;
      }
      await (this.mayStart() ? this.start() : sleep(realTimers, POLL_MS));
    }
  }

  /** Only an open changes the server. Otherwise old and new processes would take turns during a deployment. */
  async configure(client: Client, isOpening: boolean): Promise<void> {
    const words = Object.entries(this.given).flat();
    if (isOpening && words.length > 0)
      await Promise.all([client.command('CONFIG', 'SET', ...words), client.command('PUBLISH', CHANNEL, '')]);
    await Promise.all([client.command('SUBSCRIBE', CHANNEL), this.readSettings(client)]);
  }

  /** Makes the cache what a new one would be. */
  async reset(client: Client): Promise<void> {
    const settings = Object.entries({ ...settingsFor(DEFAULT_BYTES), 'value-compression': 'auto' }).flat();
    await client.pipeline([['FLUSHALL'], ['CONFIG', 'SET', ...settings], ['CONFIG', 'RESETSTAT']]);
  }

  async readSettings(client: Client): Promise<void> {
    const present = (await client.command(
      'CONFIG',
      'GET',
      'maxmemory',
      'value-compression',
      'tracking-table-max-keys',
    )) as Map<Buffer, Buffer>;
    this.settings = Object.fromEntries(Array.from(present, ([name, value]) => [String(name), String(value)]));
  }

  private get given(): Record<string, string> {
    const { compression, maxmemory } = this.options;
    return {
      ...(maxmemory !== undefined && settingsFor(maxmemory)),
      ...(compression !== undefined && { 'value-compression': compression ? 'yes' : 'no' }),
    };
  }

  private mayStart(): boolean {
    const marker = join(this.folder, 'starting');
    const sinceMs = statSync(marker, { throwIfNoEntry: false })?.mtimeMs;
    if (sinceMs !== undefined && Math.abs(realClock.wallMs() - sinceMs) < STARTER_MS_MAX) return false;
    try {
      writeFileSync(marker, '', { flag: sinceMs === undefined ? 'wx' : 'w' });
      return true;
    } catch {
      return false;
    }
  }

  /** The server gets nothing of the application's environment, which has secrets and options for Node. */
  private async start(): Promise<void> {
    const { folder, options, path } = this;
    const settings = { ...this.settings, dir: this.dataFolder, unixsocket: path };
    const flags = Object.entries(settings).flatMap(([name, value]) => [`--${name}`, value]);
    const env = {
      SLOTCACHE_LINGER_MS: String(options.lingerMs),
      SLOTCACHE_KEEPS_DATA: this.keepsData ? 'yes' : undefined,
      SLOTCACHE_TEST_PID: options.private ? String(options.test?.pid ?? process.pid) : undefined,
      ELECTRON_RUN_AS_NODE: '1',
      NODE_OPTIONS: loaderOptions(),
      LD_LIBRARY_PATH: process.env['LD_LIBRARY_PATH'],
    };
    // Most processes never need this module, which is slow to load.
    const { spawn } = createRequire(process.execPath)('node:child_process') as typeof import('node:child_process');
    try {
      if (options.name === null) mkdirSync(this.dataFolder, { recursive: true });
      else writeFileSync(join(folder, NAME_FILE), options.name);
      const child = spawn(process.execPath, [programPath(PROGRAM, 'a local server'), ...flags], {
        cwd: folder,
        env,
        stdio: 'ignore',
        detached: true,
      });
      const [code] = (await once(child, 'exit')) as [number | null];
      if (code === LOCKED_EXIT_CODE) this.noteLock();
      else if (code)
        throw new CacheError('CONNECT_FAILED', `the local server does not start: ${reasonIn(join(folder, 'log'))}`);
    } catch (error) {
      // A server that was just ending has removed the folder.
      if (existsSync(folder)) throw error;
    } finally {
      rmSync(join(folder, 'starting'), { force: true });
    }
  }

  private noteLock(): void {
    const nowMs = realClock.monotonicMs();
    if (nowMs - (this.lockedMs ??= nowMs) < LOCKED_MS_MAX) return;
    this.lockedMs = null;
    const cause =
      'a server has locked it, but does not answer at its socket. It may run on another machine that shares this folder';
    throw new CacheError(
      'FILE_FAILED',
      `cannot use ${this.folder}: ${cause}. Set SLOTCACHE_DIR to a folder of this machine, or give both a URL`,
    );
  }
}

/** Those of the application's NODE_OPTIONS that our programs need too. */
export function loaderOptions(): string | undefined {
  return process.env['NODE_OPTIONS']?.match(YARN_LOADERS)?.join(' ');
}

/** The server remembers each key that a process has read, also a missing one, outside of `maxmemory`. That takes about 175 bytes. */
function settingsFor(bytes: number): Record<string, string> {
  return { maxmemory: String(bytes), 'tracking-table-max-keys': String(Math.ceil(bytes / KIB)) };
}

/** @throws CacheError FILE_FAILED */
export function programPath(program: string, user: string): string {
  try {
    return realpathSync(packagePath(program));
  } catch (cause) {
    const remedy = 'keep slotcache out of your bundle, and deploy its whole package';
    throw new CacheError('FILE_FAILED', `${user} needs the file node_modules/slotcache/${program}: ${remedy}`, {
      cause,
    });
  }
}

/** The log tells of each start, so its last lines count. An error of Node stands above its stack. */
function reasonIn(log: string): string {
  if (!existsSync(log)) return `${packagePath(PROGRAM)} cannot be run. Deploy the whole package, with its dependencies`;
  const lines = readFileSync(log, 'utf8').trim().split('\n');
  return `${lines.findLast((line) => /^(\w*Error|\d+:\w )/.test(line)) ?? lines.at(-1)}; see ${log}`;
}
