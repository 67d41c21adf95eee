/**
 * Settings for the limits up to which small collections are packed. Names, defaults and bounds are Redis'. They apply
 * to later writes; existing values keep their encoding. The keyspace uses the same names (storage/limits.ts).
 */
import { integer, LONG_MAX, memory } from '../../../base';
import { DEFAULT_LIMITS, type Keyspace, type PackingLimits } from '../../../storage';
import { STREAM_SETTINGS } from '../../../values';
import type { ServerSettings } from '.';

/** Hashes and sorted sets were ziplists before Redis 7, and their settings still have those names too. */
const aliasOf = (name: string) => (/^(hash|zset)-/.test(name) ? { alias: name.replace('listpack', 'ziplist') } : {});
const count = (name: keyof PackingLimits, does: string) =>
  integer(DEFAULT_LIMITS[name], { max: LONG_MAX, does, ...aliasOf(name) });
const bytes = (name: keyof PackingLimits, does: string) => memory(DEFAULT_LIMITS[name], { does, ...aliasOf(name) });

export const PACKING_SETTINGS = {
  'hash-max-listpack-entries': count('hash-max-listpack-entries', 'Fields up to which a hash is stored compactly.'),
  'hash-max-listpack-value': bytes(
    'hash-max-listpack-value',
    'Bytes of a field or value up to which a hash is stored compactly.',
  ),
  'list-max-listpack-size': integer(DEFAULT_LIMITS['list-max-listpack-size'], {
    min: -2147483648,
    alias: 'list-max-ziplist-size',
    does: 'Elements of a chunk of a list, or -1 to -5 for 4 to 64 KiB.',
  }),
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

/** Copies the settings to the limits of a keyspace, now and after each change. */
export function bindPacking(settings: ServerSettings, { limits, streams }: Keyspace): void {
  for (const name of Object.keys(PACKING_SETTINGS) as (keyof PackingLimits)[]) {
    limits[name] = settings.values[name];
    settings.onChange(name, (value) => (limits[name] = value));
  }
  for (const name of Object.keys(STREAM_SETTINGS) as (keyof typeof STREAM_SETTINGS)[]) {
    streams.defaults[name] = settings.values[name];
    settings.onChange(name, (value) => (streams.defaults[name] = value));
  }
}

/** Applies the settings of eviction to a keyspace, now and after each change. */
export function bindEviction(settings: ServerSettings, { eviction }: Keyspace): void {
  const { values } = settings;
  eviction.choose(values['maxmemory-policy']);
  eviction.samples = values['maxmemory-samples'];
  eviction.lfuLogFactor = values['lfu-log-factor'];
  eviction.lfuDecayMinutes = values['lfu-decay-time'];
  settings.onChange('maxmemory-policy', (policy) => eviction.choose(policy));
  settings.onChange('maxmemory-samples', (samples) => (eviction.samples = samples));
  settings.onChange('lfu-log-factor', (factor) => (eviction.lfuLogFactor = factor));
  settings.onChange('lfu-decay-time', (minutes) => (eviction.lfuDecayMinutes = minutes));
}
