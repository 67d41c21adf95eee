/**
 * LocalServer: finds or starts the cache-server of one user, project and name (programs/daemon/shared-cache.ts).
 *
 * Its socket is in a folder that only this user may enter, which is checked before each connection. The server locks that
 * folder, so there are never two. The file `starting` only spares the racing processes from each starting one that would lose.
 *
 * The server of `openRedis` keeps its data in that folder, which is therefore in the user's home. Its socket is there too, so
 * whoever sees the data also finds their server, even with a /tmp of its own.
 */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import {
  accessSync,
  constants,
  existsSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { homedir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { CacheError, demand, KIB, MIB, packagePath, realClock, realTimers, sleep } from '../base';
import type { Client } from '../net';
import type { Server } from '../parts/external/connect';
import type { Checked, placeOf } from './options';

const PROGRAM = 'dist/bin/cache/server.js';
const DEFAULT_BYTES = 256 * MIB;
/**
 * A private one has the file too, so that its data outlast a kill within a test. Nobody watches the disk of a local server, so
 * it keeps no replaced files, which would add up to all writes of a day.
 */
const REDIS_SETTINGS = { appendonly: 'yes', 'history-keep': '0', maxmemory: 'auto', 'maxmemory-policy': 'noeviction' };
const SOCKET_PATH_BYTES_MAX = 103;
/** A message there says that the settings have changed. */
const CHANNEL = 'settings';
/** Under Yarn's Plug'n'Play, no program finds its dependencies without these options. A path with a space has quotes. */
const YARN_LOADERS = /--[\w-]+[ =]("[^"]*\.pnp\.[^"]*"|[^\s"]*\.pnp\.\S+)/g;
const POLL_MS = 20;
/** After this time, the process that has begun to start the server may have died. */
const STARTER_MS_MAX = 4000;
const START_MS_MAX = 30_000;

interface LocalOptions extends Partial<Pick<Checked, 'compression' | 'maxmemory'>>, ReturnType<typeof placeOf> {
  /** The name of a cache, or null for the server of `openRedis`. */
  readonly name: string | null;
}

export class LocalServer {
  readonly path: string;
  readonly server: Server;
  private readonly folder: string;
  /** A server that writes files locks their folder a second time, so that must be another one. */
  private readonly dataFolder: string;
  /** A server that replaces a lost one gets what that one had. */
  private settings: Record<string, string>;

  /** @throws CacheError BAD_SETTING */
  constructor(private readonly options: LocalOptions) {
    demand(
      process.platform !== 'win32',
      'Windows has no local server, so give a url; npx cache-server starts a server',
    );
    const { name, project } = options;
    const parent = process.env['SLOTCACHE_DIR'] || (this.keepsData ? stateFolder() : temporaryFolder());
    const label = name ?? `redis-${project!.replaceAll(/\W/g, '_')}`;
    // No cache has an empty name.
    const hash = createHash('sha256')
      .update(`${name ?? ''} ${project}`)
      .digest('hex');
    this.folder = resolve(parent, `slotcache-${process.geteuid!()}`, `${label.slice(0, 16)}-${hash.slice(0, 16)}`);
    this.dataFolder = name === null ? join(this.folder, 'data') : this.folder;
    this.path = join(this.folder, 'socket');
    this.server = { address: { path: this.path }, database: 0, user: '', password: '', usesTls: false };
    this.settings = name === null ? REDIS_SETTINGS : { ...settingsFor(DEFAULT_BYTES), ...this.given };
    demand(
      Buffer.byteLength(this.path) <= SOCKET_PATH_BYTES_MAX,
      `${this.path} is too long for a socket. Set SLOTCACHE_DIR to a folder with a shorter path`,
    );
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
      this.makeFolder();
      try {
        return await connect();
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

  private makeFolder(): void {
    const root = dirname(this.folder);
    try {
      mkdirSync(root, { recursive: true, mode: 0o700 });
      const status = lstatSync(root);
      if (!status.isDirectory() || status.uid !== process.geteuid!() || (status.mode & 0o077) !== 0)
        throw new Error('it is not a folder that only this user can enter');
      mkdirSync(this.dataFolder, { recursive: true });
      accessSync(this.folder, constants.W_OK);
    } catch (cause) {
      const message = `cannot use ${root}: ${(cause as Error).message}. Set SLOTCACHE_DIR to a folder of your own`;
      throw new CacheError('FILE_FAILED', message, { cause });
    }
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
      ELECTRON_RUN_AS_NODE: '1',
      NODE_OPTIONS: process.env['NODE_OPTIONS']?.match(YARN_LOADERS)?.join(' '),
      LD_LIBRARY_PATH: process.env['LD_LIBRARY_PATH'],
    };
    // Most processes never need this module, which is slow to load.
    const { spawn } = createRequire(process.execPath)('node:child_process') as typeof import('node:child_process');
    try {
      const child = spawn(process.execPath, [programPath(), ...flags], {
        cwd: folder,
        env,
        stdio: 'ignore',
        detached: true,
      });
      const [code] = (await once(child, 'exit')) as [number | null];
      if (code)
        throw new CacheError('CONNECT_FAILED', `the local server does not start: ${reasonIn(join(folder, 'log'))}`);
    } catch (error) {
      // A server that was just ending has removed the folder.
      if (existsSync(folder)) throw error;
    } finally {
      rmSync(join(folder, 'starting'), { force: true });
    }
  }
}

/** XDG_STATE_HOME often differs between a service and a shell, which would then have different data. */
function stateFolder(): string {
  try {
    return join(homedir(), '.local/state');
  } catch (cause) {
    throw new CacheError('FILE_FAILED', 'this user has no home. Set SLOTCACHE_DIR to a folder for the data', { cause });
  }
}

/** TMPDIR is ignored for the same reason. A container with a read-only root still has /dev/shm. */
function temporaryFolder(): string {
  try {
    accessSync('/tmp', constants.W_OK);
    return '/tmp';
  } catch {
    return existsSync('/dev/shm') ? '/dev/shm' : '/tmp';
  }
}

/** The server remembers each key that a process has read, also a missing one, outside of `maxmemory`. That takes about 175 bytes. */
function settingsFor(bytes: number): Record<string, string> {
  return { maxmemory: String(bytes), 'tracking-table-max-keys': String(Math.ceil(bytes / KIB)) };
}

function programPath(): string {
  try {
    return realpathSync(packagePath(PROGRAM));
  } catch (cause) {
    const remedy = 'keep slotcache out of your bundle, and deploy its whole package';
    throw new CacheError('FILE_FAILED', `a local server needs the file node_modules/slotcache/${PROGRAM}: ${remedy}`, {
      cause,
    });
  }
}

/** The log tells of each start, so its last lines count. An error of Node stands above its stack. */
function reasonIn(log: string): string {
  if (!existsSync(log)) return `${programPath()} cannot be run. Deploy the whole package, with its dependencies`;
  const lines = readFileSync(log, 'utf8').trim().split('\n');
  return `${lines.findLast((line) => /^(\w*Error|\d+:\w )/.test(line)) ?? lines.at(-1)}; see ${log}`;
}
