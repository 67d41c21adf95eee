/**
 * Settings of the data in memory: how many fit, and how values are encoded. Names, defaults and bounds are Redis'.
 */
import {
  allOfCluster,
  DEFAULT_LIMITS,
  IDMP_DURATION_SECONDS,
  IDMP_MAXSIZE,
  integer,
  LONG_MAX,
  memory,
  ofCluster,
  ofNode,
  Refusal,
  single,
  UNSIGNED_LONG_MAX,
  type PackingLimits,
  type Setting,
} from '../../../base';

/** The value of `maxmemory` between the parsing of `auto` and its replacement. A program may pass -1, which is an error. */
export const AUTO_MEMORY = Number.MIN_SAFE_INTEGER;

const size = memory(0, {
  max: UNSIGNED_LONG_MAX,
  takes: 'size from 0, or auto',
  does: 'Bytes of data after which `maxmemory-policy` decides; 0 for no limit. `auto`: as many as fit into `memory-limit`.',
});

const maxmemory: Setting<number> = {
  ...size,
  parse: (words, ...rest) => (words[0].toLowerCase() === 'auto' ? AUTO_MEMORY : size.parse(words, ...rest)),
  format: (bytes) => (bytes === AUTO_MEMORY ? 'auto' : size.format(bytes)),
  lines: (bytes, initial) => (bytes === AUTO_MEMORY ? [{ words: 'auto', forced: true }] : size.lines(bytes, initial)),
};

const valueCompression = single<boolean | 'auto'>(
  'auto',
  {
    takes: 'one of auto, yes, no',
    does: 'Compresses values that are seldom used, in memory. `auto`: only when the data near `maxmemory`.',
  },
  (text) => {
    const word = text.toLowerCase();
    if (word === 'yes' || word === 'no') return word === 'yes';
    return word === 'auto' ? word : new Refusal("argument must be 'auto', 'yes' or 'no'");
  },
  (value) => (value === 'auto' ? value : value ? 'yes' : 'no'),
);

export const MEMORY_SETTINGS = {
  maxmemory: ofCluster(maxmemory),
  'memory-limit': ofNode(
    memory(0, {
      does: 'Resident memory and socket buffers that the daemon stays within, and from which `maxmemory auto` is computed; 0 for the limit of its container (cgroup).',
    }),
  ),
  'value-compression': ofCluster(valueCompression),
};

/** Hashes and sorted sets were ziplists before Redis 7, and their settings still have those names too. */
const aliasOf = (name: string) => (/^(hash|zset)-/.test(name) ? { alias: name.replace('listpack', 'ziplist') } : {});
const count = (name: keyof PackingLimits, does: string) =>
  ofCluster(integer(DEFAULT_LIMITS[name], { max: LONG_MAX, does, ...aliasOf(name) }));
const bytes = (name: keyof PackingLimits, does: string) =>
  ofCluster(memory(DEFAULT_LIMITS[name], { does, ...aliasOf(name) }));

/** The limits up to which small collections are packed. They apply to later writes; existing values keep their encoding. */
export const PACKING_SETTINGS = {
  'hash-max-listpack-entries': count('hash-max-listpack-entries', 'Fields up to which a hash is stored compactly.'),
  'hash-max-listpack-value': bytes(
    'hash-max-listpack-value',
    'Bytes of a field or value up to which a hash is stored compactly.',
  ),
  'list-max-listpack-size': ofCluster(
    integer(DEFAULT_LIMITS['list-max-listpack-size'], {
      min: -2147483648,
      alias: 'list-max-ziplist-size',
      does: 'Elements of a chunk of a list, or -1 to -5 for 4 to 64 KiB.',
    }),
  ),
  'set-max-intset-entries': count('set-max-intset-entries', 'Integers up to which a set is stored compactly.'),
  'set-max-listpack-entries': count('set-max-listpack-entries', 'Members up to which a set is stored compactly.'),
  'set-max-listpack-value': bytes('set-max-listpack-value', 'Member size up to which a set is stored compactly.'),
  'zset-max-listpack-entries': count(
    'zset-max-listpack-entries',
    'Members up to which a sorted set is stored compactly.',
  ),
  'zset-max-listpack-value': bytes(
    'zset-max-listpack-value',
    'Bytes of a member up to which a sorted set is stored compactly.',
  ),
  'stream-node-max-bytes': bytes('stream-node-max-bytes', 'Bytes of a node of a stream; 0 for no limit.'),
  'stream-node-max-entries': count('stream-node-max-entries', 'Entries of a node of a stream; 0 for no limit.'),
};

/** The settings of idempotent producers. A stream takes their values when it is created. */
export const STREAM_SETTINGS = allOfCluster({
  'stream-idmp-duration': integer(IDMP_DURATION_SECONDS.usual, {
    min: 1,
    max: IDMP_DURATION_SECONDS.max,
    does: 'Seconds for which a new stream remembers an id of XADD IDMP.',
  }),
  'stream-idmp-maxsize': integer(IDMP_MAXSIZE.usual, {
    min: 1,
    max: IDMP_MAXSIZE.max,
    does: 'Ids of XADD IDMP that a new stream remembers for each producer.',
  }),
});
