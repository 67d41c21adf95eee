/**
 * `maxmemory auto`: how much data fit into the memory that the process may use.
 *
 * The data with their gaps, an empty process and some buffers must fit below the size from which memory is tight. The node
 * keeps to the limit with any `maxmemory` (memory/node-memory.ts), but with this one it seldom has to act.
 *
 * A node replaces `auto` by a number at once, so that all other code, INFO and CONFIG GET see bytes.
 */
import { totalmem } from 'node:os';
import {
  AUTO_BYTES_MAX,
  CacheError,
  dataBytesIn,
  formatMemory,
  limitFor,
  memoryLimitBytes,
  MIB,
  type Log,
} from '../../../base';
import { AUTO_MEMORY } from '../../../parts/settings';
import type { ServerSettings } from '.';

/** The share of the limit for the changes that wait for a replica. */
export const REPLICAS_SHARE = 1 / 8;
const REPLICAS_BYTES_MAX = 256 * MIB;
const DATA_BYTES_MIN = 12 * MIB;

type Values = ServerSettings['values'];

/**
 * Replaces `auto` by a number, now and whenever a client sets it or changes `memory-limit`. Returns a function that does it again.
 * @param roomOfReplicas returns how much data the replicas of a node with this limit can hold
 * @throws CacheError BAD_SETTING if the limit leaves no room for data
 */
export function bindAutoMemory(
  settings: ServerSettings,
  log: Log,
  roomOfReplicas = (_limitBytes: number, _values: Values): number => Infinity,
): () => void {
  const plan = (values: Values): string | (() => void) => {
    const isUnchanged = values.maxmemory === settings.values.maxmemory;
    const followsLimit =
      isUnchanged &&
      settings.given('maxmemory') === AUTO_MEMORY &&
      values['memory-limit'] !== settings.values['memory-limit'];
    if (values.maxmemory !== AUTO_MEMORY && !followsLimit) return () => undefined;
    const known = limitOf(values);
    const limitBytes = known ?? totalmem() / 2;
    const bytes = Math.min(AUTO_BYTES_MAX, dataBytesIn(limitBytes, values));
    if (bytes < DATA_BYTES_MIN) {
      return `maxmemory auto finds no room for data in ${shown(limitBytes)}: raise the memory limit to ${shown(limitFor(DATA_BYTES_MIN, values))} or more`;
    }
    return () => {
      // The same command may have fixed `maxmemory` at the number that it had.
      if (settings.given('maxmemory') !== AUTO_MEMORY) return;
      const sharedBytes = Math.min(bytes, roomOfReplicas(limitBytes, values));
      settings.derive('maxmemory', sharedBytes);
      limitReplicas(settings, limitBytes);
      if (known === null)
        log('warning', 'This process has no memory limit, so maxmemory auto uses half of the machine');
      const later = sharedBytes < bytes ? `. It becomes ${shown(bytes)} when all replicas are upgraded` : '';
      log('notice', `maxmemory is ${shown(sharedBytes)}, for a memory limit of ${shown(limitBytes)}${later}`);
    };
  };
  const apply = plan(settings.values);
  if (typeof apply === 'string') throw new CacheError('BAD_SETTING', apply);
  apply();
  settings.judgeTogether(['maxmemory', 'memory-limit'], plan);
  settings.guard('memory-limit', (bytes) =>
    bytes === 0 && settings.values['memory-limit'] !== 0 ? 'removing the limit needs a restart' : null,
  );
  return () => {
    const again = plan({ ...settings.values, maxmemory: AUTO_MEMORY });
    if (typeof again !== 'string') again();
  };
}

/** Logs a warning if `maxmemory` does not fit into the limit of the process, now and after each change. */
export function warnOfMemoryLimit(settings: ServerSettings, log: Log): void {
  const { values } = settings;
  const check = (): void => {
    const limitBytes = limitOf(values);
    if (limitBytes === null || values.maxmemory <= dataBytesIn(limitBytes, values)) return;
    log(
      'warning',
      `maxmemory ${shown(values.maxmemory)} does not fit into the memory limit of ${shown(limitBytes)}, so the node may evict ` +
        `keys or refuse writes earlier. Use maxmemory auto, or raise the limit to ${shown(limitFor(values.maxmemory, values))}`,
    );
  };
  check();
  for (const name of ['maxmemory', 'memory-limit', 'repl-backlog-size', 'repl-diskless-load'] as const)
    settings.onChange(name, check);
}

/** How much data a node has room for. `processBytes` is the limit of its process, or Infinity. */
export function dataLimitBytes(values: Values, processBytes: number): number {
  if (processBytes === Infinity) return values.maxmemory || Math.min(AUTO_BYTES_MAX, totalmem() / 2);
  return Math.min(values.maxmemory || AUTO_BYTES_MAX, Math.max(DATA_BYTES_MIN, dataBytesIn(processBytes, values)));
}

function limitOf(values: Values): number | null {
  return values['memory-limit'] || memoryLimitBytes();
}

function replicaBytesIn(limitBytes: number): number {
  return Math.min(REPLICAS_BYTES_MAX, Math.floor(limitBytes * REPLICAS_SHARE));
}

/** Whether the user has chosen the hard output limit of replicas. Such a limit is never changed or exceeded. */
export function hasOwnReplicaLimit(settings: ServerSettings): boolean {
  const name = 'client-output-buffer-limit';
  return settings.given(name).replica.hardBytes !== settings.table[name].initial.replica.hardBytes;
}

function limitReplicas(settings: ServerSettings, limitBytes: number): void {
  if (hasOwnReplicaLimit(settings)) return;
  const name = 'client-output-buffer-limit';
  const given = settings.given(name);
  settings.derive(name, { ...given, replica: { ...given.replica, hardBytes: replicaBytesIn(limitBytes) } });
}

function shown(bytes: number): string {
  return formatMemory(Math.ceil(bytes / MIB) * MIB);
}
