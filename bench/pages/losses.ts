/**
 * The cases in which slotcache is worse than its peer, with their reasons.
 *
 * A case leaves the page when none of its figures is worse any more. A reason contains no measured figure, because no
 * run would renew it.
 */
import { renderTable, spanOf } from '../table';
import type { Measurements } from './sections';

/** Returns the cell of a case, or null if it is no loss. */
type Comparison = (figures: (row: RegExp, column: RegExp) => number[]) => string | null;
type Loss = readonly [what: string, bench: string, compare: Comparison, reason: string];

/** For a table that has our figure divided by that of the peer. */
function ratio(row: RegExp, quantity = 'CPU', column = /^(÷ best peer|ratio|ratio, native|mean)$/): Comparison {
  return (figures) => {
    const ratios = figures(row, column);
    return ratios.some((each) => each > 1) ? spanOf(ratios, 2, ` × the ${quantity}`) : null;
  };
}

/** For a table with a column for each server. */
function pair(row: RegExp, unit: string): Comparison {
  return (figures) => versus(figures(row, /^cache-server/), figures(row, /^(Redis|Valkey|redis-server)/), 1, unit);
}

function versus(ours: number[], peers: number[], digits: number, unit: string): string | null {
  if (Math.max(...ours) <= Math.min(...peers)) return null;
  return `${spanOf(ours, digits, unit)} against ${spanOf(peers, digits, unit)}`;
}

const UNEXPLAINED = 'No cause has been established.';

const LOSSES: readonly Loss[] = [
  [
    'A whole cluster under load',
    'cluster',
    ratio(/pipeline(?!.*direct)/),
    'Each command passes through the proxy too.',
  ],
  [
    'Three machines at usual rates',
    'production',
    ratio(/requests.s: %/),
    'Each write wakes two replicas, and the config servers work even when nothing changes.',
  ],
  [
    'An idle cluster',
    'production',
    ratio(/^idle: %/),
    'For a fast failover, leases are renewed ten times a second, and Raft has twenty heartbeats.',
  ],
  [
    'The slowest requests when the work changes',
    'tails',
    ratio(/./, 'p99.9'),
    'V8 compiles on another thread, and beside the load and the server no core is free for it.',
  ],
  [
    'A script that runs once',
    'unusual',
    ratio(/^a script/),
    'V8 compiles it, if it has a loop or a function and more than its values are new.',
  ],
  [
    'With compression: pipelined GET and SET of cold keys',
    'compression',
    ratio(/cold keys/, 'CPU without it', /^result$/),
    'Each value is decompressed or compressed.',
  ],
  [
    'With compression: loading a file',
    'compression',
    ratio(/^time to load/, 'time without it', /^result$/),
    'Files hold plain values, so that Redis can read them.',
  ],
  ['A very long key', 'unusual', ratio(/key of 4 KB/), 'A key is hashed twice: for its slot, and for its table.'],
  [
    'The mean of the workloads',
    'basket',
    ratio(/^geometric/),
    'With many keys, waits for main memory use up the lead of small pipelined commands.',
  ],
  [
    'A server without pipelining',
    'server',
    ratio(/^P=1 /),
    'Most of the cost is in the kernel, so faster commands gain little.',
  ],
  [
    'TLS without pipelining',
    'connections',
    ratio(/over TLS/),
    'Most of the cost is in the kernel and in OpenSSL, which both sides use.',
  ],
  ['A proxy without pipelining', 'proxy', ratio(/^P=1 /), 'Few commands share one write to a server.'],
  [
    'A proxy instead of a direct connection',
    'gateway',
    (figures) => spanOf(figures(/^p99 added/, /result/), 2, ' ms more at p99'),
    'Each command passes through a second process.',
  ],
  [
    'A burst of connections',
    'connections',
    ratio(/CPU per connection/),
    'V8 copies the objects of new connections if it collects garbage meanwhile.',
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
  ['A short transaction; LPUSH with LTRIM or BRPOP', 'basket', ratio(/^(MULTI|LPUSH),/), UNEXPLAINED],
  ['ZUNIONSTORE', 'basket', ratio(/^ZUNIONSTORE/), 'Its profile shows no single cause.'],
  ['ZUNION of a million keys', 'wide', ratio(/^CPU/), UNEXPLAINED],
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
    'SADD on a small set',
    'collections',
    ratio(/^SADD, 100$/),
    'The set is a listpack that must be searched, as in Redis 7.2. Redis 7.0 uses a hash table.',
  ],
  [
    'DUMP and RESTORE of a hash',
    'commands',
    ratio(/hash of 20/),
    'Payloads are copied to and from WebAssembly, and RESTORE checks every element.',
  ],
  [
    'A filter over a large JSON document',
    'modules',
    ratio(/a filter over/),
    'Documents are stored as text. That saves memory, but a filter must search the text.',
  ],
  [
    'Bloom filters',
    'modules',
    ratio(/^BF\./),
    'Each bit needs a 64-bit remainder, which takes several steps in JavaScript.',
  ],
  [
    'CPU for removing expired keys',
    'expiry',
    pair(/share of a core/, ' %'),
    'The server checks more keys, and so leaves fewer expired ones in memory.',
  ],
  [
    'An idle config server, beside Sentinel',
    'control',
    (figures) => versus(figures(/^idle: memory/, /leader/), figures(/sentinel, idle: memory/, /leader/), 0, ' MiB'),
    'Like every daemon of slotcache, it is a Node process with its compiled code.',
  ],
  [
    'A very long list',
    'large',
    ratio(/^RSS.*a list/, 'memory'),
    'Both sides store listpacks. Our figure includes the code that V8 compiles meanwhile.',
  ],
  [
    'The longest wait while keys are added',
    'memory',
    pair(/^longest silence/, ' ms'),
    'The threads of V8 compete for the cores.',
  ],
  [
    'A save',
    'snapshot',
    ratio(/: duration/, 'time'),
    'There is no fork. The save runs in short slices between requests, and a request may wait for a slice to end.',
  ],
  ['Loading an RDB file', 'snapshot', ratio(/^loading/, 'time'), UNEXPLAINED],
];

export function losses(measured: Measurements): string {
  const rows = LOSSES.flatMap(([what, bench, compare, reason]) => {
    const cell = compare((row, column) => measured.figures(bench, row, column));
    const anchor = measured.section(bench).heading.toLowerCase().replaceAll(' ', '-');
    return cell === null ? [] : [[`[${what}](benchmark-tables.md#${anchor})`, cell, reason]];
  });
  return renderTable({ columns: ['case', 'compared with the peer', 'reason'], rows }, 'left');
}
