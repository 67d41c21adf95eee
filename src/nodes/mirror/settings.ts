/**
 * The settings of a mirror. What it copies is not a setting: the config servers tell it.
 */
import { daemonSettings, integer, memory, MIB, oneOf, Settings, text, withSecretFiles, yesNo } from '../../base';
import { tlsSettings } from '../../net';
import { followerSettings, serverAccessSettings } from '../../parts/views';

// A mirror has no fault layer.
const { 'fault-file': _faultFile, ...processSettings } = daemonSettings();

const table = withSecretFiles({
  ...followerSettings(),
  ...serverAccessSettings(),
  ...tlsSettings(),
  ...processSettings,
  'server-timeout': integer(30_000, { min: 1, does: 'Milliseconds that a server has for one batch of commands.' }),
  'mirror-feed': oneOf('auto', ['auto', 'tracking', 'notifications'], {
    does: 'How changes at the external server are noticed, unless the dual write names a feed. auto: by the first that works of PSYNC, CLIENT TRACKING and keyspace notifications.',
  }),
  'mirror-watch-writers': yesNo(true, {
    does: 'Finds the clients that write to the source without the proxies, by CLIENT LIST and short pieces of MONITOR.',
  }),
  'memory-limit': memory(0, {
    immutable: true,
    does: 'Resident memory and socket buffers that the daemon stays within; 0 for the limit of its container (cgroup).',
  }),
  'mirror-queue-bytes': memory(64 * MIB, {
    min: 1024,
    max: 1024 * MIB,
    does: 'Memory for the names of changed keys, at most a sixteenth of `memory-limit`. As much again may be used for changes of large values.',
  }),
  'shutdown-timeout': integer(5, {
    max: 86_400,
    does: 'Seconds for which a mirror that stops still copies the changes so far; 0 stops at once.',
  }),
  'mirror-spool-bytes': memory(1024 * MIB, {
    does: 'Disk space for names that exceed `mirror-queue-bytes`. Beyond it they are dropped, and all keys are compared.',
  }),
  dir: text('.', { immutable: true, does: 'Working directory; names of changed keys are in its folder spool/.' }),
});

export type MirrorSettings = Settings<typeof table>;

export function mirrorSettings(): MirrorSettings {
  return new Settings(table);
}
