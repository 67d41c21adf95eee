/**
 * Gives a keyspace the settings for the encodings of values and for eviction.
 */
import type { PackingLimits } from '../../../base';
import type { Keyspace } from '../../../storage';
import { PACKING_SETTINGS, STREAM_SETTINGS } from '../../../parts/settings';
import type { ServerSettings } from '.';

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
