/**
 * How much data fit into the memory of a data node. The node computes `maxmemory auto` with it, and machines their plans.
 */
import { GIB, MIB } from '../units';
import { tightBytesOf } from './memory-account';

/** The arena is planned with this factor for its gaps. With fewer gaps, compaction moves much and gains little. */
export const DATA_FACTOR = 1.08;
/** A node without data has this size once all its code has run (measured, Node 26). */
const PROCESS_BYTES = 140 * MIB;
const BUFFERS_BYTES_MAX = 256 * MIB;
const BUFFERS_SHARE = 1 / 16;
/** The arena has at most 32 GiB, including its gaps. */
export const AUTO_BYTES_MAX = 24 * GIB;

/** The settings of a data node that take memory. */
type Values = Readonly<{ 'repl-backlog-size': number; 'repl-diskless-load'?: string }>;

/** The largest `maxmemory` that fits, in whole MiB. */
export function dataBytesIn(limitBytes: number, values: Values): number {
  const buffers = Math.max(values['repl-backlog-size'], Math.min(BUFFERS_BYTES_MAX, limitBytes * BUFFERS_SHARE));
  const copies = values['repl-diskless-load'] === 'swapdb' ? 2 : 1;
  return Math.max(
    0,
    Math.floor((tightBytesOf(limitBytes) - PROCESS_BYTES - buffers) / DATA_FACTOR / copies / MIB) * MIB,
  );
}

/** The lowest limit into which so much data fit. Each step adds what is still missing. */
export function limitFor(dataBytes: number, values: Values): number {
  let limitBytes = PROCESS_BYTES + values['repl-backlog-size'];
  while (dataBytesIn(limitBytes, values) < dataBytes)
    limitBytes += Math.max(MIB, (dataBytes - dataBytesIn(limitBytes, values)) / 2);
  return limitBytes;
}
