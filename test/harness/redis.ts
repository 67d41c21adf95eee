/**
 * RedisProcess: a redis-server, a valkey-server or a Sentinel, on a free port and without persistence.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Child, READY } from './child';
import { freePort } from './ports';

interface Options {
  readonly program?: string;
  readonly port?: number | undefined;
  /** By default it gets a new one. */
  readonly directory?: string | undefined;
}

const newDirectory = (): string => mkdtempSync(join(tmpdir(), 'slotcache-redis-'));

export class RedisProcess extends Child {
  readonly port: number;
  readonly directory: string;

  constructor(
    args: readonly string[],
    { program = 'redis-server', port = freePort(), directory = newDirectory() }: Options = {},
  ) {
    const place = ['--port', String(port), '--bind', '127.0.0.1', '--dir', directory];
    const all = args.includes('--sentinel') ? [...args, ...place] : [...place, '--save', '', ...args];
    // SORT ALPHA depends on the locale.
    super([program, ...all], { env: { ...process.env, LC_ALL: 'C' } });
    this.port = port;
    this.directory = directory;
  }

  /** Resolves when it accepts connections. Rejects with its log if it ends instead. */
  static async start(args: readonly string[] = [], options?: Options): Promise<RedisProcess> {
    const server = new RedisProcess(args, options);
    await server.says(READY);
    return server;
  }

  /** @param lines its configuration, with a master to monitor */
  static async sentinel(lines: readonly string[], options?: Options): Promise<RedisProcess> {
    const directory = newDirectory();
    const file = join(directory, 'sentinel.conf');
    writeFileSync(file, `${lines.join('\n')}\n`);
    const sentinel = new RedisProcess([file, '--sentinel'], { ...options, directory });
    await sentinel.says(/\+monitor/);
    return sentinel;
  }

  /** Also removes its directory. */
  async stop(): Promise<void> {
    await this.end();
    rmSync(this.directory, { recursive: true, force: true });
  }
}
