/**
 * What `slotcache backups restore` does with the folder of a data node.
 */
import { cpSync, statSync } from 'node:fs';
import { freemem } from 'node:os';
import { join } from 'node:path';
import { CacheError, silentLog, type World } from '../../../base';
import { DataNode, serverSettings } from '../../../nodes/server';
import { bytesText } from '../../../parts/documents';
import { EXIT, Failure } from '../failure';

const DATA_FILE = /^(dump\.rdb(\.\w+\.tail)?|appendonlydir)$/;
const SNAPSHOT = 'all.rdb';
const DATABASES_MAX = 65_536;

export function isFolder(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
}

/** Loads a copy of a node's files as the node would, and returns the path of an RDB file with the result. */
export async function snapshotOfFolder(
  world: World,
  folder: string,
  scratch: string,
  isForced: boolean,
): Promise<string> {
  const names = world.files.list(folder).filter((name) => DATA_FILE.test(name));
  if (names.length === 0)
    throw new Failure(EXIT.usage, `${folder} has neither dump.rdb nor appendonlydir; nothing was restored`);
  // A start repairs and renames files, so it must not get the only copy.
  for (const name of names)
    cpSync(join(folder, name), join(scratch, name), { recursive: true, preserveTimestamps: true });
  const settings = serverSettings();
  // With appendonly, the contents of the files decide which are newer. Their times do not outlast each copy.
  const appendonly = names.includes('appendonlydir');
  settings.assign({ dir: scratch, port: 0, save: '', appendonly, databases: DATABASES_MAX });
  const node = new DataNode({ ...world, log: silentLog }, settings);
  const freeBytes = freemem();
  let isTooLarge = false;
  const cancel = world.timers.every(100, () => {
    isTooLarge ||= !isForced && node.memory.usedBytes() > freeBytes / 2;
    if (isTooLarge) void node.stop();
  });
  try {
    await node.start();
    const failure = node.persistence.saveCopy(SNAPSHOT);
    if (failure !== null) throw new CacheError('FILE_FAILED', `${scratch}: ${failure}; set TMPDIR`);
    return join(scratch, SNAPSHOT);
  } catch (error) {
    const lack = `its data need over half of the free memory (${bytesText(freeBytes)}). Use another machine, or give --force`;
    throw new Failure(EXIT.refused, `${folder}: ${isTooLarge ? lack : (error as Error).message}; nothing was restored`);
  } finally {
    cancel();
    await node.stop();
    node.keyspace.flushAll();
  }
}
