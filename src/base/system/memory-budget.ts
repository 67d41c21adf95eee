/**
 * The budget of memory: what each part of a machine and of a data node needs. The data get the rest. Machines, `maxmemory auto`
 * and the platform all ask here, and the chart's _sizes.tpl repeats `dataBytesIn`. These are pure functions.
 *
 *   a machine     its system, an undo, the daemons, and a tenth that stays free
 *   the daemons   the control plane, the proxy, and the limits of the data nodes
 *   a data node   its process, its buffers, the data with their gaps, and three margins (memory-account.ts)
 *
 * A node enters its margins only in an emergency, and the free tenth of a machine is there for the same. So the margins lie
 * within that tenth, and no reserve is taken from another reserve.
 *
 * The sizes were measured with Node 26 on Linux; `npm run drill -- budget` prints most of them again.
 */
import { GIB, MIB } from '../units';

/** A machine is planned to be this full when all parts take what they need at once. */
export const MACHINE_FILL_MAX = 0.9;
/** The kernel and the services of a minimal Linux. This is an allowance, because systems differ. */
export const SYSTEM_BYTES = 160 * MIB;
/** `slotcache backups restore --at`, or the job that takes a backup. An undo takes more only where much more is free. */
const UNDO_BYTES = 192 * MIB;
/** The daemons need all of a container up to this size. */
const SMALL_CONTAINER_BYTES = 1600 * MIB;
/** `slotcache node` and a config server. */
const CONTROL_BYTES = 128 * MIB;
/** A proxy without clients, and what it needs to stay within its limit. */
const PROXY_BYTES = 144 * MIB;
/** The buffers of a proxy bound the largest value, and a larger machine has more clients. */
const PROXY_BUFFERS = { share: 1 / 40, bytesMin: 48 * MIB, bytesMax: 2 * GIB - PROXY_BYTES };
/** A proxy gets a further worker for so much of its memory. */
export const PROXY_WORKER_BYTES = 224 * MIB;

/** A data node without data has this size once all its code has run. */
const PROCESS_BYTES = 140 * MIB;
/** So much of that is the file of Node, which all processes of a machine share. */
const SHARED_BYTES = 40 * MIB;
/** The old values and the changes that wait for a save, a full synchronisation or a move. Writers are slowed before that. */
export const WALK_BYTES_MAX = 96 * MIB;
/** The thread of a save or a load, with its queues (measured: 15 to 25 MB). */
export const THREAD_BYTES = 24 * MIB;
/** Long values that are being compressed on the thread pool. */
const COMPRESSION_BYTES = 16 * MIB;
/** The requests, unread replies and sockets of some hundred slow clients. */
const CLIENTS_BYTES = 64 * MIB;
/** A small node has only this share for all its buffers, and slows its clients sooner. */
export const BUFFERS_SHARE_MAX = 1 / 16;
/** The arena is planned with this factor for its gaps. With fewer gaps, compaction moves much and gains little. */
export const DATA_FACTOR = 1.08;
/** The arena has at most 32 GiB, including its gaps. */
export const AUTO_BYTES_MAX = 24 * GIB;

/** A round of compaction must fit into a margin, and visits all keys. So the margin grows with the limit. */
const MARGIN = { bytes: 24 * MIB, share: 1 / 128, shareMax: 0.04 };
/** What V8 takes without notice does not shrink with the limit. Only a tiny limit has no room for this. */
const LAST_MARGIN_BYTES_MIN = 20 * MIB;
const TINY_LIMIT_BYTES_MAX = 192 * MIB;

/** The settings of a data node that take memory. */
type Values = Readonly<{ 'repl-backlog-size': number; 'repl-diskless-load'?: string }>;

/** The memory for all daemons of a machine. A small one cannot spare the whole reserve, and keeps a quarter. */
export function daemonBytesOfMachine(machineBytes: number): number {
  return machineBytes - Math.min(SYSTEM_BYTES + reserveOf(machineBytes), machineBytes / 4);
}

