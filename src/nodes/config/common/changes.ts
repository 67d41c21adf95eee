/**
 * How the common settings and libraries (slots/common.ts) change in the state.
 */
import { clusterCan, COMMON_ENTRIES_MAX, type CommonEntry } from '../../../slots';
import { COMMON_BYTES_MAX, commonEntryOf, entryValueOf, isLibraryName, type CommonValue } from '../../../parts/views';
import type { ConfigCommand } from '../state/records';
import { refuse, type StateParts } from '../state/state-parts';

export type SetCommon = Extract<ConfigCommand, { does: 'set-common' }>;
type SetProxySetting = Extract<ConfigCommand, { does: 'set-proxy-setting' }>;

export const PROXY_SETTING = 'proxy-setting';

/** The libraries are in each snapshot of the state, and count as their JSON there. */
const LIBRARIES_BYTES_MAX = 2 * 1024 * 1024;

/**
 * Up to level 4, a command with such a name could enter the log, and was refused when it was applied. This pattern exists only
 * so that such a log gives the same state in each version. Never change it. Today the leader judges a name before it
 * proposes it (commands.ts), so the scope of a setting can change without a new level.
 */
const REFUSED_IN_OLD_LOGS =
  /pass|auth|user|secret|file|socket|announce|^(?:acl|bind|config-|enable-|protected-|tls-)|(?:dir|dirname|port|priority|replicaof|slaveof)$/;

/** Returns null for a library whose code was lost with former config servers. */
export function contentOf({ libraries = [] }: StateParts, { kind, name, value }: CommonEntry): string | null {
  if (kind === 'setting' || value === '') return value;
  return libraries.find((library) => library.name === name)?.code ?? null;
}

export function changesNothing(state: StateParts, command: SetCommon): boolean {
  const entry = commonEntryOf(state.view, command);
  if (entry === null) return command.content === null;
  if (entry.version > (command.unchangedSince ?? Infinity)) return true;
  return command.content !== null && contentOf(state, entry) === command.content;
}

export function setCommon(state: StateParts, command: SetCommon): Partial<StateParts> {
  const { content, kind, name } = command;
  const { view } = state;
  if (changesNothing(state, command)) return {};
  const former = commonEntryOf(view, command);
  const common = view.common.filter((entry) => entry !== former);
  const libraries = (state.libraries ?? []).filter((library) => kind !== 'library' || library.name !== name);
  if (content !== null) {
    requireKeepable(state, { kind, name, content });
    common.push({ kind, name, value: entryValueOf({ kind, name, content }), version: view.version + 1 });
    if (kind === 'library' && content !== '') libraries.push({ name, code: content });
  }
  if (Buffer.byteLength(JSON.stringify(libraries)) > LIBRARIES_BYTES_MAX)
    refuse(`all libraries together have at most ${LIBRARIES_BYTES_MAX} bytes; delete one with FUNCTION DELETE`);
  if (common.length > COMMON_ENTRIES_MAX) {
    const oldestDeleted = common.findIndex((entry) => entry.kind === 'library' && entry.value === '');
    if (oldestDeleted < 0) refuse(`a cluster keeps at most ${COMMON_ENTRIES_MAX} settings and libraries`);
    common.splice(oldestDeleted, 1);
  }
  return { view: view.with({ common }), libraries };
}

export function setProxySetting(state: StateParts, { content, name }: SetProxySetting): Partial<StateParts> {
  const { view } = state;
  const proxySettings = view.proxySettings.filter((entry) => entry.name !== name);
  if (content !== null) {
    requireKeepable(state, { kind: 'setting', name, content });
    if (proxySettings.length >= COMMON_ENTRIES_MAX) refuse(`a cluster keeps at most ${COMMON_ENTRIES_MAX} settings`);
    proxySettings.push({ name, value: content, version: view.version + 1 });
  }
  return { view: view.with({ proxySettings }) };
}

function requireKeepable(state: StateParts, { content, kind, name }: CommonValue): void {
  const isName = kind === 'library' ? isLibraryName(name) : /^[a-z\d_-]{1,100}$/.test(name);
  if (!isName) refuse(`a ${kind} with this name cannot be kept`);
  if (kind === 'setting' && !clusterCan(state, 'scopes') && REFUSED_IN_OLD_LOGS.test(name))
    refuse(`${name} can be kept only when all config servers are newer than version 0.5.0`);
  if (content.length > COMMON_BYTES_MAX[kind]) refuse(`a ${kind} has at most ${COMMON_BYTES_MAX[kind]} bytes`);
}

export function commonCommandText(command: SetCommon | SetProxySetting): string {
  const { content, name } = command;
  const kind = command.does === 'set-common' ? command.kind : PROXY_SETTING;
  if (content === null) return `COMMON UNSET ${kind} ${name}`;
  const value = kind === PROXY_SETTING ? content : entryValueOf({ kind, name, content });
  return `COMMON SET ${kind} ${name} ${JSON.stringify(value.slice(0, 100))}`;
}
