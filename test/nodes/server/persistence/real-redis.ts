/**
 * A real redis-server in a directory of ours: it loads files that we wrote, and writes files for us to load.
 */
import { onTestFinished } from 'vitest';
import { connectTo } from '../../../harness/daemon';
import { RedisProcess } from '../../../harness/redis';

export async function startRedisIn(directory: string, ...args: string[]) {
  const server = await RedisProcess.start(['--enable-debug-command', 'yes', ...args], { directory });
  onTestFinished(() => server.end());
  const client = await connectTo(server.port);
  return {
    client,
    say: (line: string) => client.command(...line.split(' ')),
    /** Ends the server after it has written its append-only file. */
    stop: () => client.command('SHUTDOWN', 'NOSAVE').catch(() => server.ended),
  };
}
