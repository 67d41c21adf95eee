/**
 * The directives that a spec may give to data nodes and proxies. Those are the settings that only tune a daemon:
 * files, addresses, users and passwords belong to the platform.
 *
 * A directive that was removed stays in the spec with its default value, so that running nodes get that value.
 */
import { isTuning, type Settings } from '../../../base';
import { proxySettings } from '../../../nodes/proxy';
import { serverSettings } from '../../../nodes/server';
import { Problem } from '../../../operations';
import { PROXY_DEFAULTS, SERVER_DEFAULTS } from '../../agent';
import type { ClusterSpec } from './records';

type Directives = ClusterSpec['settings'];
export type DirectiveField = 'settings' | 'proxy-settings';
type Holder = Partial<Pick<ClusterSpec, DirectiveField>>;

interface Program {
  readonly settings: () => Pick<Settings, 'canonicalName' | 'change' | 'getText' | 'scopeOf' | 'table'>;
  readonly defaults: Directives;
}

const PROGRAMS: Readonly<Record<DirectiveField, Program>> = {
  settings: { settings: serverSettings, defaults: SERVER_DEFAULTS },
  'proxy-settings': { settings: proxySettings, defaults: PROXY_DEFAULTS },
};

/** The default value of each directive that the spec names. */
export function defaultsOf(field: DirectiveField, spec: Holder): Directives {
  const { defaults, settings } = PROGRAMS[field];
  const known = settings();
  return Object.fromEntries(
    Object.keys(spec[field] ?? {}).map((name) => [name, defaults[name] ?? known.getText(name)]),
  );
}

/** The directives that the config servers keep, by the names of their rows, and with values as a daemon shows them. */
export function sharedOf(field: DirectiveField, directives: Directives = {}): Map<string, string> {
  const known = PROGRAMS[field].settings();
  const shared = new Map<string, string>();
  for (const [given, text] of Object.entries(directives)) {
    const name = known.canonicalName(given);
    if (name === null || known.scopeOf(name) !== 'cluster' || known.table[name].traits.inert === true) continue;
    if (known.change([name, text], false, [name]) === null) shared.set(name, known.getText(name)!);
  }
  return shared;
}

/** Those of a node's directives that its spec must have named. */
export function chosenDirectivesOf(field: DirectiveField, ofNode: Directives): Directives {
  const { defaults, settings } = PROGRAMS[field];
  const known = settings();
  // These three come from other fields of the spec.
  const { databases: _count, maxmemory: _bytes, workers: _workers, ...others } = ofNode;
  return Object.fromEntries(
    Object.entries(others).filter(([name, value]) => isTuning(known.scopeOf(name)) && value !== defaults[name]),
  );
}

/** @throws Problem invalid */
export function requireOpen(field: DirectiveField, directives: Directives): void {
  const known = PROGRAMS[field].settings();
  const other = field === 'settings' ? 'proxy-settings' : 'settings';
  const reasonAgainst = (name: string, value: string): string | undefined => {
    const scope = known.scopeOf(name);
    if (isTuning(scope) && name === name.toLowerCase())
      return known
        .change([name, value], false, [known.canonicalName(name)!])
        ?.split(' - ')
        .at(-1);
    if (scope !== null) return isTuning(scope) ? 'must be in lower case' : 'is set by the platform';
    return isTuning(PROGRAMS[other].settings().scopeOf(name))
      ? `belongs in ${other} (--${other.slice(0, -1)})`
      : 'is unknown';
  };
  for (const [name, value] of Object.entries(directives)) {
    const reason = reasonAgainst(name, value);
    if (reason !== undefined) throw new Problem('invalid', `${field}.${name.slice(0, 100)}: ${reason}`);
  }
}

export function changedDirectives(field: DirectiveField, before: Holder, after: Holder): string[] {
  return Object.keys(after[field] ?? {}).filter((name) => before[field]?.[name] !== after[field]?.[name]);
}

/** Whether a directive has changed that a node reads only at its start. */
export function needsRestart(field: DirectiveField, before: Holder, after: Holder): boolean {
  return changedDirectives(field, before, after).some(
    (name) => PROGRAMS[field].settings().table[name]?.traits.immutable,
  );
}

/** Whether the proxies must know the addresses of the cluster, to tell them to clients of Redis Cluster or Sentinel. */
export function tellsAddresses({ 'proxy-settings': directives = {} }: Holder): boolean {
  return 'cluster-protocol' in directives || 'sentinel-master-name' in directives;
}
