/**
 * OracleStage: a real redis-server, whose replies are the expected ones for all other stages.
 *
 * Each stage starts its own server on a random port, in a temporary folder, without persistence, and removes
 * both at the end. If the machine has no `redis-server`, `skipped` says so.
 */
import { spawnSync } from 'node:child_process';
import type { CommandSpec } from '../../../src/commands';
import { RedisProcess } from '../../harness/redis';
import { isAtLeast } from '../transcripts/play';
import { TcpStage } from '../transcripts/tcp-stage';
import type { StageSession } from '../transcripts/session';

const HOST = '127.0.0.1';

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
  private server: Promise<RedisProcess> | null = null;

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
    const { path: program, settings } = this.program;
    this.server ??= RedisProcess.start(['--enable-debug-command', 'yes', ...settings], { program });
    this.port = (await this.server).port;
    return super.open();
  }

  override async close(): Promise<void> {
    const server = await this.server;
    this.server = null;
    await server?.stop();
  }
}

function findVersion(): string | null {
  const { stdout } = spawnSync('redis-server', ['--version'], { encoding: 'utf8' });
  return /v=(\d+\.\d+\.\d+)/.exec(stdout ?? '')?.[1] ?? null;
}
