/**
 * OracleStage: a real redis-server, whose replies are the expected ones for all other stages.
 *
 * Each stage starts its own server on a random port, in a temporary folder, without persistence, and removes
 * both at the end. If the machine has no `redis-server`, `skipped` says so.
 */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { CommandSpec } from '../../../src/commands';
import { isAtLeast } from '../transcripts/play';
import { TcpStage } from '../transcripts/tcp-stage';
import type { StageSession } from '../transcripts/session';
import { randomPort } from '../../ports';

const HOST = '127.0.0.1';
const START_ATTEMPTS_MAX = 5;

/**
 * The seed of random comparisons. It is the same in every run of the tests, unless SEED sets another one. `npm
 * run fuzz` searches with other seeds.
 */
export const SEED = Number(process.env.SEED ?? 20_261_122);

/** The version of the redis-server on the PATH, or null if there is none. */
export const oracleVersion: string | null = findVersion();

/** The setting with which a data node computes the digests of that server. Versions differ in how they spell scores. */
export const AS_ORACLE = { 'redis-version': oracleVersion ?? '7.2.5' };

/** Whether the redis-server on the PATH has this command: it is not one of ours, and not one of a newer Redis. */
export function isKnownToOracle({ isInRedis, declaration }: CommandSpec): boolean {
  return isInRedis && oracleVersion !== null && isAtLeast(oracleVersion, declaration.since);
}

export interface OracleProgram {
  readonly path: string;
  readonly version: string;
  readonly settings: readonly string[];
  /** Why it cannot run on this machine, or null if it can. */
  readonly missing: string | null;
}

const ON_PATH: OracleProgram = {
  path: 'redis-server',
  version: oracleVersion ?? '',
  settings: [],
  missing: oracleVersion === null ? 'no redis-server on the PATH' : null,
};

export class OracleStage extends TcpStage {
  override readonly skipped: string | null;
  readonly redisVersion: string;
  private starting: Promise<void> | null = null;
  private server: ChildProcess | null = null;
  private folder = '';
  private readonly killServer = (): void => void this.server?.kill('SIGKILL');

  constructor(
    protocol: 2 | 3,
    name = `oracle RESP${protocol}`,
    private readonly program = ON_PATH,
  ) {
    super(name, HOST, 0, protocol);
    this.skipped = program.missing;
    this.redisVersion = program.version;
  }

  override async open(): Promise<StageSession> {
    this.starting ??= this.start();
    await this.starting;
    return super.open();
  }

  override async close(): Promise<void> {
    if (this.starting === null) return;
    await this.starting;
    const server = this.server;
    this.starting = null;
    this.server = null;
    process.off('exit', this.killServer);
    if (server !== null && server.exitCode === null) {
      const exit = new Promise((resolve) => server.once('exit', resolve));
      server.kill('SIGKILL');
      await exit;
    }
    await rm(this.folder, { recursive: true, force: true });
  }

  private async start(): Promise<void> {
    this.folder = await mkdtemp(join(tmpdir(), 'slotcache-oracle-'));
    process.on('exit', this.killServer);
    for (let attempt = 1; attempt <= START_ATTEMPTS_MAX; attempt++) {
      this.port = randomPort();
      if (await this.startOn(this.port)) return;
    }
    throw new Error(`redis-server did not start on any of ${START_ATTEMPTS_MAX} ports`);
  }

  /** Starts a server. Resolves with false if the port is in use. */
  private startOn(port: number): Promise<boolean> {
    const settings = `--port ${port} --bind ${HOST} --dir ${this.folder} --appendonly no --enable-debug-command yes`;
    const server = spawn(this.program.path, [...settings.split(' '), '--save', '', ...this.program.settings], {
      // SORT ALPHA of Redis depends on the locale.
      env: { ...process.env, LC_ALL: 'C' },
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    this.server = server;
    return new Promise((resolve, reject) => {
      let log = '';
      server.stdout.setEncoding('utf8').on('data', (text: string) => {
        log += text;
        if (log.includes('Ready to accept connections')) resolve(true);
      });
      server.once('error', reject);
      server.once('exit', () => resolve(false));
    });
  }
}

function findVersion(): string | null {
  const { stdout } = spawnSync('redis-server', ['--version'], { encoding: 'utf8' });
  return /v=(\d+\.\d+\.\d+)/.exec(stdout ?? '')?.[1] ?? null;
}
