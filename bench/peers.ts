/**
 * The newest Redis and the newest Valkey that are installed.
 *
 * SLOTCACHE_PEERS names a directory with a folder for each version, as for the tests:
 * `redis-8.8.0/bin/redis-server`, `valkey-9.1.0/bin/valkey-server`. A peer that is not there is still returned as a
 * program. Its start fails, so the bench prints the remedy and the report says that the peer is missing.
 */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Program } from './processes';
import { REDIS_SERVER } from './programs';

export function newestPeers(): Program[] {
  return [newest('Redis'), newest('Valkey')];
}

function newest(name: string): Program {
  const product = name.toLowerCase();
  const directory = process.env['SLOTCACHE_PEERS'] ?? '';
  const folder = (existsSync(directory) ? readdirSync(directory) : [])
    .filter((each) => new RegExp(`^${product}-[0-9.]+$`).test(each))
    .sort((a, b) => a.localeCompare(b, 'en', { numeric: true }))
    .at(-1);
  const path = join(folder ?? `${product}-VERSION`, 'bin', `${product}-server`);
  return {
    ...REDIS_SERVER,
    name,
    command: join(directory, path),
    remedy: `set SLOTCACHE_PEERS to a directory that has ${path}`,
  };
}
