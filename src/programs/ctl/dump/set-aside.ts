/**
 * What `cachectl restore` does with data that were set aside and are no RDB file: the folder of a data node, and the commands of a `lost-*.aof`.
 */
import { cpSync, statSync } from 'node:fs';
import { freemem } from 'node:os';
import { basename, join } from 'node:path';
import { CacheError, MINUTE_MS, silentLog, within, type World } from '../../../base';
import { DataNode, serverSettings } from '../../../nodes/server';
import type { RestoreContext } from '../../../operations';
import { bytesText } from '../../../parts/documents';
import { STREAM_LIMITS } from '../../../parts/replication';
import { AofLoader } from '../../../storage';
import { EXIT, Failure } from '../failure';

const DATA_FILE = /^(dump\.rdb(\.\w+\.tail)?|appendonlydir)$/;
const SNAPSHOT = 'all.rdb';
const DATABASES_MAX = 65_536;
const BATCH_COMMANDS = 1000;
const ANSWER_MS_MAX = 5 * MINUTE_MS;
/** These would also hit all that was written since. */
const SWEEPING = ['FLUSHALL', 'FLUSHDB', 'SWAPDB'];

export function isFolder(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
}

export function hasLostWrites(path: string): boolean {
  return /^lost-.*\.aof$/.test(basename(path));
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

/**
 * Sends the commands once, because most of them must not run twice. Resolves with their number, and the errors of those that have failed.
 */
export async function replayLostWrites(
  { connect, world }: RestoreContext,
  path: string,
): Promise<{ commands: number; errors: string[] }> {
  for (const batch of batchesOf(world, path)) {
    const name = batch.map(([word]) => String(word).toUpperCase()).find((word) => SWEEPING.includes(word));
    if (name !== undefined)
      throw new Failure(
        EXIT.refused,
        `${path} has a ${name}, which would hit today's keys; nothing was restored. Replay it on an empty server, and restore a dump of that`,
      );
  }
  const result = { commands: 0, errors: [] as string[] };
  const client = await connect();
  try {
    for (const batch of batchesOf(world, path)) {
      const replies = await within(world.timers, ANSWER_MS_MAX, 'the cluster', client.pipeline(batch));
      for (const [i, reply] of replies.entries()) {
        const name = String(batch[i][0]).toUpperCase();
        const error = [reply].flat().find((each) => each instanceof Error);
        // The next writes would go to another database.
        if (name === 'SELECT' && error !== undefined) throw new CacheError('REPLY', error.message);
        if (error !== undefined) result.errors.push(`${name}: ${error.message}`);
        if (name !== 'SELECT') result.commands++;
      }
    }
    return result;
  } catch (error) {
    (error as Error).message += `\nThe first ${result.commands} commands have run, and some more may have.`;
    throw error;
  } finally {
    await client.close();
  }
}

/** A SELECT is the last command of its batch. @throws CacheError BAD_AOF before the first batch, if the file is damaged */
function* batchesOf({ files }: World, path: string): Iterable<Buffer[][]> {
  const batches: Buffer[][][] = [[]];
  const file = files.open(path);
  const options = { path, from: 0, mayBeCut: false, limits: STREAM_LIMITS };
  try {
    const loader = new AofLoader(file, options, ({ argc, buffer, ends, starts }) => {
      const words = Array.from({ length: argc }, (_, i) => Buffer.from(buffer.subarray(starts[i], ends[i])));
      const count = batches.at(-1)!.push(words);
      if (count >= BATCH_COMMANDS || String(words[0]).toUpperCase() === 'SELECT') batches.push([]);
    });
    while (!loader.step(() => batches.length > 1)) yield* batches.splice(0, batches.length - 1);
    yield* batches.filter(({ length }) => length > 0);
  } finally {
    file.close();
  }
}