/** The same for a container or a unit, whose system has memory of its own. Its reserve grows from nothing. */
export function daemonBytesOfContainer(limitBytes: number): number {
  return limitBytes - Math.min(reserveOf(limitBytes), Math.max(0, limitBytes - SMALL_CONTAINER_BYTES) / 6);
}

function reserveOf(totalBytes: number): number {
  return UNDO_BYTES + (1 - MACHINE_FILL_MAX) * totalBytes - 3 * marginBytesOf(totalBytes);
}

/**
 * Divides the memory of all daemons into the limit of the proxy and that of all data nodes, in whole MiB.
 * @param givenProxyBytes the limit that the operator has given the proxy; else null
 */
export function divideAmongDaemons(
  daemonBytes: number,
  givenProxyBytes: number | null = null,
): { proxyBytes: number; dataBytes: number } {
  const { bytesMax, bytesMin, share } = PROXY_BUFFERS;
  const bufferBytes = Math.min(bytesMax, Math.max(bytesMin, share * daemonBytes));
  const proxyBytes = givenProxyBytes ?? inMib(PROXY_BYTES + bufferBytes);
  return { proxyBytes, dataBytes: inMib(daemonBytes - CONTROL_BYTES - proxyBytes) };
}

/** The distance between the marks of a process with this limit. */
export function marginBytesOf(limitBytes: number): number {
  return Math.min(MARGIN.bytes + MARGIN.share * limitBytes, MARGIN.shareMax * limitBytes);
}

/** The size from which a process with this limit is tight. */
export function tightBytesOf(limitBytes: number): number {
  if (limitBytes === Infinity) return Infinity;
  const marginBytes = marginBytesOf(limitBytes);
  const extraBytes = Math.min(LAST_MARGIN_BYTES_MIN - marginBytes, (limitBytes - TINY_LIMIT_BYTES_MAX) / 4);
  return limitBytes - 3 * marginBytes - Math.max(0, extraBytes);
}

/** What a data node with so much data takes from its host while all its buffers are in use. */
export function nodeBytesFor(dataBytes: number, values: Values): number {
  const limitBytes = limitFor(dataBytes, values);
  const arenaBytes = dataBytes * DATA_FACTOR * copiesOf(values);
  return Math.ceil(PROCESS_BYTES - SHARED_BYTES + bufferBytesIn(limitBytes, values) + arenaBytes);
}

/** The largest `maxmemory` that fits, in whole MiB. */
export function dataBytesIn(limitBytes: number, values: Values): number {
  const arenaBytes = tightBytesOf(limitBytes) - PROCESS_BYTES - bufferBytesIn(limitBytes, values);
  return Math.max(0, inMib(arenaBytes / DATA_FACTOR / copiesOf(values)));
}

/** The lowest limit into which so much data fit. Each step adds what is still missing. */
export function limitFor(dataBytes: number, values: Values): number {
  let limitBytes = PROCESS_BYTES + values['repl-backlog-size'];
  while (dataBytesIn(limitBytes, values) < dataBytes)
    limitBytes += Math.max(MIB, (dataBytes - dataBytesIn(limitBytes, values)) / 2);
  return limitBytes;
}

function bufferBytesIn(limitBytes: number, { 'repl-backlog-size': backlogBytes }: Values): number {
  const wantedBytes = backlogBytes + WALK_BYTES_MAX + THREAD_BYTES + COMPRESSION_BYTES + CLIENTS_BYTES;
  return Math.max(backlogBytes, Math.min(wantedBytes, BUFFERS_SHARE_MAX * limitBytes));
}

function copiesOf(values: Values): number {
  return values['repl-diskless-load'] === 'swapdb' ? 2 : 1;
}

function inMib(bytes: number): number {
  return MIB * Math.floor(bytes / MIB);
}
