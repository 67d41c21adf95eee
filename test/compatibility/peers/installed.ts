/**
 * The versions of Redis and Valkey that are installed for tests. SLOTCACHE_PEERS names a directory with a folder for each
 * one: `redis-7.4/bin/redis-server`, `valkey-9.1/bin/valkey-server`, and the `-cli` beside it.
 */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { RedisPeer, stopLater } from '../../nodes/server/replicas';

export class InstalledPeer {
  readonly cli: string;
  /** The version of Redis whose features it has, as far as the tests depend on them. */
  readonly level: number;
  readonly server: string;

  constructor(
    directory: string,
    readonly name: string,
  ) {
    const [product, version] = name.split('-');
    const number = Number.parseFloat(version);
    this.server = join(directory, name, 'bin', `${product}-server`);
    this.cli = join(directory, name, 'bin', `${product}-cli`);
    this.level = product === 'redis' ? number : number >= 9 ? 7.4 : 7.2;
  }

  /** Starts a server, which `stopAll` stops. */
  async start(settings: readonly string[] = [], directory?: string): Promise<RedisPeer> {
    const debug = this.level >= 7 ? ['--enable-debug-command', 'yes'] : [];
    return stopLater(await RedisPeer.start([...debug, ...settings], undefined, directory, this.server));
  }
}

export function installedPeers(): InstalledPeer[] {
  const directory = process.env['SLOTCACHE_PEERS'];
  return directory === undefined ? [] : readdirSync(directory).map((name) => new InstalledPeer(directory, name));
}
