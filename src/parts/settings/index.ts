/**
 * settings: the rows of the settings of data nodes and proxies.
 *
 * They lie below the nodes, because proxies and config servers must know which settings a cluster may keep, and must not
 * load the storage engine for that. A daemon adds the few rows that need its own code. None of those belongs to the cluster.
 */
import { Settings, whyNotShared, type Scope } from '../../base';
import { PROXY_ROWS } from './proxy';
import { SERVER_ROWS } from './server/table';

export { IGNORED_SETTINGS } from './server/ignored';
export { AUTO_MEMORY, PACKING_SETTINGS, STREAM_SETTINGS } from './server/data';
export { PROXY_ROWS, SERVER_ROWS };

const KNOWN = { server: new Settings(SERVER_ROWS), proxy: new Settings(PROXY_ROWS) };

/** The scope of a setting by any of its names; null for a name that these rows lack. */
export function scopeAt(daemon: keyof typeof KNOWN, name: string): Scope | null {
  return KNOWN[daemon].scopeOf(name);
}

/** Returns why the config servers must not keep this setting, or null. */
export function whyNotKept(daemon: keyof typeof KNOWN, name: string): string | null {
  return whyNotShared(name, scopeAt(daemon, name));
}

/**
 * A value of a data node's setting in the form that every version reads. It is for a value that was checked when it was
 * given, perhaps by an earlier version: that took `history-keep 6M` for minutes, which is now refused.
 */
export function storedValueOf(name: string, text: string): string {
  const row = KNOWN.server.canonicalName(name);
  return row === null ? text : (SERVER_ROWS[row as keyof typeof SERVER_ROWS].traits.storedForm?.(text) ?? text);
}
