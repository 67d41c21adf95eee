/**
 * A real redis-server in a temporary folder, optionally started with an RDB file, to see what it loads and what
 * it saves.
 */
import { copyFile, mkdtemp, readFile, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { READY } from '../../harness/child';
import { RedisProcess } from '../../harness/redis';
import { command, type StageSession } from '../transcripts/session';
import { openTcp } from '../transcripts/tcp-stage';

const HOST = '127.0.0.1';
const FILE = 'dump.rdb';

export class RedisOnFile {
  private constructor(
    private readonly server: RedisProcess,
    /** A session with the server, or null if it refused to start. */
    readonly session: StageSession | null,
    /** The log until the server was ready or ended. */
    readonly log: string,
  ) {}

  /** Starts a server on a copy of a file, given by path or content, or without a file if it is null. */
  static async start(file: string | Uint8Array | null): Promise<RedisOnFile> {
    const folder = await mkdtemp(join(tmpdir(), 'slotcache-redis-'));
    if (typeof file === 'string') await copyFile(file, join(folder, FILE));
    else if (file !== null) await writeFile(join(folder, FILE), file);
    const server = new RedisProcess(['--enable-debug-command', 'yes'], { directory: folder });
    const session = await server.says(READY).then(
      () => openTcp(HOST, server.port),
      () => null,
    );
    return new RedisOnFile(server, session, server.log);
  }

  /** Sends a command. Resolves with the reply as text. */
  say(...words: (string | Buffer)[]): Promise<string> {
    if (this.session === null) throw new Error(`redis-server did not start: ${this.log}`);
    return this.session.send(command(...words));
  }

  /** Lets the server save, and returns the file. */
  async save(): Promise<Buffer> {
    const reply = await this.say('SAVE');
    if (!reply.includes('OK')) throw new Error(reply);
    return readFile(join(this.server.directory, FILE));
  }

  async stop(): Promise<void> {
    await this.session?.close();
    await this.server.stop();
  }
}
