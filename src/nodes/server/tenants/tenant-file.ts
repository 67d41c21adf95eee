/**
 * The prefixes that a data node counts, in a file beside its data. With it, a tenant that has not connected since a restart
 * is still listed. The file has no limits, and nothing is lost with it: gateways name each tenant that they serve.
 */
import { CacheError, readWhole, replaceFile } from '../../../base';
import type { DataNode } from '../data-node';
import { pathIn } from '../persistence/paths';

const FILE = 'slotcache-tenants';
/** Each further line is a prefix in hexadecimal digits. */
const HEAD = 'slotcache-tenants 1';
const PREFIX = /^(?:[\da-f]{2})+$/;

type Host = Pick<DataNode, 'persistence' | 'settings' | 'world'>;

/** Returns prefixes with one character per byte. */
export function storedTenants({ persistence, settings, world }: Host): string[] {
  const path = pathIn(settings.values['dir'], FILE);
  try {
    if (!persistence.directoryLock.isHeld || world.files.size(path) === null) return [];
    const [head, ...lines] = readWhole(world.files, path).toString('latin1').split(/\r?\n/);
    const valid = head === HEAD ? lines.filter((line) => PREFIX.test(line)) : [];
    return valid.map((line) => Buffer.from(line, 'hex').toString('latin1'));
  } catch (error) {
    if (!(error instanceof CacheError)) throw error;
    world.log('warning', `Tenants are listed only when they have connected: ${error.message}`);
    return [];
  }
}

/** Returns false if it should be tried again. It does not wait for the disk. */
export function storeTenants({ persistence, settings, world }: Host, prefixes: Iterable<string>): boolean {
  if (!persistence.directoryLock.isHeld) return false;
  const lines = [HEAD, ...Array.from(prefixes, (prefix) => Buffer.from(prefix, 'latin1').toString('hex'))];
  try {
    replaceFile(world.files, pathIn(settings.values['dir'], FILE), `${lines.join('\n')}\n`, { syncs: false });
    return true;
  } catch (error) {
    if (!(error instanceof CacheError)) throw error;
    return false;
  }
}
