/**
 * The fields of the state, and their JSON in snapshots of the Raft log and in the file `view.json` of an older version.
 *
 * A field is declared only in the schema here. Its type, its place in `ConfigState` and its way through a snapshot follow from that.
 *
 * The text may be truncated, or from another version. A missing field, or one of another type, is refused. So is a newer
 * format: a config server that ignored what it does not understand would get another state than the others. `view.json`
 * of the first version, which had only a view and events, has no format number.
 */
import * as v from 'valibot';
import { CacheError, objectOf, readJson } from '../../../base';
import type { HistoryEntry, ReplicationHistory } from '../../../failover';
import { ClusterView } from '../../../slots';
import { CLUSTER_SETTING_NAMES, FORMER_CLUSTER_SETTINGS, type ClusterSettings } from './cluster-settings';
import { knownLevel } from './levels';
import { FORMER_MEMBER, SHAPE } from '../forming/records';
import { MACHINE_ENTRY } from '../machines/records';
import { RESERVED_STOP } from '../machines/stops';
import { MOVE_STATE } from '../moves/records';
import { CONFIG_MEMBER, FAILOVER_REPORT, FORK_POINT, MEMBER_RECORD, PROXY_RECORD, RUNNING_FAILOVER } from './records';
import type { ForkPoint, MemberRecord, ProxyRecord, RunningFailover } from './records';
import { RESTORES } from './restores';
import { NOTHING, type ConfigEvent, type StateParts } from './state-parts';

/**
 * Form 2 has slot rules or users in its view, form 3 a dual write, form 4 moves, and form 5 a level, which an older version would drop.
 * The oldest form that can hold the state is written.
 */
const FORM = 5;
const HEAD = v.looseObject({ v: v.exactOptional(v.number()), level: v.exactOptional(v.number(), 0) });

export const SOME_SETTINGS: v.GenericSchema<unknown, Partial<ClusterSettings>> = v.object(
  v.entriesFromList(CLUSTER_SETTING_NAMES, v.exactOptional(v.number())),
);

const HISTORY_ENTRY = objectOf<HistoryEntry>({
  stream: v.string(),
  since: v.number(),
  keptUntil: v.exactOptional(v.number()),
});

export const STATE = v.object({
  view: v.pipe(
    v.unknown(),
    v.transform((source) => ClusterView.parse(source)),
  ),
  events: v.array(objectOf<ConfigEvent>({ version: v.number(), atMs: v.number(), by: v.string(), text: v.string() })),
  /** Forty hexadecimal digits; '' before the cluster was named. */
  clusterId: v.string(),
  /** Which commands and fields all config servers are known to understand; missing for level 0. See levels.ts. */
  level: v.optional(v.number()),
  settings: v.pipe(
    SOME_SETTINGS,
    v.transform((stored): ClusterSettings => ({ ...FORMER_CLUSTER_SETTINGS, ...stored })),
  ),
  /** The registered proxies, by address. */
  proxies: mapOf(PROXY_RECORD, (proxy): [string, ProxyRecord] => [proxy.address, proxy]),
  /** Each member of the view has a record under its id (`host:port`). */
  members: mapOf(MEMBER_RECORD, (member): [string, MemberRecord] => [member.id, member]),
  /** Running changes of master, by group. Each group that is not serving has one. */
  failovers: mapOf(RUNNING_FAILOVER, (failover): [number, RunningFailover] => [failover.group, failover]),
  /**
   * The fork offset of each group's last change of master: where the new master's replication stream left the former
   * master's.
   */
  partings: mapOf(v.object({ group: v.number(), ...FORK_POINT.entries }), ({ group, ...fork }): [number, ForkPoint] => [
    group,
    fork,
  ]),
  /** The replication history of each group: the streams of its masters, as far as they were recorded. */
  lineages: mapOf(
    v.object({ group: v.number(), eras: v.array(HISTORY_ENTRY) }),
    ({ group, eras }): [number, ReplicationHistory] => [group, eras],
  ),
  /** The last changes of master, oldest first. */
  reports: v.array(FAILOVER_REPORT),
  /** Groups with automatic failover paused; `ALL_GROUPS` for all groups. */
  paused: v.pipe(
    v.array(v.number()),
    v.transform((groups): ReadonlySet<number> => new Set(groups)),
  ),
  /** The config servers are sorted by number. */
  configs: v.array(CONFIG_MEMBER),
  /** Outcomes by request id, oldest first, as the text of the reply: `:17`, `-REFUSED …`. */
  requests: mapOf(v.object({ id: v.string(), outcome: v.string() }), ({ id, outcome }) => [id, outcome]),
  /** Missing until the first command for moves, which older config servers do not know. */
  moves: v.optional(MOVE_STATE),
  /** The code of the libraries in `view.common`, with one character per byte. */
  libraries: v.optional(v.array(v.object({ name: v.string(), code: v.string() }))),
  /** It is missing until an operator or the setting `groups` gives one. */
  shape: v.optional(SHAPE),
  /** The last removed cache-servers that have not returned, oldest first. Level 1. */
  formerMembers: v.optional(v.array(FORMER_MEMBER)),
  /** The machines of `slotcache node`, and how many config servers they should run. Level 3. */
  machines: v.optional(v.array(MACHINE_ENTRY)),
  configCount: v.optional(v.number()),
  /** It is missing until the first restore. Level 3. */
  restores: v.optional(RESTORES),
  /** The last reservation of a stop, and the token of the last renaming. Level 4. */
  stop: v.optional(RESERVED_STOP),
  renaming: v.optional(v.string()),
});

