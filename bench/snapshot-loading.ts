/**
 * How long servers take to load the same RDB file. The time is taken from their logs: Redis logs "DB loaded
 * from disk: 9.123 seconds", and so does cache-server. Nothing else runs meanwhile, and the file is in the page
 * cache for all.
 */
import { linkSync, mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { until } from '../test/harness/until';
import { expectReply } from './gauge';
import { type Program, scratchDirectory, type ServerProcess } from './processes';
import { inDirectory, startIfPossible } from './programs';

export const RDB_NAME = 'dump.rdb';

const LOAD_MS_MAX = 180_000;
const LOADED = /DB loaded from disk: ([0-9.]+) seconds/;

/** Returns the seconds, or null if the program cannot be started. @throws BenchError if it does not load all `keys` */
export async function secondsToLoad(program: Program, file: string, keys: number): Promise<number | null> {
  const directory = mkdtempSync(join(scratchDirectory(), 'load-'));
  linkSync(file, join(directory, RDB_NAME));
  const server = await startIfPossible(inDirectory(program, directory));
  if (server === null) return null;
  try {
    const seconds = await untilLoaded(server);
    await expectReply(server, 'DBSIZE', `:${keys}`);
    return seconds;
  } finally {
    await server.stop();
  }
}

async function untilLoaded(server: ServerProcess): Promise<number> {
  return Number(
    await until(`${server.name} loads ${RDB_NAME}`, () => LOADED.exec(server.lastOutput())?.[1], LOAD_MS_MAX),
  );
}
