/**
 * Turns a base and its commands into keyspaces with the keys that are wanted. A data node without a port replays one part
 * at a time (partition.ts), so the memory does not depend on the size of the data.
 */
import { join } from 'node:path';
import { Bytes, globMatch, MIB, nextTurn, silentLog, sum, type Files } from '../../base';
import { DataNode, Loading, serverSettings } from '../../nodes/server';
import { bytesText } from '../../parts/documents';
import { forEachKey, RdbLoader, type Keyspace } from '../../storage';
import { StandardKeyspace } from '../../values';
import { DATABASES_MAX } from '../backup/load-rdb';
import type { OperationContext } from '../context';
import { Problem } from '../problem';
import { hashOf, isRdb, partition, PARTS_AT_ONCE } from './partition';
import type { Scratch } from './scratch';
import type { Log } from './timeline';

export interface Source {
  /** Where the data come from, for messages. */
  readonly name: string;
  readonly base: string;
  readonly logs: readonly Log[];
  /** Whether this copy of a key counts; null if all do. */
  readonly owns: ((database: number, key: Bytes) => boolean) | null;
}

export interface Rebuilt {
  readonly keyspace: Keyspace;
  /** Only the first part has the function libraries. */
  readonly libraries: readonly Uint8Array[];
  /** Writes an RDB file, which lasts as long as the keyspace, and returns its path. With a pattern, it has no libraries. */
  readonly save: () => string;
}

export interface RebuildOptions extends Scratch {
  /** A pattern as for SCAN; null for all keys. */
  readonly pattern: string | null;
  /** Only files that are kept are worth that time. */
  readonly compresses?: boolean;
}

const PART_BYTES_MIN = 8 * MIB;
const PART_BYTES_MAX = 192 * MIB;
/** Values are compressed in an RDB file, and take more in memory. */
const EXPANSION = 3;
const STEP_BYTES = 4 * MIB;

export function isAll({ pattern }: RebuildOptions): boolean {
  return pattern === null || pattern === '*';
}

/** Yields at least one part. Each lasts until the next is asked for. */
export async function* rebuild(
  context: OperationContext,
  source: Source,
  options: RebuildOptions,
): AsyncIterable<Rebuilt> {
  const { compresses = false, folder, freeBytes, pattern } = options;
  const { files, random } = context.world;
  const partBytes = Math.max(PART_BYTES_MIN, Math.min(PART_BYTES_MAX, freeBytes / 8));
  const countOfAll = Math.ceil((1 + memoryOf(context, source)) / partBytes);
  // A pattern usually matches few keys, so one part is tried first.
  let count = isAll(options) ? countOfAll : 1;
  const glob = isAll(options) ? null : Buffer.from(pattern!);
  const partOf = (key: Bytes, hash: number): number =>
    glob === null || globMatch(glob, 0, glob.length, key.buffer, key.start, key.end, false) ? hash % count : -1;
  const prefix = random.identifier();
  for (let first = 0; first < count; first += PARTS_AT_ONCE) {
    const length = Math.min(PARTS_AT_ONCE, count - first);
    const paths = Array.from({ length }, (_, i) => join(folder, `${prefix}-${first + i}.aof`));
    const ownMask = (key: Bytes, hash: number): number => {
      const bit = partOf(key, hash) - first;
      return bit >= 0 && bit < length ? 1 << bit : 0;
    };
    const hasKeys = await runSteps(context, partition(files, source, paths, ownMask));
    const needed = count > 1 ? count : Math.min(countOfAll, Math.ceil((EXPANSION * files.size(paths[0])!) / partBytes));
    if (needed > count) {
      [count, first] = [needed, -PARTS_AT_ONCE];
      continue;
    }
    for (const [i, path] of paths.entries()) {
      const part = first + i;
      context.report(`replaying ${source.name}: ${Math.floor((100 * part) / count)} %`);
      const settings = serverSettings();
      settings.assign({ dir: folder, port: 0, save: '', databases: DATABASES_MAX, rdbcompression: compresses });
      const copy = `${prefix}-${part}.rdb`;
      const node = new DataNode({ ...context.world, log: silentLog }, settings);
      try {
        if (!hasKeys[i] && part > 0) continue;
        await runSteps(context, replay(node, path, Math.max(PART_BYTES_MAX / 2, freeBytes / 2)));
        keepOnly(node, (database, key) => partOf(key, hashOf(key)) === part && source.owns?.(database, key) !== false);
        if (pattern !== null || part > 0) node.persistence.functions = [];
        const save = (): string => {
          const failure = node.persistence.saveCopy(copy);
          if (failure !== null) throw new Problem('refused', `${folder}: ${failure}; set TMPDIR`);
          return join(folder, copy);
        };
        files.remove(path);
        yield { keyspace: node.keyspace, libraries: node.persistence.functions, save };
      } finally {
        await node.stop();
        node.keyspace.flushAll();
        for (const each of [path, join(folder, copy)]) files.remove(each);
      }
    }
  }
}

/** An estimate of the memory that all keys take at their peak. */
function memoryOf({ world }: OperationContext, { base, logs }: Source): number {
  const file = world.files.open(base);
  const keyspace = new StandardKeyspace({ databases: DATABASES_MAX, random: world.random });
  try {
    const loader = new RdbLoader(keyspace, file, { keepsExpired: true, isTrial: true, skipsUnknownKeys: true });
    if (isRdb(file)) loader.step(() => true);
    return (Number(loader.aux.get('used-mem')) || EXPANSION * file.size) + sum(logs, ({ from, end }) => end - from);
  } finally {
    keyspace.flushAll();
    file.close();
  }
}

function* replay(node: DataNode, path: string, bytesMax: number): Generator<void, void> {
  const loading = Loading.ofParts(node, [{ path, kind: 'base', isRdb: beginsAsRdb(node.world.files, path) }]);
  try {
    for (let end = STEP_BYTES; !loading.step(() => loading.loadedBytes >= end); end += STEP_BYTES) {
      if (node.keyspace.arena.usedBytes > bytesMax)
        throw new Problem(
          'refused',
          `some keys that depend on each other need over ${bytesText(bytesMax)}; run this on a machine with more free memory`,
        );
      yield;
    }
  } finally {
    loading.close();
  }
}

function beginsAsRdb(files: Files, path: string): boolean {
  const file = files.open(path);
  try {
    return isRdb(file);
  } finally {
    file.close();
  }
}

/** The visit also deletes the keys that have expired by now. */
function keepOnly({ clock, keyspace }: DataNode, isWanted: (database: number, key: Bytes) => boolean): void {
  const key = new Bytes();
  keyspace.setTime(clock.wallMs());
  for (const database of keyspace.usedDatabases()) {
    forEachKey(database, (record) => {
      if (!isWanted(database.index, keyspace.records.key(record, key))) database.evict(record);
    });
  }
}

async function runSteps<Result>({ signal, world }: OperationContext, steps: Generator<void, Result>): Promise<Result> {
  try {
    for (;;) {
      const step = steps.next();
      if (step.done === true) return step.value;
      await nextTurn(world.timers);
      signal.throwIfAborted();
    }
  } finally {
    steps.return(undefined as Result);
  }
}
