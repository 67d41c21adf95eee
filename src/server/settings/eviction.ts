/**
 * Applies the settings of eviction to a keyspace, now and after each change.
 */
import type { Keyspace } from '../../storage';
import type { ServerSettings } from '.';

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