/** The value for `JSON.stringify`. It would write a map or a set as `{}`, so the compiler demands a list for each. */
export function stateJson(state: StateParts): object {
  type Written<Value> = Value extends ReadonlyMap<unknown, unknown> | ReadonlySet<unknown> ? unknown[] : Value;
  const fields: { [Name in keyof StateParts]: Written<StateParts[Name]> } = {
    ...state,
    level: state.level || undefined,
    proxies: [...state.proxies.values()],
    members: [...state.members.values()],
    failovers: [...state.failovers.values()],
    partings: Array.from(state.partings, ([group, parting]) => ({ group, ...parting })),
    lineages: Array.from(state.lineages, ([group, eras]) => ({ group, eras })),
    paused: [...state.paused],
    requests: Array.from(state.requests, ([id, outcome]) => ({ id, outcome })),
  };
  return { v: formOf(state), ...fields };
}

/** @throws CacheError BAD_VIEW, BAD_MESSAGE */
export function readState(text: string): StateParts {
  const json = readJson(HEAD, text, 'the state');
  knownLevel(json.level);
  if (json.v === undefined) {
    const { events, view } = readJson(v.pick(STATE, ['view', 'events']), json, 'the state');
    return { ...NOTHING, view, events, members: membersOf(view) };
  }
  if (![1, 2, 3, 4, FORM].includes(json.v))
    throw new CacheError('BAD_MESSAGE', `the state has the form ${json.v}; this version knows ${FORM}`);
  return readJson(STATE, json, 'the state');
}

function formOf({ level = 0, moves, view: { dualWrite, rules, users } }: StateParts): number {
  if (level > 0) return FORM;
  if (moves !== undefined) return 4;
  if (dualWrite !== null) return 3;
  return rules.texts.length + users.length > 0 ? 2 : 1;
}

function membersOf(view: ClusterView): StateParts['members'] {
  const ids = view.groups.flatMap(({ members }) => members.map(({ id }) => id));
  return new Map(ids.map((id) => [id, { id, runId: '' }]));
}

/** A map, which JSON has as a list of items. */
function mapOf<Item, Key, Value>(
  item: v.GenericSchema<unknown, Item>,
  entryOf: (item: Item) => [Key, Value],
): v.GenericSchema<unknown, ReadonlyMap<Key, Value>> {
  return v.pipe(
    v.array(item),
    v.transform((items) => new Map(items.map(entryOf))),
  );
}
