/**
 * The cases in which slotcache is worse than its peer, with their reasons.
 *
 * A case leaves the page when none of its figures is worse by more than the noise. A reason contains no measured figure, because no
 * run would renew it.
 */
import { figure, renderTable, spanOf } from '../table';
import type { Measurements } from './sections';

/** Returns the cell of a case, or null if it is no loss. */
type Comparison = (figures: (row: RegExp, column: RegExp) => number[]) => string | null;
type Loss = readonly [what: string, bench: string, compare: Comparison, reason: string];

/** The method calls a difference of a tenth noise. */
const NOISE_RATIO_MAX = 1.1;

/** For a table that has our figure divided by that of the peer. If only some rows are losses, the worst one counts. */
function ratio(row: RegExp, quantity = 'CPU', digits = 2): Comparison {
  return (figures) => {
    const ratios = figures(row, /^(÷ best peer|ratio|result)$/);
    const worse = ratios.filter((each) => each > NOISE_RATIO_MAX);
    const unit = ` × the ${quantity}`;
    if (worse.length === 0) return null;
    return worse.length === ratios.length
      ? spanOf(ratios, digits, unit)
      : `up to ${figure(Math.max(...worse), digits, unit)}`;
  };
}

/** For times in a table with a column for each side. */
function times(row: RegExp, ourColumn: RegExp, peerColumn: RegExp, digits: number): Comparison {
  return (figures) => {
    const ours = figures(row, ourColumn);
    const peers = figures(row, peerColumn);
    if (Math.max(...ours) <= NOISE_RATIO_MAX * Math.min(...peers)) return null;
    return `${spanOf(ours, digits, ' ms')} against ${spanOf(peers, digits, ' ms')}`;
  };
}

const LOSSES: readonly Loss[] = [
  [
    'A whole cluster under load',
    'cluster',
    ratio(/pipeline(?!.*direct)/),
    'Each command passes through the proxy too, and each write waits for a replica.',
  ],
  [
    'Writes at full speed without a proxy',
    'cluster',
    ratio(/^SET, pipeline.*direct/),
    'Each write waits for a replica, and those of Valkey do not. The append-only file can cost more too.',
  ],
  [
    'Three machines at usual rates',
    'production',
    ratio(/requests.s: %/, 'CPU without WAIT'),
    'Each write waits for a replica, and the config servers work even when nothing changes.',
  ],
  [
    'A write at usual rates',
    'production',
    ratio(/: median/, 'latency without WAIT'),
    'The reply waits until a replica has the write.',
  ],
  [
    'An idle cluster',
    'production',
    ratio(/^idle: %/),
    'For a fast failover, leases are renewed ten times a second, and Raft has twenty heartbeats.',
  ],
  ['An empty cluster', 'production', ratio(/PSS/, 'memory'), 'Each daemon is a Node process with its compiled code.'],
  [
    'A proxy instead of a direct connection, median latency',
    'production',
    times(/median latency/, /^through a proxy/, /^Valkey$/, 2),
    'Each command passes through a second process.',
  ],
  [
    'The mean of the workloads',
    'basket',
    ratio(/^geometric/),
    'With many keys, waits for main memory use up the lead of small pipelined commands.',
  ],
  [
    'Small commands without pipelining',
    'basket',
    ratio(/^(GETEX|HINCRBY) /),
    'Most of the cost is in the kernel, so faster commands gain little.',
  ],
  [
    'MGET',
    'basket',
    ratio(/^MGET/),
    'A lookup waits up to three times for main memory, and JavaScript has no prefetch instruction.',
  ],
  [
    'Values of 1 KB to 100 KB',
    'basket',
    ratio(/^[GS]ET of \d+ KB/),
    'A value is copied once between the keyspace and the buffer of a socket.',
  ],
  [
    'ZINCRBY with equal scores',
    'basket',
    ratio(/^ZINCRBY/),
    'Equal scores are ordered by their names, which lie elsewhere in memory.',
  ],
  [
    'A short transaction; LPUSH with LTRIM; ZUNIONSTORE',
    'basket',
    ratio(/^(MULTI|LPUSH, LTRIM|ZUNIONSTORE)/),
    'No cause has been established.',
  ],
  [
    'BITCOUNT, BITOP and PFMERGE',
    'basket',
    ratio(/^(BITCOUNT|BITOP|PFMERGE)/),
    'Values are first copied into WebAssembly, whose vectors have only 16 bytes.',
  ],
  ['INFO', 'basket', ratio(/^INFO/), 'It builds its fields as objects, and its text as a string.'],
  [
    'A job of BullMQ',
    'basket',
    ratio(/^BullMQ/),
    'The arguments of scripts are converted between bytes and strings. V8 also compiles during the first jobs.',
  ],
  [
    'With compression: pipelined GET and SET of cold keys',
    'compression',
    ratio(/cold keys/, 'CPU without it'),
    'Each value is decompressed or compressed.',
  ],
  [
    'With compression: loading a file',
    'compression',
    ratio(/^time to load/, 'time without it'),
    'Files hold plain values, so that Redis can read them.',
  ],
  [
    'The longest wait while keys are added',
    'memory',
    times(/^longest silence/, /^cache-server/, /^(Redis|Valkey|redis-server)/, 1),
    'The threads of V8 compete for the cores.',
  ],
  [
    'A save',
    'snapshot',
    ratio(/: duration/, 'time'),
    'There is no fork. The save runs in short slices between requests, and a request may wait for a slice to end.',
  ],
  ['Loading an RDB file', 'snapshot', ratio(/^loading/, 'time'), 'No cause has been established.'],
  [
    'Four workers that share a cache',
    'shared',
    ratio(/^CPU ÷ Keyv/, 'CPU of Keyv with Redis'),
    'A miss runs a script, which keeps loads and writes in order. The new server also compresses values, and V8 compiles its code.',
  ],
  [
    'A hot read of a document from the shared cache',
    'shared',
    ratio(/^hot read of a document ÷/, 'time of lru-cache', 0),
    'Each read returns a copy, unless the cache has `frozen`.',
  ],
];

export function losses(measured: Measurements): string {
  const rows = LOSSES.flatMap(([what, bench, compare, reason]) => {
    const cell = compare((row, column) => measured.figures(bench, row, column));
    const anchor = measured.section(bench).heading.toLowerCase().replaceAll(' ', '-');
    return cell === null ? [] : [[`[${what}](benchmark-tables.md#${anchor})`, cell, reason]];
  });
  return renderTable({ columns: ['case', 'compared with the peer', 'reason'], rows }, 'left');
}
