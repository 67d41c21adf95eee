/**
 * Values that a cluster may keep for its data nodes, but that give up some safety of the data. `cachectl settings set`
 * and the notes of STATUS say what each one costs.
 */
const NO_SAVE_AT_STOP =
  'a node that stops does not save, so without appendonly it loses the writes since its last save';

const RISKS: Readonly<Record<string, readonly [value: RegExp, cost: string]>> = {
  appendonly: [
    /^no$/,
    'a group whose members all crash loses its writes since the last save, or all keys if it never saves',
  ],
  save: [/^$/, 'a group without appendonly can lose all keys if all its members crash'],
  appendfsync: [/^no$/, 'a loss of power can cost the writes of half a minute'],
  'shutdown-on-sigterm': [/nosave/, NO_SAVE_AT_STOP],
  'shutdown-on-sigint': [/nosave/, NO_SAVE_AT_STOP],
  'stop-writes-on-bgsave-error': [/^no$/, 'writes go on although they cannot be saved'],
  'replica-ignore-disk-write-errors': [/^yes$/, 'a replica goes on although its files lack writes'],
  'replica-read-only': [/^no$/, 'a client can write to a replica, and such writes get lost'],
  'replica-ignore-maxmemory': [/^no$/, 'a replica may evict keys that its master has'],
  'skip-unknown-keys': [/^yes$/, 'a node drops the keys whose types it does not know'],
  'lost-snapshots-max': [/^0$/, 'a member gives up data that its master lacks without a copy'],
};

/** Returns a sentence, or null if the value has no such cost. */
export function riskOf(name: string, value: string): string | null {
  const [pattern, cost] = Object.hasOwn(RISKS, name) ? RISKS[name] : [];
  return pattern?.test(value) ? `With ${name} '${value}', ${cost}.` : null;
}
