/**
 * The tenants and caches that a data node counts, in a file beside its data. With it, a tenant that has not connected since a
 * restart is still listed, and a cache still gives way. No data are lost with it: gateways and applications name theirs again.
 */
import { CacheError, readWhole, replaceFile } from '../../../base';
import type { DataNode } from '../data-node';
import { pathIn } from '../persistence/paths';
import type { Declaration } from './cache-quotas';

const FILE = 'slotcache-tenants';
/** Each further line has a prefix in hexadecimal digits. For a cache, the two numbers of its declaration follow. */
const HEAD = 'slotcache-tenants 1';
const LINE = /^((?:[\da-f]{2})+)(?: (\d+) (\d+))?$/;

type Host = Pick<DataNode, 'persistence' | 'settings' | 'world'>;

/** Returns prefixes with one character per byte. */
export function storedQuotas({ persistence, settings, world }: Host): { tenants: string[]; caches: Declaration[] } {
  const path = pathIn(settings.values['dir'], FILE);
  const stored: ReturnType<typeof storedQuotas> = { tenants: [], caches: [] };
  try {
    if (!persistence.directoryLock.isHeld || world.files.size(path) === null) return stored;
    const [first, ...lines] = readWhole(world.files, path).toString('latin1').split(/\r?\n/);
    for (const line of first === HEAD ? lines : []) {
      const [, digits, limit, namedAtMs]: (string | undefined)[] = LINE.exec(line) ?? [];
      if (digits === undefined) continue;
      const head = Buffer.from(digits, 'hex').toString('latin1');
      if (limit === undefined) stored.tenants.push(head);
      else stored.caches.push({ head, limit: Number(limit), namedAtMs: Number(namedAtMs) });
    }
  } catch (error) {
    if (!(error instanceof CacheError)) throw error;
    world.log('warning', `Tenants and caches are known only when they have connected: ${error.message}`);
  }
  return stored;
}

/** Returns false if it should be tried again. It does not wait for the disk. */
export function storeQuotas(
  { persistence, settings, world }: Host,
  tenants: Iterable<string>,
  caches: readonly Declaration[],
): boolean {
  if (!persistence.directoryLock.isHeld) return false;
  const hex = (prefix: string): string => Buffer.from(prefix, 'latin1').toString('hex');
  const ofCaches = caches.map(({ head, limit, namedAtMs }) => `${hex(head)} ${limit} ${namedAtMs}`);
  const lines = [HEAD, ...Array.from(tenants, hex), ...ofCaches];
  try {
    replaceFile(world.files, pathIn(settings.values['dir'], FILE), `${lines.join('\n')}\n`, { syncs: false });
    return true;
  } catch (error) {
    if (!(error instanceof CacheError)) throw error;
    return false;
  }
}
